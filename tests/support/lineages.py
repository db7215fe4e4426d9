"""Every set of faults tried by the synchronous schedule: what a lineage-driven search must find."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from bench.mechanisms.lineage import all_runs
from dsmc.checker.strategies.lineage.facts import Has, Least, Most, NoneOf, Only, Test, equal, holds
from dsmc.checker.strategies.lineage.gates import Run
from dsmc.checker.strategies.lineage.judging import Judge
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.slots import Slot
from dsmc.checker.strategies.lineage.static import Static
from dsmc.checker.strategies.lineage.supports import Learned, Supports
from dsmc.checker.strategies.lineage.telling import Teller
from dsmc.engine.machine import State
from dsmc.ir.types import Value
from dsmc.smt.monotone import TRUE, Id
from tests.support.common import TooLarge


def fewest(
    schedule: Schedule, judges: list[Judge], first: State, most: int = 1_000
) -> tuple[list[int | None], int]:
    """For each property how few faults break it (None: no faults do); how many sets of them there are.

    Raises `TooLarge` if these are more than `most`.
    """
    found: list[int | None] = [None for _ in judges]
    count = 0
    for run in all_runs(schedule, first):
        count += 1
        if count > most:
            raise TooLarge
        for n, judge in enumerate(judges):
            known = found[n]
            if (known is None or len(run.faults) < known) and judge.broken(run) is not None:
                found[n] = len(run.faults)
    return found, count


def learning(schedule: Schedule) -> Learned:
    """Nothing is known yet."""
    slots = schedule.slots
    return Learned(slots, Static(slots), Teller(schedule.system, slots))


def assert_proofs(schedule: Schedule, first: State, most: int = 40) -> int:
    """Where the support of a fact is true of the faults of another run, the fact is true in that run.

    Facts about each slot in the end, in each of some runs, which are learned from together; how many of their
    supports depend on faults.
    """
    runs = list(islice(all_runs(schedule, first), most))
    learned, found = learning(schedule), dict[tuple[Slot, Test], Id]()
    for run in runs[:: max(1, len(runs) // 6)]:
        found.update(_supported(schedule, run, learned))
    for run in runs:
        is_true = learned.formulas.truth(run.faults)
        for (slot, test), support in found.items():
            value = schedule.slots.value(run.values[-1], slot)
            assert holds(test, value) or not is_true(support), (slot, test, value, run.faults)
    return sum(support != TRUE for support in found.values())


def _supported(
    schedule: Schedule, run: Run, learned: Learned
) -> Iterator[tuple[tuple[Slot, Test], Id]]:
    """The supports of facts about each slot in the end of a run: they are true of its own faults."""
    slots = schedule.slots
    supports = Supports(run, learned)
    for slot in (slot for v in schedule.system.variables for slot in slots.under(v.name)):
        value = slots.value(run.values[-1], slot)
        for test in () if slot.variable in slots.budgets else tests_of(value):
            support = supports.passes(slot, test, len(run.gates))
            supports.learn()
            assert learned.formulas.is_true(support, run.faults), (slot, test)
            yield (slot, test), support


def tests_of(value: Value) -> list[Test]:
    """Tests that a value passes."""
    found: list[Test] = [equal(value)]
    if isinstance(value, bool):
        return found
    if isinstance(value, int):
        return [*found, Least(value), Most(value), NoneOf(frozenset({value + 1}))]
    if isinstance(value, frozenset):
        return [*found, Only(value), *map(Has, sorted(value, key=repr))]
    return found
