"""Tests by replay which nodes a violation does not need."""

from __future__ import annotations

from contextlib import suppress

from dsmc.backends.python.worlds import make_world
from dsmc.ir import system as y
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal import Spent
from dsmc.traces.record.accesses import list_reads
from dsmc.traces.record.data import TraceData
from dsmc.traces.record.graph import UNRELATED
from dsmc.traces.record.locations import read_entry


def confirm_bystanders(trace: TraceData, replays: Replays, prop: y.Property) -> tuple[int, ...]:
    """Return the lanes of the nodes outside the slice, without each of which the run still fails."""
    active = {step.lane for step in trace.recorded if step.lane is not None}
    needed = {step.lane for step in trace.explained if step.distance < UNRELATED}
    candidates = sorted(active - needed)
    if not candidates or trace.loop is not None:
        return ()

    replays = replays.renew()
    bystanders = []
    with suppress(Spent):
        for lane in candidates:
            if _fails_without(trace, replays, prop, lane):
                bystanders.append(lane)
    return tuple(bystanders)


def _fails_without(trace: TraceData, replays: Replays, prop: y.Property, lane: int) -> bool:
    """Does the violation remain without the steps of a node, and the receipts of its messages?"""
    assert trace.execution is not None
    receipts = {m.ended for m in trace.messages if m.source == lane and m.fate == "received"}
    numbers = range(1, trace.length + 1)
    others = [n for n in numbers if trace.steps[n].lane != lane and n not in receipts]
    outcome = replays.run(1, change=(), rest=others)
    if outcome is None:
        return True
    if outcome.skipped or not isinstance(prop, y.Quiescent):
        return False

    # The node still has its work to do, so the run is not at rest. The same values must refute it.
    system = trace.execution.system
    original = trace.states[-1]
    changed = replays.decode(outcome.paths[0].state)
    for location in list_reads(prop.expr, make_world(system, original), {}):
        if location.variable:
            variable = system.variable(location.variable)
            value = read_entry(variable, location.keys, original)
            if read_entry(variable, location.keys, changed) != value:
                return False
    return True
