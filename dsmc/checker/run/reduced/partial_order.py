"""Adds partial-order reduction to a reduced system, if a sample of its states shows that it pays."""

from __future__ import annotations

from functools import partial
from itertools import islice

from dsmc.backends.accelerated.stubborn import StubbornMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.source import NOWHERE
from dsmc.engine.doubts import DoubtKind
from dsmc.engine.growing import some_of
from dsmc.engine.machine import State
from dsmc.engine.sampling import (
    ValueBudget,
    list_nearest,
    repeat_walks,
    sample_initial,
    sample_successors,
)
from dsmc.engine.splitmix import SplitMix
from dsmc.ir.expr import TRUE
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.interface import Applied, Disable, Fallback, Goal, Identity, Reduced, list_switches
from dsmc.reduce.partial_order.analysis import find_stubborn_sets
from dsmc.reduce.partial_order.sets import StubbornSets

#: A smaller state space is searched in less time than the analysis takes.
_SMALL = 3_000
#: Stubborn sets that leave fewer states pay, whatever share of the transitions they retain.
_TINY = 300
#: The most values of wide choices that are tried in counting those states.
_MOST_VALUES = 1 << 22
#: The steps of random walks, the steps after which they restart, and the states that are sampled.
_STEPS = 3_000
_PERIOD = 100
_SAMPLE = 100
#: Keys of stable targets cost time, and the shortest traces. They must save this share of the rest.
_STABLE_SAVING = 0.2


def add_partial_order(part: Reduced, goal: Goal) -> Reduced:
    """Add partial-order reduction to a reduced system, or return that unchanged if it would not pay.

    In each state, the search then takes only a *stubborn set* of steps, which the others cannot interfere
    with. Choosing it costs time, so it must skip enough of the transitions in a sample of states.
    """
    system = part.system
    required = goal.list_required(part.system)
    is_saturated = "saturation" in list_switches(part.applied)
    is_constrained = part.within != TRUE  # by `explore while`
    if part.is_rewritten or is_saturated or system.observers or is_constrained:
        return part

    full = PythonMachine(system)
    largest_share = goal.allowed.pays  # of the transitions that may remain; 1 forces the reduction
    if largest_share < 1 and _has_fewer_states(full, _SMALL):
        decline("partial_order", f"there are fewer than {_SMALL:,} states", NOWHERE, Remedy.NONE)
        return part

    sets = find_stubborn_sets(system, required)
    if sets is None:
        return part

    sets, share = _choose_sets(sets, full, keep_lengths=goal.allowed.keep_lengths)
    if share > largest_share and not _has_fewer_states(StubbornMachine(sets), _TINY):
        decline(
            "partial_order",
            f"stubborn sets would retain {share:.0%} of the transitions",
            NOWHERE,
            Remedy.NONE,
        )
        return part

    record = Applied(
        ("partial_order",),
        system,
        Identity(),
        proves=required,
        exact=part.names,
        shortest=required - sets.stable,
        # A step that fails hides the other steps of its action, and the sets assume that none does.
        fallbacks=(Fallback(DoubtKind.RANGE_ERROR, 0, Disable(("partial_order",))),),
        phrases=(f"partial order (about {share:.0%} of transitions explored)",),
    )
    return part.add(record, stubborn=sets)


def _choose_sets(
    sets: StubbornSets, full: PythonMachine, *, keep_lengths: bool
) -> tuple[StubbornSets, float]:
    """Choose between two forms of stubborn sets, and estimate the share of transitions that remains.

    One form preserves shortest counterexamples. The other is smaller, because it uses that some violations
    are *stable*, and so can be found later. It is chosen only if it saves clearly more on a sample.
    """
    machine = StubbornMachine(sets)
    sample = [machine.evaluate_conditions(state) for state in _sample_states(full)]

    def measure_share(variant: StubbornSets) -> float:
        # For each state, bit masks of the enabled steps and of the stubborn set.
        selected = list(map(variant.select, sample))
        taken = sum((enabled & chosen).bit_count() for enabled, chosen in selected)
        total = sum(enabled.bit_count() for enabled, _ in selected)
        return taken / max(1, total)

    share = measure_share(sets.keep_lengths())
    if sets.stable and not keep_lengths:
        share_with_stable = measure_share(sets)
        if share_with_stable <= (1 - _STABLE_SAVING) * share:
            return sets, share_with_stable
    return sets.keep_lengths(), share


def _has_fewer_states(machine: PythonMachine, count: int) -> bool:
    """Return whether a breadth-first search runs out of states before it has found `count`."""

    def expand(state: State) -> list[State]:
        return some_of(lambda found: machine.expand(state, found, []))

    budget = ValueBudget(_MOST_VALUES)
    with machine.limit_values(budget):
        states = list_nearest(some_of(machine.initial), expand, count)
    return len(states) < count and budget.values_left > 0


def _sample_states(machine: PythonMachine) -> list[State]:
    """Return evenly spaced states of random walks. States near the initial ones would be untypical."""
    expand = partial(sample_successors, machine)

    def list_moves(state: State) -> list[State]:
        return [other for other in expand(state) if other != state]

    walks = repeat_walks(sample_initial(machine), list_moves, SplitMix(0, 0), _PERIOD)
    found = list(dict.fromkeys(islice(walks, _STEPS)))
    stride = max(1, len(found) // _SAMPLE)
    return found[::stride]
