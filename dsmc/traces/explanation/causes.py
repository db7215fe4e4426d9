"""Adds the findings about a violation's causes, which need further replays or searches."""

from __future__ import annotations

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.frontend.project import Job
from dsmc.ir import system as y
from dsmc.traces.explanation.bystanders import confirm_bystanders
from dsmc.traces.explanation.certainty import mark_certain_causes
from dsmc.traces.explanation.counterfactual import (
    Deliveries,
    find_missed,
    identify_broadcast,
    narrow_chain,
)
from dsmc.traces.explanation.crashes import mark_interrupted
from dsmc.traces.explanation.culprits import find_culprits
from dsmc.traces.explanation.later_crashes import add_confirmed_losses
from dsmc.traces.explanation.neglect import find_neglect
from dsmc.traces.explanation.races import interleaves, overtakes
from dsmc.traces.explanation.replays import Replays, can_replay
from dsmc.traces.explanation.reversals import find_decisions
from dsmc.traces.explanation.slow_threads import add_unreached_write
from dsmc.traces.minimal import Spent
from dsmc.traces.record.components import uses_components
from dsmc.traces.record.data import AnyTrace, TraceData
from dsmc.traces.record.findings import Finding, Missed, Race, Reversal, TurningPoint, Unfinished


def add_causes(
    trace: AnyTrace, machine: PythonMachine, prop: y.Property, job: Job | None = None
) -> AnyTrace:
    """Return the trace with the changes that avert its violation in a replay, the surest first.

    Conditions on constants are tested only with the `job`.
    """
    property_number = machine.system.properties.index(prop)
    suspected = trace
    trace = drop_untested(trace)
    if not isinstance(prop, (y.Invariant, y.Transition, y.Assertion, y.Temporal, *y.AT_REST)):
        return trace
    if y.is_never_stuck(prop) and trace.execution:
        from dsmc.traces.explanation.disabling import mark_disabling_write

        trace = mark_disabling_write(trace, machine, prop)
        if trace.loop is not None:
            return trace  # its point of no return is marked already
    if not can_replay(trace, machine):
        return trace

    replays = Replays(trace, machine, property_number)
    trace = replace(trace, is_about_end=replays.is_about_end)
    if replays.is_about_end:
        from dsmc.traces.explanation.turning_point import find_turning_point

        trace = _add(trace, find_turning_point(trace, machine, property_number, replays))

    # Changes to the schedule: deliveries, failures, races and neglected work.
    is_out_of_budget = False
    ties: list[Missed] = []
    can_test = replays.can_test()
    if can_test:
        trace = replace(trace, chain=narrow_chain(suspected, replays))
        deliveries = find_missed(suspected, replays)
        ties = deliveries.ties
        if replays.is_out_of_budget:
            is_out_of_budget = True
            replays = replays.renew()  # many messages must not hide a race
        trace = _add_messages_and_races(trace, replays, deliveries, is_named=bool(suspected.missed))
        if uses_components(trace):
            from dsmc.traces.explanation.overtaking import find_overtaking

            trace = _add(trace, find_overtaking(trace, replays))
        if not replays.is_livelock:
            trace = _add(trace, find_neglect(trace, machine, replays))
    is_out_of_budget |= replays.is_out_of_budget
    trace = mark_interrupted(trace)
    trace = mark_certain_causes(trace, machine, property_number, replays)

    # Changes to the code.
    if job and trace.length and not replays.is_livelock:
        try:
            trace = _add(trace, *find_decisions(trace, job, prop))
        except Spent:
            is_out_of_budget = True

    # Unreached writes give way to the findings above, so they come last.
    if can_test and not replays.is_livelock:
        add_unreached_write(trace, replays)
        is_out_of_budget |= replays.is_out_of_budget
        try:
            add_confirmed_losses(trace, replays)
        except Spent:
            is_out_of_budget = True

    trace = _rank(trace, ties)
    bystanders = confirm_bystanders(trace, replays, prop)
    return replace(trace, bystanders=bystanders, has_untested_causes=is_out_of_budget)


def _add_messages_and_races(
    trace: AnyTrace, replays: Replays, deliveries: Deliveries, *, is_named: bool
) -> AnyTrace:
    """Return the trace with its missed messages, failures and race.

    A race takes the place of the missed messages. If an anomaly `is_named` after them, only a race
    that loses an update does: they would merely have made up for the loss.
    """
    singled_out = [finding.message for finding in deliveries.singled_out]
    culprits = find_culprits(replace(trace, missed=(*singled_out, *deliveries.blocked)), replays)
    race = next((culprit for culprit in culprits if isinstance(culprit, Race)), None)
    if race is None or (is_named and not _loses_update(trace, race)):
        findings = deliveries.singled_out or deliveries.ties
        missed = (*(finding.message for finding in findings), *deliveries.blocked)
        trace = _add(replace(trace, missed=missed), *findings)

    unrelated = tuple(n for n in trace.unrelated if n not in deliveries.helpful)
    in_flight = tuple(n for n in sorted(deliveries.helpful) if trace.message(n).ended is None)
    return _add(replace(trace, awaited=in_flight, unrelated=unrelated), *culprits)


def _loses_update(trace: TraceData, race: Race) -> bool:
    """Does an old message overwrite what a newer one has written?"""
    return not race.late_reads and overtakes(trace, trace.steps[race.step], trace.steps[race.late])


def _rank(trace: AnyTrace, ties: list[Missed]) -> AnyTrace:
    """Put a race inside a node first and then the certain causes, and drop their uncertain rivals.

    Late messages are rivals of each other, and so are pending statements. Causes of different kinds
    describe one error from several sides, so they all stay. Only messages that are mere `ties` give
    way to a wrong decision.
    """
    certain = [finding for finding in trace.findings if _is_certain(finding)]
    messages = [
        trace.message(finding.message) for finding in certain if isinstance(finding, Missed)
    ]
    certain_broadcasts = set(map(identify_broadcast, messages))
    has_decision = Reversal in map(type, trace.findings)

    def is_outranked(finding: Finding) -> bool:
        if isinstance(finding, Missed):
            if has_decision and finding in ties:
                return True
            own = identify_broadcast(trace.message(finding.message))
            return bool(certain_broadcasts) and own not in certain_broadcasts
        has_certain_rival = isinstance(finding, Unfinished) and Unfinished in map(type, certain)
        return has_certain_rival and not _is_certain(finding)

    def rank(finding: Finding) -> tuple[bool, bool]:
        is_inside_node = isinstance(finding, Race) and interleaves(
            trace, trace.steps[finding.step], trace.steps[finding.late]
        )
        return is_inside_node, _is_certain(finding)

    findings = []
    missed = list(trace.missed)
    for finding in sorted(trace.findings, key=rank, reverse=True):
        if not is_outranked(finding):
            findings.append(finding)
        elif isinstance(finding, Missed):
            missed.remove(finding.message)
    awaited = tuple(number for number in trace.awaited if number not in missed)
    return replace(trace, findings=tuple(findings), missed=tuple(missed), awaited=awaited)


def _is_certain(finding: Finding) -> bool:
    return not isinstance(finding, TurningPoint) and finding.alternative.is_certain


def _add(trace: AnyTrace, *findings: Finding | None) -> AnyTrace:
    return replace(trace, findings=(*trace.findings, *filter(None, findings)))


def drop_untested(trace: AnyTrace) -> AnyTrace:
    """Return the trace without the highlights that its diagnosis has only suggested."""
    unrelated = tuple(n for n in trace.unrelated if n not in trace.missed)
    return replace(trace, chain=(), missed=(), unrelated=unrelated)
