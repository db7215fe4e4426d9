"""Turns the messages of a trace into the arrows of a picture."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.findings import Outdated
from dsmc.traces.record.phrases import join
from dsmc.traces.story.model import Arrow, Caption
from dsmc.traces.story.styles import BLUE, GREY, INK, ORANGE, RED
from dsmc.traces.story.texts import Texts
from dsmc.traces.story.thread_lanes import ThreadLanes
from dsmc.traces.wording.labels import LONGEST, list_labels


def list_arrows(
    trace: TraceData,
    texts: Texts,
    lanes: ThreadLanes,
    lines: Iterable[Caption],
    hidden: Collection[int],
) -> tuple[Arrow, ...]:
    """Return an arrow for each message. The first call to a component in a line stands for the others."""
    messages, hidden = [lanes.move_message(m) for m in texts.messages], set(hidden)
    for line in lines:
        calls: dict[int, list[Message]] = {}
        for m in (messages[n] for n in line.messages):
            if not lanes.tracks[m.receiver].role:
                calls.setdefault(m.receiver, []).append(m)
        for joined in calls.values():
            messages[joined[0].number] = _join_calls(joined)
            hidden.update(m.number for m in joined[1:])
    drawn = [m for m in messages if m.number not in hidden]
    waiting = {*trace.missed, *trace.awaited, *texts.held}
    forms = list_labels(m for m in drawn if m.ended is not None or m.number in waiting)
    return tuple(
        Arrow(
            number=m.number,
            kind=m.kind,
            label=m.label,
            source=m.source,
            sender=m.sender,
            receiver=m.receiver,
            sent=m.sent,
            ended=m.ended,
            fate=m.fate,
            copy_of=m.copy_of,
            forgery=m.forgery,
            colour=_colour(trace, m),
            emphasis=_emphasise(trace, m),
            is_hidden=m.number in hidden,
            forms=tuple(forms.get(m.number, ())),
        )
        for m in messages
    )


def _join_calls(calls: Sequence[Message]) -> Message:
    label: str = join(", ", [m.label for m in calls])
    if len(label) > LONGEST:  # one that names its key or value says most
        label = next((m for m in calls if m.kind not in ("begin", m.label)), calls[0]).label
    return replace(calls[0], kind=label, text=str(label), label=label)


def _emphasise(trace: TraceData, m: Message) -> str:
    """A message is `late` if it loses the race that causes the violation, or is outdated."""
    if m.number in trace.missed:
        return "missed"
    races = (cause for cause in trace.culprits if cause.overtaken_by is not None)
    if m.fate == "received" and any(m.sent < cause.step == m.ended for cause in races):
        return "late"
    for cause in trace.findings:
        if isinstance(cause, Outdated) and m.fate == "received" and m.sent != m.ended:
            is_at_culprit = m.receiver == trace.steps[cause.step].lane
            if m.ended in cause.receipts or (m.ended in cause.leading and is_at_culprit):
                return "late"
    return "chain" if m.number in trace.chain else ""


def _colour(trace: TraceData, m: Message) -> str:
    emphasis = _emphasise(trace, m)
    if emphasis == "missed":
        return RED
    is_fault = m.fate == "lost" or m.forger is not None or m.copy_of is not None
    if is_fault or emphasis == "late":
        return ORANGE
    return BLUE if emphasis == "chain" else INK if m.fate == "received" else GREY
