"""Proposes the measures for a proof of termination (see `termination`).

A *measure* is a part of the state that may move in only one direction: an integer, a Boolean, a set or a
length. For `ballot: map<Node, option<0..3>>`, they say for each node whether it has a ballot, and which.

The proof checks each measure, so a poor one only costs time. It trusts two things: that the measures of
`list_measures` together determine their variable, and that the orders of `list_orders` have no cycles.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.base.scc import find_components
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.access import variables_in
from dsmc.ir.build import apply, conj, default, disj, quantify, ranging, read
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.reduce.protocol.network import Step

#: Larger types are not split into one measure for each value.
_MAX_VALUES = 64
#: A map with more entries is not split into measures for its entries.
_MAX_ENTRIES = 128

#: Compares the value before a step with the value after it.
_Order: TypeAlias = Callable[[x.Expr, x.Expr], x.Expr]


class Measure(Frozen):
    """A function of the state, for all values of some `keys`."""

    keys: tuple[x.Local, ...]
    value: x.Expr

    @property
    def unchanged(self) -> x.Expr:
        """The condition that a step has left the measure as it was."""
        same = x.equal(x.before(self.value), self.value)
        return quantify(x.Quantifier.FORALL, map(ranging, self.keys), same)


def list_measures(variable: y.Variable) -> list[Measure]:
    """Split a variable into parts, each of which a termination proof can try to show monotonic.

    If all these *measures* are constant, so is the variable. For `option<0..3>` they are whether it is none,
    whether it is some, and its number.
    """
    return list(_split_into_measures(variable, read(variable), keys=()))


def _split_into_measures(
    variable: y.Variable, part: x.Expr, keys: tuple[x.Local, ...]
) -> Iterator[Measure]:
    """Yield *measures* for a part of a variable: simpler values that together determine that part.

    A termination proof shows for each that it moves in only one direction. That often holds for a field or a
    length where it does not for the whole. `keys` are the bound names that index the maps around the part.
    """
    match part.type:
        case t.Map() as map_type if _count_entries(map_type, keys) <= _MAX_ENTRIES:
            key = _name_key(variable, len(keys), map_type)
            entry = x.Apply(Op.GET, (part, key), map_type.value)
            yield from _split_into_measures(variable, entry, (*keys, key))

        case t.Option() | t.Tuple() | t.Record() | t.Message() if t.fixed(part.type):
            for component in _list_components(part):
                yield from _split_into_measures(variable, component, keys)

        case names if isinstance(names, t.NAMES) and _count_values(names) <= _MAX_VALUES:
            # Names have no order, but a value may be entered or left for good.
            for name in t.values(names):
                yield Measure(keys, x.equal(part, x.Lit(name, names)))

        case t.Seq(bound=bound) | t.Bag(bound=bound) if t.fixed(part.type):
            length = Op.LEN if isinstance(part.type, t.Seq) else Op.BAG_LEN
            yield Measure(keys, x.Apply(length, (part,), t.Int(0, bound or 0)))
            yield Measure(keys, part)  # the length alone does not determine it

        case _:
            yield Measure(keys, part)


def _count_values(value_type: t.Type) -> float:
    return t.size(value_type) or math.inf


def _count_entries(map_type: t.Map, outer_keys: Sequence[x.Local]) -> float:
    """Return the total number of entries in a map that is nested in other maps."""
    copies = math.prod(t.size(key.type) or 1 for key in outer_keys)
    return copies * _count_values(map_type.key)


def _list_components(value: x.Expr) -> Iterator[x.Expr]:
    """Yield the test for each case of a compound value, and each field, with a default in other cases.

    An `option<0..3>` gives "is none", "is some", and "its number, or else 0". The default keeps each
    component defined in every state.
    """
    case_count = len(t.cases(value.type))
    for case in range(case_count):
        is_case: x.Expr = x.TRUE
        if case_count > 1:
            is_case = x.IsCase(value, case)
            yield is_case

        for index, field_type in enumerate(t.field_types(value.type, case)):
            field = x.Field(value, case, index, field_type)
            yield x.Cond(is_case, field, default(field_type), field_type)


def list_orders(of: t.Type) -> Sequence[_Order]:
    """Return partial orders along which a value of a type can change only finitely often.

    Each is a function that builds the condition "`new` is equal to `old`, or beyond it". Types are finite, so
    a value that every step moves along one such order is eventually constant.
    """

    def list_directions(at_most: Op) -> Sequence[_Order]:
        return [
            lambda old, new: apply(at_most, new, old),  # it falls
            lambda old, new: apply(at_most, old, new),  # it rises
        ]

    def is_kept_or_cleared(old: x.Expr, new: x.Expr) -> x.Expr:
        return disj(x.equal(old, new), x.equal(new, default(of)))

    match of:
        # Implication is the order `false <= true`.
        case t.Bool():
            return list_directions(Op.IMPLIES)
        case t.Int():
            return list_directions(Op.LE)
        case t.Set():
            return list_directions(Op.SUBSET)
    return [is_kept_or_cleared] if t.fixed(of) else []


def list_progress(counter: y.Variable, steps: Iterable[Step]) -> Iterator[Measure]:
    """Yield, for each loop of a thread but the last, whether its program counter has passed that loop.

    In `while a { … }; while b { … }` the counter goes back and forth, but "past the first loop" changes
    only once. A loop is a strongly connected component of the control graph that has an edge.
    """
    keys = _list_keys(counter)
    position = read(counter, *keys)
    successors = _build_control_graph(counter, steps)
    points = set(successors)

    def list_targets(point: int) -> list[int]:
        return sorted(successors[point] & points)

    # Each component comes after those that it leads to, so this goes backwards through the thread.
    at_later_point: list[x.Expr] = []
    has_later_loop = False
    for component in find_components(sorted(points), list_targets):
        # If a component has any edge within it, each of its points has one.
        is_loop = not successors[component[0]].isdisjoint(component)
        if is_loop:
            if has_later_loop:
                yield Measure(keys, disj(*at_later_point))
            has_later_loop = True
        at_later_point += (x.equal(position, x.Lit(point, position.type)) for point in component)


def _build_control_graph(counter: y.Variable, steps: Iterable[Step]) -> defaultdict[int, set[int]]:
    """Return, for each value of a program counter, the constants that a step from there assigns to it."""
    successors = defaultdict[int, set[int]](set)
    for step in steps:
        targets = set()
        for statement in s.walk(step.body):
            match statement:
                case s.Assign(place, x.Lit(target)) if place.base.name == counter.name:
                    targets.add(target)
        for source in _list_required_values(step, counter):
            successors[source.value] |= targets
    return successors


def list_waits(counter: y.Variable, timer: y.Variable, steps: Iterable[Step]) -> Iterator[Measure]:
    """Yield, for each point at which a thread waits for a timer, whether it is there and the timer runs.

    If time has stopped, a thread may enter such a wait but no longer leave it by the timeout, so this
    measure may be monotonic where the counter is not.
    """
    keys = _list_keys(counter)
    if [key.type for key in keys] != [key.type for key in _list_keys(timer)]:
        return  # these threads do not have one such timer each

    for step in steps:
        # A timeout has a guard like `pc == point and timer == expired`.
        for expired in _list_required_values(step, timer):
            is_running = x.negation(x.equal(read(timer, *keys), expired))
            for point in _list_required_values(step, counter):
                is_at_point = x.equal(read(counter, *keys), point)
                yield Measure(keys, conj(is_at_point, is_running))


def _list_keys(variable: y.Variable) -> tuple[x.Local, ...]:
    """Return a name for the key of each map that is nested in a variable, the outermost first."""
    keys: list[x.Local] = []
    entry_type = variable.type
    while isinstance(entry_type, t.Map):
        keys.append(_name_key(variable, len(keys), entry_type))
        entry_type = entry_type.value
    return tuple(keys)


def _name_key(variable: y.Variable, depth: int, map_type: t.Map) -> x.Local:
    """Return the bound name for any key of the map at some depth of a variable."""
    return x.Local(own(f"{variable.name}.key{depth}"), map_type.key)


def _list_required_values(step: Step, variable: y.Variable) -> Iterator[x.Lit]:
    """Yield the constants that the guard of a step requires an entry of a variable to have."""
    entry_type = read(variable, *_list_keys(variable)).type
    for test in x.conjuncts(step.action.guard):
        match test:
            case x.Apply(Op.EQ, (entry, x.Lit() as value)) if entry.type == entry_type:
                if variable.name in variables_in([entry]):
                    yield value
