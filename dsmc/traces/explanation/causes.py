"""Adds the findings about a violation's causes, which need further replays or searches."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.traces.explanation.certainty import mark_certain_causes
from dsmc.traces.explanation.counterfactual import find_missed, narrow_chain
from dsmc.traces.explanation.crashes import mark_interrupted
from dsmc.traces.explanation.culprits import find_culprits
from dsmc.traces.explanation.replays import Replays, can_replay
from dsmc.traces.explanation.reversals import find_decision
from dsmc.traces.explanation.stalls import find_stall
from dsmc.traces.explanation.turning_point import find_turning_point
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.data import AnyTrace
from dsmc.traces.record.findings import Finding, Race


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
    if not can_replay(trace, machine):
        return trace
    replays, is_spent = Replays(trace, machine, number), False
    trace = replace(trace, is_about_end=replays.is_about_end)
    if replays.is_about_end:
        trace = _add(trace, find_turning_point(trace, machine, number, replays))
    if replays.can_test():
        trace = replace(trace, chain=narrow_chain(suspected, replays))
        deliveries = find_missed(suspected, replays)
        if is_spent := replays.continuation.budget.is_spent:  # that must not hide a race
            replays = Replays(trace, machine, number)
        culprits = find_culprits(replace(trace, missed=deliveries.missed), replays)
        if suspected.missed or not any(isinstance(one, Race) for one in culprits):
            trace = _add(replace(trace, missed=deliveries.missed), *deliveries.findings)
        unrelated = tuple(n for n in trace.unrelated if n not in deliveries.helpful)
        flying = (n for n in sorted(deliveries.helpful) if trace.message(n).ended is None)
        awaited = tuple(n for n in flying if n not in trace.missed)
        trace = _add(replace(trace, awaited=awaited, unrelated=unrelated), *culprits)
        trace = _add(trace, find_stall(trace, machine, replays))
    is_spent |= replays.continuation.budget.is_spent
    trace = mark_interrupted(trace, replays)
    trace = mark_certain_causes(trace, machine, number, replays)
    if job and trace.length:
        try:
            trace = _add(trace, find_decision(trace, job, prop))
        except Spent:
            is_spent = True
    return replace(trace, has_untested_causes=is_spent)


def _add(trace: AnyTrace, *findings: Finding | None) -> AnyTrace:
    return replace(trace, findings=(*trace.findings, *filter(None, findings)))


def drop_untested(trace: AnyTrace) -> AnyTrace:
    """Return the trace without the highlights that its diagnosis has only suggested."""
    unrelated = tuple(n for n in trace.unrelated if n not in trace.missed)
    return replace(trace, chain=(), missed=(), unrelated=unrelated)
