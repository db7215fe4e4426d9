"""Confirms a violation that a reduced system suggests, by a fair lasso of the original system."""

from __future__ import annotations

from collections.abc import Collection

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.liveness.properties import list_temporal
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.stop import Cause, cause_of
from dsmc.search.temporal.api import check_property
from dsmc.search.temporal.limits import LimitMonitor
from dsmc.search.temporal.python_graph import PythonGraph, explore_graph
from dsmc.search.temporal.result import TemporalResult

#: The stops that a search with fewer reductions would meet too.
LIMITS = (Cause.TIME_LIMIT, Cause.INTERRUPTED, Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY)


def find_lasso_among(
    original: PythonMachine,
    name: str,
    states: Collection[State],
    limits: Limits = Limits(),  # noqa: B008 - immutable
    *,
    fair: bool = True,
) -> TemporalResult:
    """Look for a lasso that violates the named property and passes only through some states.

    Without one the result is unknown, never a proof. Its note then names the limit that was met, if any.
    """
    system = original.system
    monitor = LimitMonitor(limits)
    prop = next(prop for _, prop in list_temporal(system) if prop.name == name)
    graph, end = explore_graph(original, limits, fair=fair, only=states)
    result = check_property(PythonGraph(graph), end, system, prop, monitor.check)
    if result.run or cause_of(result.note) in LIMITS:
        return result
    return TemporalResult(Verdict.UNKNOWN)
