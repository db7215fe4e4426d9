"""Compare liveness checking in C with the reference engine."""

from __future__ import annotations

from dsmc.backends.c.liveness.whole import WholeRuns
from dsmc.backends.c.search.driver import Driver
from dsmc.backends.c.search.explore import explore
from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.run.temporal import check_temporal, check_temporal_in_c
from dsmc.engine.outcome import Explored, Limits, SearchConfig, TemporalResults
from dsmc.ir.system import System

MOST = 5_000


def explored_in_c(
    system: System, *, fair: bool = True, threads: int = 1, most: int = MOST
) -> Explored:
    """What is found with so many states at most."""

    def whole(driver: Driver, stopped: str) -> TemporalResults:
        return check_temporal_in_c(driver, system, stopped, fair=fair, limits=Limits())

    return explore(
        PythonMachine(system), frozenset(), manner=SearchConfig(threads), to_the_end=True, whole=whole,
        limits=Limits(states=most),
    )  # fmt: skip


def in_c(
    system: System, *, fair: bool = True, threads: int = 1, most: int = MOST
) -> TemporalResults | None:
    """None if C leaves it to the reference, or if there are more states."""
    found = explored_in_c(system, fair=fair, threads=threads, most=most)
    return found.temporal if found.statistics.complete else None


def assert_c_agrees(system: System, *, fair: bool = True, most: int = MOST) -> bool:
    """Was there something to compare?"""
    fast = in_c(system, fair=fair, most=most)
    if fast is None:
        return False
    slow = check_temporal(PythonMachine(system), fair=fair)
    assert fast.found == slow.found
    assert_same_graph(system, slow, fair=fair, most=most)
    return True


def assert_same_graph(system: System, slow: TemporalResults, *, fair: bool, most: int) -> None:
    """Whether or not a property needs all of it."""
    sizes: list[str] = []

    def whole(driver: Driver, stopped: str) -> TemporalResults:
        runs = WholeRuns(driver, system, stopped, fair=fair, limits=Limits())
        sizes.append(runs.labelled.graph.told)
        runs.close()
        return slow

    explore(
        PythonMachine(system), frozenset(), manner=SearchConfig(1), to_the_end=True, whole=whole,
        limits=Limits(states=most),
    )  # fmt: skip
    assert f"decided on {sizes[0]} in Python" in slow.note
