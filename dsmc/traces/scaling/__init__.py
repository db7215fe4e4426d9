"""Carries a run into an instance with more nodes, in which each node of the run becomes a group.

If three nodes become groups of two, two and one, then every majority becomes a majority. `groups.py`
lists such divisions, and `imitation.py` looks for a run in which each group behaves like its node.
This is a hunt: it may find nothing, and only the validator decides whether a run is returned.
"""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.work import add_work, is_out_of_work, limit_work, measure_work
from dsmc.engine.outcome import Run
from dsmc.traces.record.data import TraceData
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate
from dsmc.traces.scaling.groups import list_groupings
from dsmc.traces.scaling.guide import Guide
from dsmc.traces.scaling.imitation import Imitation, StateGraph


class _Round(NamedTuple):
    """One try of every imitation."""

    #: The states that a search may expand without progress.
    patience: int
    #: Its share of the remaining work.
    share: float


_ROUNDS = (
    _Round(patience=8, share=0.5),
    _Round(patience=40, share=0.7),
    _Round(patience=300, share=1.0),
)
#: The work to validate one step.
_VALIDATING_WORK = 2e-4


def scale_up(machine: PythonMachine, number: int, trace: TraceData, work: float) -> Run | None:
    """Return a valid run that decides a property as a trace with fewer nodes does, within some work."""
    if trace.execution is None:
        return None
    groupings = list_groupings(trace.execution.system.roles, machine.system.roles)
    if not groupings:
        return None

    guide = Guide(trace.execution, trace.loop)
    graph = StateGraph(machine, number, trace.execution)
    # First keep the added nodes from taking the initiative, and then allow them every action.
    imitations = [
        Imitation(graph, guide, grouping, reserved)
        for reserved in dict.fromkeys((guide.initiatives, frozenset[str]()))
        for grouping in groupings
    ]

    end = measure_work() + work
    for patience, share in _ROUNDS:
        with limit_work(share * (end - measure_work())):
            for imitation in imitations:
                if is_out_of_work():
                    break
                if run := _find_valid(machine, number, imitation.list_runs(patience)):
                    return run
        imitations.sort(key=lambda imitation: imitation.missed)
    return None


def _find_valid(machine: PythonMachine, number: int, runs: Iterable[Run]) -> Run | None:
    """Return the first run that the validator accepts without reservation, unless the work runs out."""
    for run in runs:
        add_work(_VALIDATING_WORK * run.length)
        with suppress(ReplayError):
            artefacts = validate(machine, number, run)
            if not artefacts:
                return run
        if is_out_of_work():
            break
    return None
