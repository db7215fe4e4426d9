"""Tests the messages behind a violation, by replaying the run with or without their delivery."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from enum import Enum, auto

from dsmc.base.frozen import replace
from dsmc.traces.explanation.replays import Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.data import AnyTrace, Message, TraceData
from dsmc.traces.record.findings import Missed


class _Effect(Enum):
    """What a delivery does to a violation. It derails the run if it averts the violation only by
    disabling other steps, by erasing the evidence, or by violating another property.
    """

    NONE = auto()
    DERAILS = auto()
    CURE = auto()


def confirm_chain(trace: TraceData, replays: Replays) -> tuple[int, ...]:
    """Return the messages of the causal path without whose receipt the violation does not occur."""
    confirmed = []
    with suppress(Spent):
        for m in map(trace.message, trace.chain):
            if m.ended and replays.run(m.ended, range(m.ended + 1, trace.length + 1)):
                confirmed.append(m.number)
    return tuple(confirmed)


def mark_missed(trace: AnyTrace, replays: Replays) -> AnyTrace:
    """Return the trace with the messages whose timely delivery would have avoided the violation.

    If any of several delayed broadcasts would avert it, none is singled out. Cures stay in the diagram.
    If a diagnosis suspects some messages, only those are tested.
    """
    undelivered = [m for m in trace.messages if m.fate != "received" and m.ended != m.sent]
    suspects = list(map(trace.message, dict.fromkeys(trace.missed)))
    deadlines: dict[Message, int] = {}
    broadcasts, blocked = set(), []
    with suppress(Spent):
        for m in suspects or undelivered:
            chances = _list_chances(trace, replays, m)
            effects = {n: _try_delivery(trace, replays, m, n) for n in chances}
            if cures := [n for n, effect in effects.items() if effect is _Effect.CURE]:
                deadlines[m] = max(cures)
            if set(effects.values()) - {_Effect.NONE}:
                broadcasts.add((m.source, m.sent, m.text))
            if suspects and not cures and _try_unblocked(trace, replays, m):
                blocked.append(m)
    missed = [m for m in deadlines if suspects or len(broadcasts) == 1 or m.fate == "lost"]
    drawn = {m.number for m in (*suspects, *deadlines)}
    return replace(
        trace,
        missed=tuple(m.number for m in (*missed, *blocked)),
        unrelated=tuple(n for n in trace.unrelated if n not in drawn),
        findings=tuple(Missed(m.number, deadlines[m]) for m in missed),
    )


def _list_chances(trace: TraceData, replays: Replays, m: Message) -> Iterator[int]:
    """Yield the steps before which a message could arrive, the latest first.

    Only the order among the receiver's own steps and the end of the message or run can matter.
    """
    last = trace.length if m.ended is None else m.ended
    for n in range(last, m.sent, -1):
        if (n == last or trace.steps[n].lane == m.receiver) and replays.is_enabled(m, n):
            yield n


def _try_delivery(trace: TraceData, replays: Replays, m: Message, number: int) -> _Effect:
    """Replay the run with a delivery before a step. For a property of its end, finish the work."""
    outcome = replays.run(number, (m, *range(number, trace.length + 1)))
    if outcome is None or (replays.is_about_end and not replays.ends_well(outcome)):
        return _Effect.NONE
    if not replays.is_about_end:
        disables = not all(_may_disable(trace, m, n) for n in outcome.skipped)
        if disables or replays.erases_witness(m, number):
            return _Effect.DERAILS
    return _Effect.CURE if outcome.is_harmless else _Effect.DERAILS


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
    start = faults[0]
    plan: list[int | Message] = [n for n in range(start, trace.length + 1) if n not in faults]
    plan.insert(sum(n not in faults for n in range(start, m.sent + 1)), m)
    outcome = replays.run(start, plan)
    return outcome is not None and replays.ends_well(outcome)
