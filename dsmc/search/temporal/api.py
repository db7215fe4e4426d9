"""Decides the temporal properties of a system on its state graph, after a search has ended.

This is the only module in which a temporal property comes to hold by `NoFairCycle`.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import closing

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.liveness.check import LimitError, LivenessGraph, find_violation
from dsmc.engine.liveness.ltl import negate
from dsmc.engine.liveness.properties import list_predicates, list_temporal
from dsmc.engine.outcome import Limits, Verdict
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import CUT_OFF, catch_stop, is_over, stop_of
from dsmc.ir.system import System, Temporal
from dsmc.reduce.interface import Hints
from dsmc.search.result import Exhausted, SearchResult, Unfinished
from dsmc.search.space import StateSpace
from dsmc.search.temporal.limits import LimitMonitor
from dsmc.search.temporal.python_graph import PythonGraph, explore_graph
from dsmc.search.temporal.result import NoFairCycle, TemporalResult, TemporalResults

_BEYOND_BOUND = "a run beyond the `explore while` bound may violate it"


def check_temporal(
    space: StateSpace,
    found: SearchResult,
    limits: Limits,
    *,
    fair: bool = True,
    hints: Hints | None = None,
) -> tuple[SearchResult, TemporalResults]:
    """Check the temporal properties on the states of a search. Only a reduced system has `hints`.

    The time limit includes the search. There are no results if the space offers no graph; see
    `check_temporal_in_python`. The search's result is returned too, because it records a Ctrl-C.
    """
    end, depth = found.end, found.statistics.depth
    # A partial graph is checked too, unless the stop ends the whole check or lost initial states.
    must_stop = isinstance(end, Unfinished) and (end.is_aborted or is_over(end.reason, depth))
    if must_stop or not space.has_liveness_graph:
        return found, TemporalResults({})
    try:
        results = _check_in_c(space, end, LimitMonitor(limits, space.requested), fair, hints)
    except KeyboardInterrupt as interrupt:
        return record_interrupt(space, found, interrupt), TemporalResults({})
    save_if_stopped(space, results)
    return found, results


def record_interrupt(
    space: StateSpace, found: SearchResult, interrupt: KeyboardInterrupt
) -> SearchResult:
    """Save a checkpoint after an interrupted liveness check. The search's own results stay valid."""
    space.save_checkpoint(stop_of(interrupt))
    return replace(found, statistics=replace(found.statistics, stopped=stop_of(interrupt)))


def save_if_stopped(space: StateSpace, results: TemporalResults) -> None:
    """Save a checkpoint if a limit or Ctrl-C has left a temporal property unknown."""
    for result in results.found.values():
        space.save_checkpoint(stopped=result.note)  # it ignores a note that names no such stop


def _check_in_c(
    space: StateSpace,
    end: Exhausted | Unfinished,
    monitor: LimitMonitor,
    fair: bool,
    hints: Hints | None,
) -> TemporalResults:
    """Check the temporal properties on the visited set of the C engine."""
    from dsmc.search.native.space import NativeSpace  # the C engine is loaded only on use
    from dsmc.search.temporal.native_builder import GraphBuilder
    from dsmc.search.temporal.native_graph import NativeGraph

    assert isinstance(space, NativeSpace)
    space.complete_checkpoint()
    system = space.machine.system
    range_error = space.list_decisions().get(space.error)
    builder = GraphBuilder(space.search, system, end, range_error is not None, fair, monitor, hints)
    if hints and not builder.has_all_successors:  # reductions preserve only a complete graph
        return TemporalResults({})
    with closing(NativeGraph(builder)) as graph:
        lacks_initial = range_error is not None and range_error.level == 0  # in initialisation
        found = _check_all(graph, end, system, monitor, lacks_initial=lacks_initial)
        method = f"in C, {'with' if hints else 'without'} reductions"
        return TemporalResults(found, _describe_check(graph, system, found, method, fair=fair))


def check_temporal_in_python(
    machine: PythonMachine,
    *,
    fair: bool = True,
    limits: Limits = Limits(),  # noqa: B008 - immutable
    watch: Watcher | None = None,
    stopped: str = "",
) -> TemporalResults:
    """Check the temporal properties on a graph that the Python engine builds in a search of its own.

    If the search before it `stopped` early, an incomplete graph reports that reason.
    """
    monitor, system = LimitMonitor(limits), machine.system
    full, end = explore_graph(machine, limits, watch, fair=fair)
    graph = PythonGraph(replace(full, stopped=stopped) if stopped and full.stopped else full)
    _, violated_initially = machine.initial()
    lacks_initial = machine.error in violated_initially
    found = _check_all(graph, end, system, monitor, lacks_initial=lacks_initial)
    method = "in Python, without reductions"
    return TemporalResults(found, _describe_check(graph, system, found, method, fair=fair))


def _check_all(
    graph: LivenessGraph,
    end: Exhausted | Unfinished,
    system: System,
    monitor: LimitMonitor,
    *,
    lacks_initial: bool,
) -> dict[int, TemporalResult]:
    """Check each temporal property. None holds if a range error has hidden some initial states."""
    properties, found = list_temporal(system), dict[int, TemporalResult]()
    with catch_stop() as caught:
        for number, prop in properties:
            result = check_property(graph, end, system, prop, monitor.check)
            is_unfounded = result.proof is not None and lacks_initial
            found[number] = TemporalResult(Verdict.UNKNOWN, CUT_OFF) if is_unfounded else result
    if caught.reason:
        return {n: TemporalResult(Verdict.UNKNOWN, caught.reason) for n, _ in properties} | found
    return found


def check_property(
    graph: LivenessGraph,
    end: Exhausted | Unfinished,
    system: System,
    prop: Temporal,
    check_limits: Callable[[], None] = lambda: None,
) -> TemporalResult:
    """Check one property on a graph, given the end of the search that found its states."""
    numbers = {predicate: number for number, predicate in enumerate(list_predicates(system))}
    try:
        result = find_violation(graph, negate(prop.formula, numbers.__getitem__), check_limits)
    except LimitError as limit:
        return TemporalResult(Verdict.UNKNOWN, limit.args[0])
    if result.lasso is not None:
        assert result.graph is not None
        is_probe = not prop.form  # a probe for vacuity needs no trace
        run = None if is_probe else result.lasso.decode(result.graph)
        return TemporalResult(Verdict.VIOLATED, run=run)
    if result.is_open:  # no lasso, but unexpanded states could hide one
        reason = CUT_OFF if graph.full.has_range_error else _BEYOND_BOUND
        return TemporalResult(Verdict.UNKNOWN, graph.full.stopped or reason)
    certificate = end if isinstance(end, Exhausted) else None
    return TemporalResult(Verdict.HOLDS, proof=NoFairCycle(certificate, result.shortcuts))


def _describe_check(
    graph: LivenessGraph,
    system: System,
    found: dict[int, TemporalResult],
    method: str,
    *,
    fair: bool,
) -> str:
    """Return the report's note on the graph on which the user's properties were checked, if any were."""
    if not (size := graph.describe_size()):
        return ""
    # The properties without a `form` are internal probes for vacuity.
    names = {number: prop.name for number, prop in list_temporal(system) if prop.form}
    verb = "checked" if all(found[n].verdict is Verdict.UNKNOWN for n in names) else "decided"
    note = f"{', '.join(names.values())}: {verb} on {size} {method}"
    return note if fair else f"{note}, without fairness"
