"""Parameters that a guard determines are not tried out. What a guard asks is tested as soon as the
parameters that it mentions are chosen, and the range of a parameter ends where the guard says: of
`p in 0..1000` with `p == x + 1`, one value is looked at, not each of them.

Only what surely has a value is tested earlier than it is written, and nothing is tested earlier than
something that may have none: the range errors are those of the guard as it stands.
"""

from __future__ import annotations

from dsmc.backends.gathered import one_by_one
from dsmc.backends.ranges import Range
from dsmc.base.frozen import Node, cache_on_node, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.connectives import conjuncts
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Action, System
from dsmc.ir.total import NO_FACTS, Facts, Functions, facts_of, take_total, total


class Staged(Node):
    """What is tested before any parameter is chosen, and the action that tests the rest."""

    first: x.Expr
    action: Action


def staged(action: Action, system: System) -> Staged:
    """The action with its guard tested as early as can be, and narrow ranges of parameters and picks."""
    known, key = _get_stagings(action), (system.functions, system.tries_all)
    if key not in known:
        known[key] = _stage(action, system)
    return known[key]


@cache_on_node
def _get_stagings(_: Action) -> dict[object, Staged]:
    """Return the results of `staged` for an action, by what they depend on in the system."""
    return {}


def _stage(action: Action, system: System) -> Staged:
    functions = system.functions_by_name
    action = _required(replace(action, body=narrow(action.body, system)))
    if system.tries_all or not action.params or not _is_free(action, functions):
        return Staged(x.TRUE, action)
    stages, rest = _stages(action, functions)
    params, facts = [], _facts(stages[0])
    for number, param in enumerate(action.params, start=1):
        later = tuple(p.name for p in action.params[number:])
        tests = [test for stage in stages[number:] for test in stage]
        domain = Range(tests, later, functions, facts).narrowed(param)
        where = x.conjunction([param.where, *map(one_by_one, stages[number])])
        params.append(replace(param, domain=domain, where=where))
        facts |= facts_of(where, True)
    first = x.conjunction(stages[0])
    return Staged(first, replace(action, params=tuple(params), guard=x.conjunction(rest)))


def _required(action: Action) -> Action:
    """What is required before anything is done is a part of the guard."""
    body, guard = action.body, [action.guard]
    while body and isinstance(body[0], s.Require):
        guard.append(body[0].condition)
        body = body[1:]
    return replace(action, guard=x.conjunction(guard), body=body) if len(guard) > 1 else action


def narrow(block: s.Block, system: System) -> s.Block:
    """The block with narrow ranges of picks."""
    return block if system.tries_all else _picks(block, system.functions_by_name)


def _picks(block: s.Block, functions: Functions) -> s.Block:
    return tuple(_pick(statement, functions) for statement in block)


def _pick(statement: s.Statement, functions: Functions) -> s.Statement:
    if not _has_pick(statement):
        return statement
    if not isinstance(statement, s.Pick):
        return s.map_parts(statement, lambda e: e, lambda block: _picks(block, functions))
    tests = take_total(x.conjuncts(statement.where), functions)
    return replace(statement, domain=Range(tests, (), functions, NO_FACTS).narrowed(statement))


@cache_on_node
def _has_pick(statement: s.Statement) -> bool:
    inner = (one for block in s.blocks_of(statement) for one in block)
    return isinstance(statement, s.Pick) or any(map(_has_pick, inner))


def _is_free(action: Action, functions: Functions) -> bool:
    """Does all that is evaluated before the guard surely have a value?"""
    before = [e for p in action.params for e in (p.domain, p.where)]
    before += [value for _, value in action.names]
    return all(total(e, functions) for e in before)


def _stages(action: Action, functions: Functions) -> tuple[list[list[x.Expr]], list[x.Expr]]:
    """The parts of the guard that are tested after so many parameters, and those left for the end."""
    places = {p.name: n for n, p in enumerate(action.params, start=1)}
    late = {name for name, _ in action.names}
    stages: list[list[x.Expr]] = [[] for _ in range(len(places) + 1)]
    parts = _asked(action.guard, functions)
    for done, part in enumerate(parts):
        names = x.free_names(part)
        stage = max((places[name] for name in names if name in places), default=0)
        known = frozenset().union(*(_facts(tests) for tests in stages[: stage + 1]))
        if names & late or not total(part, functions, known):
            return stages, parts[done:]
        stages[stage].append(part)
    return stages, []


def _asked(guard: x.Expr, functions: Functions) -> list[x.Expr]:
    """The parts of a guard; of `(p, q) == t`, which surely has a value, `p == t.0` and `q == t.1`."""
    parts = conjuncts(guard)
    return [
        one
        for done, part in enumerate(parts)
        for one in (_by_fields(part) if total(part, functions, _facts(parts[:done])) else [part])
    ]


def _by_fields(part: x.Expr) -> list[x.Expr]:
    """What is asked of each field of a value that is made and compared; or else the part itself."""
    match part:
        case x.Apply(
            Op.EQ, (x.Make(type, args, case), other) | (other, x.Make(type, args, case))
        ) if isinstance(type, t.VARIANTS):
            of = enumerate(t.field_types(type, case))
            fields = (simplify(x.Field(other, case, n, field)) for n, field in of)
            pairs = zip(args, fields, strict=True)
            is_case = x.TRUE if len(t.cases(type)) == 1 else simplify(x.IsCase(other, case))
            return [
                *x.conjuncts(is_case),
                *(one for pair in pairs for one in _by_fields(x.equal(*pair))),
            ]
        case _:
            return [part]


def _facts(parts: list[x.Expr]) -> Facts:
    return NO_FACTS.union(*(facts_of(part, True) for part in parts))
