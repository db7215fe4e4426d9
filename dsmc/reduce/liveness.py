"""The reductions that preserve temporal properties under fairness.

Every fair run of a system maps to a fair run of its reduced system with the same truth values, up to
stuttering. So what holds in the reduced system holds in the original, while its lassos need confirming.
docs/liveness-reductions.md has the argument for each reduction.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from functools import reduce

from dsmc.base.frozen import replace
from dsmc.engine.liveness.asked import conditions_of, temporal
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.labels import label_variable
from dsmc.ir.names import BUDGET
from dsmc.reduce.dead import forgetful
from dsmc.reduce.plan import Reduced, Reductions, symmetrise
from dsmc.reduce.protocol.result import Rewriting
from dsmc.reduce.slice import Slice, slice_with_fairness
from dsmc.reduce.symmetry.detect import symmetry
from dsmc.reduce.symmetry.permute import (
    Permutation,
    count_pinned,
    generators,
    is_fixed,
    names_in,
    permuted,
)


def reduce_for_liveness(whole: y.System, allowed: Reductions, wanted: Collection[int]) -> Reduced:
    """Reduce a system for the `wanted` temporal properties and `reachable` probes.

    If `no_range_error` is not among them, it must have been proved.
    """
    asked = [whole.properties[number] for number in sorted(wanted)]
    kept = [p for p in asked if isinstance(p, y.Temporal | y.Reachable)]
    always = [p for p in whole.properties if isinstance(p, y.NoError | y.Assertion)]
    system = replace(whole, properties=(*kept, *always))
    may_hide = not any(f.has_next(prop.formula) for _, prop in temporal(system))
    part = Slice(system, ())
    if allowed.slices and may_hide:
        may_fail = any(isinstance(prop, y.NoError) for prop in asked)
        part = slice_with_fairness(system, may_fail=may_fail)
    system, any_order = symmetrise(part.system, allowed)
    system = _drop_symmetric_conjuncts(system) if allowed.symmetry else system
    # The negation makes an undefined condition differ from a false one.
    conditions = (y.Invariant("", x.negation(c)) for c in conditions_of(system))
    observed = replace(system, properties=(*system.properties, *conditions))
    types = symmetry(observed).group if allowed.symmetry else ()
    left_out = dict.fromkeys(label_variable(whole.variable(name)) for name in part.left_out)
    reduced = Reduced(system, tuple(left_out), (), types, any_order=any_order)
    if allowed.dead_values and may_hide:
        less = forgetful(system)
        forgotten = tuple(dict.fromkeys(name for name, _ in less.found))
        reduced = replace(reduced, system=less.system, forgotten=forgotten)
    if allowed.dead_messages and may_hide and system.channels:
        reduced = _discard_dead_messages(system, reduced)
    return reduced


def _drop_symmetric_conjuncts(system: y.System) -> y.System:
    """Keep one of the conjuncts that a symmetry of the system maps to each other.

    A property of each node then names only the first, and the others can still be permuted.
    """
    group = count_pinned(symmetry(replace(system, properties=())).group)
    permutations = [p for of, pinned in group.items() for p in generators(of, pinned)]

    def shorten(prop: y.Temporal) -> y.Temporal:
        left, kept = dict.fromkeys(_list_conjuncts(prop.formula)), []
        while left:
            kept.append(next(iter(left)))
            images = [kept[-1]]
            for image in images:
                if image in left:
                    del left[image]
                    images += (_permute(image, p) for p in permutations)
        return replace(prop, formula=reduce(f.Both, kept))

    # Permuting a formula does not reach into the functions that it calls, nor reorder its loops.
    def is_permutable(prop: y.Temporal) -> bool:
        conditions = (y.Invariant("", x.negation(_unname(c))) for c in f.conditions(prop.formula))
        return count_pinned(symmetry(replace(system, properties=tuple(conditions))).group) == group

    properties = (
        shorten(p) if group and isinstance(p, y.Temporal) and is_permutable(p) else p
        for p in system.properties
    )
    return replace(system, properties=tuple(properties))


def _list_conjuncts(formula: f.Formula) -> Iterator[f.Formula]:
    match formula:
        case f.Both(left, right):
            yield from _list_conjuncts(left)
            yield from _list_conjuncts(right)
        case f.Always(of):
            yield from map(f.Always, _list_conjuncts(of))
        case _:
            yield formula


def _permute(formula: f.Formula, permutation: Permutation) -> f.Formula:
    def rename(e: x.Expr) -> x.Expr:
        if isinstance(e, x.Lit):
            return x.Lit(permuted(e.type, e.value, permutation), e.type)
        return x.map_children(rename, e)

    return f.map_conditions(rename, formula)


def _unname(e: x.Expr) -> x.Expr:
    """Replace each constant that names a node by a parameter."""
    if isinstance(e, x.Lit) and not all(is_fixed(e.type, e.value, of) for of in names_in(e.type)):
        return x.Local(repr(e.value), e.type)
    return x.map_children(_unname, e)


def _discard_dead_messages(source: y.System, reduced: Reduced) -> Reduced:
    """Discard dead messages, provided that they alone cannot keep a fair run going or block it."""
    from dsmc.reduce.protocol.dead import discard_dead, find_dead
    from dsmc.reduce.protocol.network import Network
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    # As for deadlocks, a message that blocks its queue must stay.
    network = Network(replace(source, properties=(*source.properties, y.NoDeadlock("", x.FALSE))))
    deliveries = [step for step in network.steps if step.route]
    if any(map(_is_endless_fault, source.actions)) or not all(st.consumes for st in deliveries):
        return reduced
    dequeues = (step.action for step in deliveries if step.route and step.route.is_fifo)
    if any(a.origin.kind.is_work and a.fairness is y.Fairness.NONE for a in dequeues):
        return reduced
    with heeded():
        dead = find_dead(network, Prover(source), [], {})
    if not dead:
        return reduced
    rewriting = Rewriting(
        source,
        dead=tuple(sorted({route.kind for route in dead})),
        quorums=(),
        rejections=(),
        merges_local_steps=False,
        shortens_queues=any(route.is_fifo for route in dead),
        collections=frozenset(),
        combined=(),
    )
    channels = {route.channel for route in dead}
    relaxed = (st.action for st in deliveries if st.route and st.route.channel in channels)
    return replace(
        reduced,
        system=discard_dead(reduced.system, network, dead),
        rewriting=rewriting,
        relaxed=frozenset(action.owed or action.name for action in relaxed),
    )


def _is_endless_fault(action: y.Action) -> bool:
    has_budget = any(name.startswith(BUDGET) for name in s.assigned(action.body))
    return action.origin.fault in ("duplicate", "reorder") and not has_budget
