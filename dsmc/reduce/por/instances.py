"""A system whose actions are told apart by who acts: one action for each choice of nodes.

What a partial order reduction speaks of are such steps: whether this one may come before that one. Few
values of a parameter are told apart each; of a message in flight, from whom and to whom it is, and not
what is in it. The states, and the steps from each, are those of the system.
"""

from __future__ import annotations

import enum
import itertools
import math
from collections.abc import Iterator, Mapping, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import renamed
from dsmc.ir.expr import Quantifier
from dsmc.ir.joining import at_point
from dsmc.ir.ops import Op
from dsmc.ir.simplify import certain, simplify, simplify_block
from dsmc.ir.total import NO_FACTS, Functions, can_head_fail, facts_of, take_total, total
from dsmc.reduce.por.goals import apart, values_of
from dsmc.reduce.por.keys import Field, Uses, uses
from dsmc.smt.effects import Choice, Fields, Instance, Whole

#: More actions than these are not made; of many it turns out that they are never possible.
MOST = 1_024
#: Of more actions less is told apart: each is a question about each other one.
_MANY = 128
_ENDS = ("from", "to")
#: So many values of a parameter are told apart, or of a field of it.
_FEW = 24
#: So many of a field that is neither a name nor a key: a ballot, but no time.
_FEWER = 4


class Instances(Frozen):
    """The system, and for each of its actions the conditions under which it can be taken (none has an
    error where those before it are true), and which action of the original it is with which parameters.
    """

    system: y.System
    guards: tuple[tuple[x.Expr, ...], ...]
    origins: tuple[Instance, ...]


def unfolded(system: y.System) -> Instances | None:
    """The system with an action for each choice of parameters; None if that would be too many."""
    used = [uses(action) for action in system.actions]
    functions = {f.name: f for f in system.functions}
    for detail in Detail:
        choices = [
            _choices_of(action, own, detail, functions)
            for action, own in zip(system.actions, used, strict=True)
        ]
        if _count(choices) <= _MANY:
            break
    if _count(choices) > MOST:
        return None
    actions: list[y.Action] = []
    guards: list[tuple[x.Expr, ...]] = []
    origins: list[Instance] = []
    made: dict[str, tuple[str, ...]] = {}
    for number, action in enumerate(system.actions):
        found = list(_instances(action, choices[number], functions))
        made[action.name] = tuple(instance.name for instance, _, _ in found)
        actions += [instance for instance, _, _ in found]
        guards += [guard for _, guard, _ in found]
        origins += [(number, chosen) for _, _, chosen in found]
    properties = tuple(renamed(prop, made) for prop in system.properties)
    whole = replace(system, actions=tuple(actions), properties=properties)
    once = {condition: condition for guard in guards for condition in guard}  # soon compared
    guards = [tuple(once[condition] for condition in guard) for guard in guards]
    return Instances(whole, tuple(guards), tuple(origins))


# ---------------------------------------------------------------- what is told apart


class Detail(enum.Enum):
    """What is told apart of a parameter with fields, from most to least: names, keys, and what is compared
    and has few values; names and keys; from whom to whom a message is.
    """

    COMPARED = enum.auto()
    KEYS = enum.auto()
    ENDS = enum.auto()

    def tells(self, name: str, of: t.Type, field: Field, used: Uses) -> bool:
        """Is a field told apart?"""
        size = t.size(of) if isinstance(of, t.SCALARS) else None
        if size is None or size > _FEW:
            return False
        is_name = isinstance(of, t.Role | t.NodeId | t.Symbols)
        match self:
            case Detail.COMPARED:
                return is_name or field in used.keys or (field in used.compared and size <= _FEWER)
            case Detail.KEYS:
                return is_name or field in used.keys
            case Detail.ENDS:
                return is_name and name in _ENDS


def _choices_of(
    action: y.Action, used: Uses, detail: Detail, functions: Functions
) -> list[list[Choice]]:
    """For each parameter what is told apart.

    An instance tests its fixed parameters apart from the others. So a parameter stays open if it
    depends on an open one, or if that order could change a range error.
    """
    found = [_choices(param, used, detail) for param in action.params]
    if all(isinstance(choice, Whole) for choices in found for choice in choices):
        return found
    open_: set[str] = set()
    for n, param in enumerate(action.params):
        so_far = replace(action, params=action.params[: n + 1], names=(), guard=x.TRUE)
        mentioned = x.free_names(param.domain) | x.free_names(param.where)
        is_whole = all(isinstance(choice, Whole) for choice in found[n])
        if is_whole and (mentioned & open_ or can_head_fail(so_far, functions)):
            found[n], is_whole = [Fields(())], False
        if not is_whole:
            open_.add(param.name)
    return found


def _count(choices: list[list[list[Choice]]]) -> int:
    return sum(math.prod(map(len, of)) for of in choices)


def _choices(param: y.Param, used: Uses, detail: Detail) -> list[Choice]:
    known = values_of(param.domain, MOST)
    if known is not None and (len(known) <= _FEW or isinstance(param.type, t.Role | t.NodeId)):
        return [Whole(value) for value in known]
    size = t.size(param.type)
    if known is None and size is not None and size <= _FEW:
        return [Whole(value) for value in t.values(param.type)]
    if not isinstance(param.type, t.Record | t.Tuple):
        return [Fields(())]
    fields = [
        [(place, value) for value in t.values(of)]
        for place, (name, of) in enumerate(t.cases(param.type)[0][1])
        if detail.tells(name, of, (param.name, place), used)
    ]
    return [Fields(chosen) for chosen in itertools.product(*fields)]


# ---------------------------------------------------------------- one action of many


def _instances(
    action: y.Action, choices: Sequence[list[Choice]], functions: Functions
) -> Iterator[tuple[y.Action, tuple[x.Expr, ...], tuple[Choice, ...]]]:
    bodies: dict[tuple[x.Expr, ...], s.Block] = {}
    for chosen in itertools.product(*choices):
        known: dict[str, x.Expr] = {
            p.name: x.Lit(choice.value, p.type)
            for p, choice in zip(action.params, chosen, strict=True)
            if isinstance(choice, Whole)
        }
        params = [
            replace(p, domain=x.substitute(p.domain, known), where=_where(p, choice, known))
            for p, choice in zip(action.params, chosen, strict=True)
        ]
        guard = _guard(action, params, chosen, known, functions)
        if x.FALSE not in guard:
            values = tuple(known.values())
            if values not in bodies:
                bodies[values] = _body(action, known)
            yield _instance(action, chosen, params, known, bodies[values]), guard, chosen


def _where(param: y.Param, choice: Choice, known: Mapping[str, x.Expr]) -> x.Expr:
    """What is asked of a parameter, beside that it is in its domain."""
    parts = [x.substitute(param.where, known)]
    if isinstance(choice, Fields):
        it = x.Local(param.name, param.type)
        for place, value in choice.values:
            of = t.field_types(param.type, 0)[place]
            parts.insert(0, x.equal(x.Field(it, 0, place, of), x.Lit(value, of)))
    return simplify(x.conjunction(parts))


def _guard(
    action: y.Action, params: Sequence[y.Param], chosen: Sequence[Choice],
    known: Mapping[str, x.Expr], functions: Functions,
) -> tuple[x.Expr, ...]:  # fmt: skip
    """The conditions; those that speak of what is not told apart are one, beside that there is any. Where a
    name may have no value, that is an error even if the guard is false: it is none of the conditions.
    """
    named = all(certain(value) for _, value in action.names)
    values = dict(known)
    for name, value in action.names:
        values[name] = x.substitute(value, values)
    conditions = [c for p in params if p.name in known for c in (_is_in(p, known), p.where)]
    binders = tuple(
        x.Binder(p.name, p.type, p.domain, p.where) for p in params if p.name not in known
    )
    body = x.substitute(action.guard, values) if named else x.TRUE
    if not binders:
        return apart(x.conjuncts(simplify(x.conjunction([*conditions, body]))), functions)
    told = dict(zip((p.name for p in params), chosen, strict=True))
    parts = x.conjuncts(simplify(_told(body, told)))
    bound = {binder.name for binder in binders}
    some = [x.Fold(Quantifier.EXISTS, binders, x.TRUE, t.BOOL)]
    facts = NO_FACTS.union(*(facts_of(binder.where, True) for binder in binders))
    movable = take_total(parts, functions, facts) if total(some[0], functions) else []
    free = [part for part in movable if bound.isdisjoint(x.free_names(part))]
    if len(free) < len(parts):
        rest = x.conjunction([part for part in parts if part not in free])
        some.append(x.Fold(Quantifier.EXISTS, binders, rest, t.BOOL))
    ordered = (*conditions, some[0], *free, *some[1:])
    return apart(
        [part for one in ordered for part in x.conjuncts(simplify(at_point(one)))], functions
    )


def _told(e: x.Expr, chosen: Mapping[str, Choice]) -> x.Expr:
    """With the fields that are told apart."""
    match e:
        case x.Field(x.Local(name), _, place, type) if isinstance(chosen.get(name), Fields):
            values = dict(chosen[name].values)  # type: ignore[union-attr]
            return x.Lit(values[place], type) if place in values else e
        case _:
            return x.map_children(lambda child: _told(child, chosen), e)


def _body(action: y.Action, known: Mapping[str, x.Expr]) -> s.Block:
    """What is bound once the guard is known to be true; before, there may be no such value."""
    lets = tuple(s.Let(name, value) for name, value in action.names)
    body = (*lets, s.Require(action.guard), *action.body)
    return simplify_block(s.substitute_in(body, known))


def _instance(
    action: y.Action, chosen: tuple[Choice, ...], params: Sequence[y.Param],
    known: Mapping[str, x.Expr], body: s.Block,
) -> y.Action:  # fmt: skip
    ins = [c for p in params if p.name in known for c in (_is_in(p, known), p.where)]
    label = ", ".join(str(choice) for choice in chosen)
    return replace(
        action, name=f"{action.name} {label}" if chosen else action.name, names=(),
        params=tuple(p for p in params if p.name not in known),
        guard=simplify(x.conjunction(ins)), key=(), fairness=y.Fairness.NONE, body=body,
    )  # fmt: skip


def _is_in(param: y.Param, known: Mapping[str, x.Expr]) -> x.Expr:
    op = {t.Set: Op.IN, t.Seq: Op.CONTAINS, t.Bag: Op.BAG_HAS}[type(param.domain.type)]
    return x.Apply(op, (known[param.name], param.domain), t.BOOL)
