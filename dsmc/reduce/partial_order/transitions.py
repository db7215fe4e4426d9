"""Splits actions into transitions, so that the steps of different nodes can be independent.

A transition fixes the parameters that have few values, some fields of a message, and the outcome of an
`if` that may leave it without effect. Together the transitions have exactly the steps of the actions.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import poll
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import build_head, conj, defined, picks, quantify
from dsmc.ir.connectives import conjuncts, list_values
from dsmc.ir.joining import is_in
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.simplify import certain, simplify, simplify_block
from dsmc.ir.total import Functions, take_total, total
from dsmc.smt import steps
from dsmc.smt.values import MOST

#: No more transitions are analysed. Above `_PREFERRED`, fewer fields of messages are fixed.
MAX_TRANSITIONS, _PREFERRED = 1_024, 128
#: The most values of a parameter or key that is fixed, and of a field that is only compared.
_MAX_VALUES, _MAX_COMPARED = 24, 4
#: Why a field is fixed, in the order of importance.
_ADDRESS, _KEY, _COMPARED, _NEVER = range(4)

#: A value for a parameter, with the statements that choose its open fields. None leaves it all open.
_Choice: TypeAlias = tuple[s.Block, x.Expr] | None


class Transition(Frozen):
    """A part of an action. Its `head` only picks and requires, and `guard` tells whether it can pass."""

    action: y.Action
    head: s.Block
    body: s.Block
    guard: tuple[x.Expr, ...]

    def to_action(self, number: int) -> y.Action:
        """Return it as an action without parameters."""
        name, block = f"{self.action.name} {number}", (*self.head, *self.body)
        return y.Action(name, (), (), x.TRUE, block, y.Fairness.NONE, self.action.origin)


def split_actions(system: y.System) -> list[Transition] | None:
    """Return the transitions in the order of the actions, or None if there are too many."""
    functions = {f.name: f for f in system.functions}
    for detail in (_COMPARED, _KEY, _ADDRESS):
        choices = [[_list_choices(a, p, detail) for p in a.params] for a in system.actions]
        count = sum(math.prod(map(len, each)) for each in choices)
        if count <= _PREFERRED:
            break
    if count > MAX_TRANSITIONS:
        return None
    found = []
    for action, each in zip(system.actions, choices, strict=True):
        for chosen in itertools.product(*each):
            poll()
            for head, body in _split_cases(*_separate(_fix(action, chosen), functions), functions):
                if x.FALSE not in (guard := _list_guard(head, functions)):
                    found.append(Transition(action, head, body, guard))
    return found


def split_conjunction(parts: Sequence[x.Expr], functions: Functions) -> tuple[x.Expr, ...]:
    """Return conditions of which none is false where the conjunction is true or undefined.

    A part that can fail, or follows one that can, includes those before it.
    """
    parts = [part for part in parts if part != x.TRUE]
    safe = len(take_total(parts, functions))
    return tuple(
        part if n < safe and total(part, functions) else x.conjunction(parts[: n + 1])
        for n, part in enumerate(parts)
    )


# ---------------------------------------------------------------- parameters


def _list_choices(action: y.Action, param: y.Param, detail: int) -> list[_Choice]:
    is_node = isinstance(param.type, t.Role | t.NodeId)
    values = list_values(param.domain, MAX_TRANSITIONS if is_node else _MAX_VALUES)
    size = t.size(param.type) or math.inf
    if values is None and size <= _MAX_VALUES:
        values = list(t.values(param.type))
    if values is not None:
        return [((), x.Lit(value, param.type)) for value in values]
    if not isinstance(param.type, t.Record | t.Tuple) or size > MOST:
        return [None]
    chosen, columns = [], list[list[x.Expr]]()
    for index, (name, of) in enumerate(t.cases(param.type)[0][1]):
        field = x.Field(x.Local(param.name, param.type), 0, index, of)
        if _rank_field(action, field, name) <= detail:
            columns.append([x.Lit(value, of) for value in t.values(of)])
        else:
            chosen.append(s.Pick(own(f"{param.name}.{index}"), of, x.whole(of), x.TRUE))
            columns.append([x.Local(chosen[-1].name, of)])
    return [(tuple(chosen), x.Make(param.type, fields)) for fields in itertools.product(*columns)]


def _rank_field(action: y.Action, field: x.Field, name: str) -> int:
    """Keys decide what a step accesses, and comparisons what it does. Other fields are passed on."""
    size = t.size(field.type) or math.inf
    if not isinstance(field.type, t.SCALARS) or size > _MAX_VALUES:
        return _NEVER
    if isinstance(field.type, t.Role | t.NodeId | t.Symbols):
        return _ADDRESS if name in ("from", "to") else _KEY
    statements = list(s.walk((*build_head(action), *action.body)))
    values: dict[str, x.Expr] = {}
    for st in statements:
        if isinstance(st, s.Let):
            values[st.name] = x.substitute(st.value, values)
    roots = [e for st in statements for e in s.exprs_of(st)]
    roots += (st.place.value for st in statements if isinstance(st, s.Assign))
    uses = [p for e in roots for p in x.walk(x.substitute(e, values)) if isinstance(p, x.Apply)]
    if any(use.op is Op.GET and use.args[1] == field for use in uses):
        return _KEY
    is_compared = any(use.type == t.BOOL and field in x.walk(use) for use in uses)
    return _COMPARED if is_compared and size <= _MAX_COMPARED else _NEVER


def _fix(action: y.Action, chosen: Sequence[_Choice]) -> s.Block:
    """Return the whole step for some choices. It evaluates everything in the original order."""
    head, values = list[s.Statement](), dict[str, x.Expr]()
    for param, choice in zip(action.params, chosen, strict=True):
        if choice is None:
            head += s.substitute_in(picks([param]), values)
            continue
        fields, values[param.name] = choice
        test = conj(_test_membership(choice[1], param.domain), param.where)
        head += (*fields, s.Require(x.substitute(test, values)))
    rest = (*build_head(replace(action, params=())), *action.body)
    return simplify_block((*head, *s.substitute_in(rest, values)))


def _test_membership(value: x.Expr, domain: x.Expr) -> x.Expr:
    if domain == x.whole(value.type):
        return x.TRUE
    is_range = isinstance(domain, x.Apply) and domain.op is Op.RANGE and certain(domain)
    return is_in(value, domain) if is_range else steps.is_in(value, domain)


# ---------------------------------------------------------------- guards


def _separate(step: s.Block, functions: Functions) -> tuple[s.Block, s.Block]:
    """Return the leading picks and tests of a step, with its names inlined, and the rest."""
    head, skipped, values = list[s.Statement](), list[s.Statement](), dict[str, x.Expr]()
    prefix = list(itertools.takewhile(_fits_head, step))
    picked = {st.name for st in prefix if isinstance(st, s.Pick)}
    for st in prefix:
        if isinstance(st, s.Let):
            values[st.name] = value = x.avoid_names(x.substitute(st.value, values), picked)
            head += [] if total(value, functions) else [s.Require(defined(value))]
        if isinstance(st, s.Let | s.Mark):
            skipped.append(st)
        else:
            head += s.substitute_in((st,), values)
    return tuple(head), (*skipped, *step[len(prefix) :])


def _fits_head(st: s.Statement) -> bool:
    """A pick from a large set would become a quantifier without an encoding."""
    if isinstance(st, s.Pick):
        return not isinstance(st.domain.type, t.Set) or (t.size(st.type) or math.inf) <= MOST
    return isinstance(st, s.Require | s.Let | s.Mark)


def _split_cases(
    head: s.Block, body: s.Block, functions: Functions
) -> Iterator[tuple[s.Block, s.Block]]:
    """Separate the branches of the first `if`, if one has no effect, as for a stale message."""
    values: dict[str, x.Expr] = {}
    picked = {st.name for st in head if isinstance(st, s.Pick)}
    for place, st in enumerate(body):
        if isinstance(st, s.Let):
            values[st.name] = x.substitute(st.value, values)
        if not isinstance(st, s.If):
            continue
        test, before = simplify(x.substitute(st.condition, values)), body[:place]
        is_known = x.free_names(test) <= picked and total(test, functions)
        has_idle_case = not (s.assigned(st.then) and s.assigned(st.orelse))
        if is_known and has_idle_case and s.assigned(before).isdisjoint(variables_in([test])):
            for case, branch in ((test, st.then), (x.negation(test), st.orelse)):
                scope = s.If(x.TRUE, branch)
                yield (*head, s.Require(case)), (*before, scope, *body[place + 1 :])
            return
        break
    yield head, body


def _list_guard(head: s.Block, functions: Functions) -> tuple[x.Expr, ...]:
    """Return conditions that are all true exactly where a head can pass, unless it has a range error.

    If it cannot fail, tests that ignore the picks are conditions of their own, and so is the first
    test of the picks, which says that a message is there.
    """
    whole = conjuncts(simplify(_to_condition(head)))
    if len(take_total(whole, functions)) < len(whole):
        return split_conjunction(whole, functions)
    free, bound = list[x.Expr](), list[s.Statement]()
    for st in head:
        if not isinstance(st, s.Require):
            bound.append(st)
            continue
        for test in conjuncts(simplify(st.condition)):
            if bound and (x.free_names(test) or not total(test, functions)):
                bound.append(s.Require(test))
            else:
                free.append(test)
    first = next((n for n, st in enumerate(bound) if isinstance(st, s.Require)), len(bound))
    prefixes = (simplify(_to_condition(tuple(part))) for part in (bound[: first + 1], bound))
    return split_conjunction(list(dict.fromkeys((*free, *prefixes))), functions)


def _to_condition(head: s.Block) -> x.Expr:
    condition: x.Expr = x.TRUE
    for st in reversed(head):
        if isinstance(st, s.Pick):
            param = y.Param(st.name, st.type, st.domain, st.where)
            condition = quantify(x.Quantifier.EXISTS, [param], condition)
        else:
            assert isinstance(st, s.Require)
            condition = conj(st.condition, condition)
    return condition
