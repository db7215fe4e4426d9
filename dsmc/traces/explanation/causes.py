"""Adds the claims about a violation's causes that need further replays or searches."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.traces.explanation.counterfactual import confirm_chain, mark_missed
from dsmc.traces.explanation.culprits import find_culprits, mark_interrupted
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.explanation.reversals import find_decision
from dsmc.traces.explanation.stalls import find_stall
from dsmc.traces.explanation.turning_point import mark_turning_point
from dsmc.traces.record.data import AnyTrace


def add_causes(
    trace: AnyTrace, machine: PythonMachine, prop: y.Property, job: Job | None = None
) -> AnyTrace:
    """Return the trace with the causes that pass their tests.

    Decisions in the code are tested only with the `job`.
    """
    number, suspected = machine.system.properties.index(prop), trace
    trace = drop_untested(trace)
    if not isinstance(prop, (y.Invariant, y.Transition, y.Assertion, y.Temporal, *y.AT_REST)):
        return trace
    replays = Replays(trace, machine, number)
    trace = replace(trace, is_about_end=replays.is_about_end)
    if replays.is_about_end:
        trace = mark_turning_point(trace, machine, number, replays)
    if replays.can_test():
        suspected = replace(trace, chain=suspected.chain, missed=suspected.missed)
        chain = confirm_chain(suspected, replays)
        trace = replace(mark_missed(suspected, replays), chain=chain)
        trace = replace(trace, findings=(*trace.findings, *find_culprits(trace, replays)))
        if stall := find_stall(trace, machine, replays):
            trace = replace(trace, findings=(*trace.findings, stall))
    trace = mark_interrupted(trace, replays)
    if job and trace.length and (one := find_decision(trace, job, prop)):
        trace = replace(trace, findings=(*trace.findings, one))
    return trace


def drop_untested(trace: AnyTrace) -> AnyTrace:
    """Return the trace without the highlights that its diagnosis has only suggested."""
    unrelated = tuple(n for n in trace.unrelated if n not in trace.missed)
    return replace(trace, chain=(), missed=(), unrelated=unrelated)
