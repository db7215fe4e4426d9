"""Tests the messages behind a violation, by replaying the run with or without their delivery."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import NamedTuple

from dsmc.traces.explanation.replays import Item, Outcome, Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.findings import Missed


class Deliveries(NamedTuple):
    """What the undelivered messages of a run would change, by their numbers.

    Each `helpful` one would avert the violation, perhaps by disabling later steps. Those in `findings`
    are singled out, and `missed` adds those that would avert it without the partition or crash that is
    in their way.
    """

    findings: list[Missed]
    missed: tuple[int, ...]
    helpful: set[int]


def narrow_chain(trace: TraceData, replays: Replays) -> tuple[int, ...]:
    """Return the messages of the causal path, except those without whose receipt the violation recurs."""
    kept = []
    with suppress(Spent):
        for m in map(trace.message, trace.chain):
            if m.ended and replays.run(m.ended, (), range(m.ended + 1, trace.length + 1)):
                kept.append(m.number)
    return tuple(kept)


def find_missed(trace: TraceData, replays: Replays) -> Deliveries:
    """Return the messages whose timely delivery would have avoided the violation.

    If any of several delayed broadcasts would avert it, none is singled out. If a diagnosis suspects
    some messages, only those are tested.
    """
    undelivered = [m for m in trace.messages if m.fate != "received" and m.ended != m.sent]
    suspects = list(map(trace.message, dict.fromkeys(trace.missed)))
    cures: dict[Message, Missed] = {}
    broadcasts, blocked, derailing = set(), [], dict[Message, Outcome]()
    with suppress(Spent):
        for m in suspects or undelivered:
            for outcome in _list_deliveries(trace, replays, m):
                is_cure = outcome.is_harmless and not _derails(trace, replays, m, outcome)
                alternative = replays.finish(outcome) if is_cure or replays.is_about_end else None
                if alternative or not replays.is_about_end:
                    broadcasts.add((m.source, m.sent, m.text))
                if outcome.is_harmless and not is_cure and m.ended is None:
                    derailing.setdefault(m, outcome)
                if is_cure and alternative:
                    cures[m] = Missed(m.number, outcome.start, alternative)
                    break
            if suspects and m not in cures and _try_unblocked(trace, replays, m):
                blocked.append(m.number)
    found = [
        one for m, one in cures.items() if suspects or len(broadcasts) == 1 or m.fate == "lost"
    ]
    missed = (*(one.message for one in found), *blocked)
    helpful = {m.number for m in cures}
    with suppress(Spent):  # in a run that most messages would derail, none stands out
        if len(broadcasts) == 1 and not cures:
            rivals = {(m.receiver, m.kind) for m in trace.messages if m.fate == "received"}
            own = (m for m in derailing if (m.receiver, m.kind) not in rivals)
            helpful.update(m.number for m in own if replays.finish(derailing[m]))
    return Deliveries(found, missed, helpful)


def _list_deliveries(trace: TraceData, replays: Replays, m: Message) -> Iterator[Outcome]:
    """Yield the runs without the violation in which a message arrives, the latest arrival first.

    Only the order among the receiver's own steps and the end of the message or run can matter.
    """
    last = trace.length if m.ended is None else m.ended
    for n in (step.number for step in reversed(trace.explained) if m.sent < step.number <= last):
        matters = n == last or trace.steps[n].lane == m.receiver
        if matters and (outcome := replays.run(n, [m], range(n, trace.length + 1))):
            yield outcome


def _derails(trace: TraceData, replays: Replays, m: Message, outcome: Outcome) -> bool:
    """Does a delivery keep a safety property only by disabling other steps, or by erasing the evidence?"""
    if replays.is_about_end:
        return False
    disables = not all(_may_disable(trace, m, n) for n in outcome.skipped)
    return disables or replays.erases_witness(m, outcome.start)


def _may_disable(trace: TraceData, m: Message, number: int) -> bool:
    """A message may prevent its own loss, and the violating step if its receiver begins that."""
    step = trace.steps[number]
    is_own = number == trace.length and step.lane == m.receiver and not step.received
    return is_own or m.number in step.lost


def _try_unblocked(trace: TraceData, replays: Replays, m: Message) -> bool:
    """Does a message avert the violation, without the partition or crash that is in its way?"""
    faults = [
        step.number
        for step in trace.steps[1 : (m.ended or trace.length) + 1]
        if m.receiver in step.crashed or (step.cut and (m.source, m.receiver) in step.cut.pairs)
    ]
    if not faults:
        return False
    kept = [n for n in range(faults[0], trace.length + 1) if n not in faults]
    earlier = replays.run(faults[0], (), (n for n in kept if n <= m.sent))
    if earlier is None:
        return False
    change: list[Item] = [*earlier.paths[0].list_steps(), m]
    outcome = replays.run(faults[0], change, (n for n in kept if n > m.sent))
    return bool(outcome and replays.finish(outcome))
