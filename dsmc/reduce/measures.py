"""Proposes the measures of a proof of termination. The proof checks each, so a poor one only costs time."""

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
#: The parts of a map with more entries are no measures.
_MAX_ENTRIES = 128

#: Compares the value before a step with the value after it.
_Order: TypeAlias = Callable[[x.Expr, x.Expr], x.Expr]


class Measure(Frozen):
    """A function of the state, for all values of some `keys`."""

    keys: tuple[x.Local, ...]
    value: x.Expr

    @property
    def unchanged(self) -> x.Expr:
        """The condition that a step has left it as it was."""
        same = x.equal(x.before(self.value), self.value)
        return quantify(x.Quantifier.FORALL, map(ranging, self.keys), same)


def list_measures(variable: y.Variable) -> list[Measure]:
    """Measures that together determine the value of a variable."""

    def split(value: x.Expr, keys: tuple[x.Local, ...]) -> Iterator[Measure]:
        of, entries = value.type, math.prod(t.size(key.type) or 1 for key in keys)
        size = t.size(of.key if isinstance(of, t.Map) else of) or math.inf
        if isinstance(of, t.Map) and entries * size <= _MAX_ENTRIES:
            key = x.Local(own(f"{variable.name}.key{len(keys)}"), of.key)
            yield from split(x.Apply(Op.GET, (value, key), of.value), (*keys, key))
        elif isinstance(of, t.Option | t.Tuple | t.Record | t.Message) and t.fixed(of):
            for case in range(len(t.cases(of))):
                is_case = x.IsCase(value, case) if t.cases(of)[1:] else x.TRUE
                yield from split(is_case, keys) if is_case != x.TRUE else ()
                for n, part in enumerate(t.field_types(of, case)):
                    field = x.Field(value, case, n, part)
                    yield from split(x.Cond(is_case, field, default(part), part), keys)
        elif isinstance(of, t.NAMES) and size <= _MAX_VALUES:
            for one in t.values(of):
                yield Measure(keys, x.equal(value, x.Lit(one, of)))
        else:
            if isinstance(of, t.Seq | t.Bag) and t.fixed(of):
                length = Op.LEN if isinstance(of, t.Seq) else Op.BAG_LEN
                yield from split(x.Apply(length, (value,), t.Int(0, of.bound or 0)), keys)
            yield Measure(keys, value)

    return list(split(read(variable), ()))


def list_orders(of: t.Type) -> Sequence[_Order]:
    """Partial orders in which a type has no infinite chain."""

    def both_ways(op: Op) -> Sequence[_Order]:
        return (lambda old, new: apply(op, new, old), lambda old, new: apply(op, old, new))

    match of:
        case t.Bool():
            return both_ways(Op.IMPLIES)
        case t.Int():
            return both_ways(Op.LE)
        case t.Set():
            return both_ways(Op.SUBSET)
    return [lambda old, new: disj(x.equal(old, new), x.equal(new, default(of)))] * t.fixed(of)


def list_progress(counter: y.Variable, steps: Iterable[Step]) -> Iterator[Measure]:
    """Yield, for each loop that some steps form, whether a program counter has come as far as that loop."""
    keys = _list_keys(counter)
    point, targets = read(counter, *keys), defaultdict[int, set[int]](set)
    for step in steps:
        writes = (st for st in s.walk(step.body) if isinstance(st, s.Assign))
        values = [st.value for st in writes if st.place.base.name == counter.name]
        for source in _list_tested(step, counter):
            targets[source.value] |= {one.value for one in values if isinstance(one, x.Lit)}
    # Each component comes after those that it leads to.
    components = find_components(sorted(targets), lambda n: ((m, 0) for m in sorted(targets[n])))
    loops = 0
    later: list[x.Expr] = []
    for component in components:
        is_loop = not targets[component[0]].isdisjoint(component)
        if is_loop and loops:
            yield Measure(keys, disj(*later))
        loops += is_loop
        later += (x.equal(point, x.Lit(n, point.type)) for n in component)


def list_waits(counter: y.Variable, timer: y.Variable, steps: Iterable[Step]) -> Iterator[Measure]:
    """Yield, for each point at which a thread waits for a timer, whether it is there and the timer runs."""
    keys = _list_keys(counter)
    if [key.type for key in keys] != [key.type for key in _list_keys(timer)]:
        return
    for step in steps:
        for expired in _list_tested(step, timer):
            is_running = x.negation(x.equal(read(timer, *keys), expired))
            for point in _list_tested(step, counter):
                yield Measure(keys, conj(x.equal(read(counter, *keys), point), is_running))


def _list_keys(variable: y.Variable) -> tuple[x.Local, ...]:
    keys, of = list[x.Local](), variable.type
    while isinstance(of, t.Map):
        keys.append(x.Local(own(f"{variable.name}.key{len(keys)}"), of.key))
        of = of.value
    return tuple(keys)


def _list_tested(step: Step, variable: y.Variable) -> Iterator[x.Lit]:
    """Yield the constants that the guard of a step requires an entry of a variable to have."""
    of = read(variable, *_list_keys(variable)).type
    for test in x.conjuncts(step.action.guard):
        match test:
            case x.Apply(Op.EQ, (entry, x.Lit() as value)) if entry.type == of:
                if variable.name in variables_in([entry]):
                    yield value
