"""Checks a report against the oracles, which interpret the lowered system without generated code."""

from __future__ import annotations

from dsmc.engine.outcome import Verdict
from dsmc.ir import expr as x
from dsmc.ir import system as y
from tests.support import lassos, oracle

#: The oracles are slow. The second limit is on strong fairness constraints, whose subsets are tried.
STATES, _STRONG = 120, 3


def applies(report):
    return report.statistics.complete and report.statistics.states <= STATES


def list_differences(report):
    """Return what the oracles contradict in the report of an exhaustive, unreduced check."""
    if not applies(report) or any(attempt.variant for attempt in report.attempts):
        return []
    return [*_compare_safety(report), *_compare_liveness(report)]


def _compare_safety(report):
    found, statistics = oracle.explore(report.system), report.statistics
    if (found.states, found.transitions) != (statistics.states, statistics.transitions):
        yield f"it has {found.states} states and {found.transitions} transitions"
    for result in report.results:
        is_searched = not isinstance(result.prop, y.APART)
        if is_searched and (result.steps is not None) != (result.name in found.decided):
            yield f"{result.name} is not {result.word}"
    if found.decided.keys() - {result.name for result in report.results} == {"no_range_error"}:
        yield "it has a range error"


def _compare_liveness(report):
    results = [r for r in report.results if isinstance(r.prop, y.Temporal)]
    results = [r for r in results if r.verdict is not Verdict.UNKNOWN and lassos.knows(r.prop)]
    if not results or report.system.within != x.TRUE:
        return
    graph = lassos.slow(report.system)
    for result in results if len(graph.strong) <= _STRONG else ():
        if lassos.violated(graph, result.prop) != (result.verdict is Verdict.VIOLATED):
            yield f"{result.name} is not {result.word}"
