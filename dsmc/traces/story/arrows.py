"""Turns the messages of a trace into the arrows of a picture."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from dsmc.base.frozen import replace
from dsmc.traces.record.components import discards_reply
from dsmc.traces.record.data import Message, TraceData
from dsmc.traces.record.messages import arrives_in_cycle
from dsmc.traces.record.phrases import join
from dsmc.traces.selection.retries import list_tested_messages
from dsmc.traces.story.model import Arrow, Caption
from dsmc.traces.story.styles import BLUE, GREY, INK, ORANGE, RED
from dsmc.traces.story.texts import Texts
from dsmc.traces.story.thread_lanes import ThreadLanes
from dsmc.traces.wording.labels import LONGEST, list_labels
from dsmc.traces.wording.values import abbreviate, elide

_BRACKETS = ("begin", "commit", "rollback")


def list_arrows(
    trace: TraceData,
    texts: Texts,
    lanes: ThreadLanes,
    lines: Iterable[Caption],
    hidden: Collection[int],
) -> tuple[Arrow, ...]:
    """Return an arrow for each message. The first call to a component in a line stands for the others."""
    messages = [lanes.move_message(message) for message in texts.messages]
    hidden = set(hidden)
    for line in lines:
        calls_by_component: dict[int, list[Message]] = {}
        for number in line.messages:
            receiver = messages[number].receiver
            if not lanes.tracks[receiver].role:
                calls_by_component.setdefault(receiver, []).append(messages[number])
        for calls in calls_by_component.values():
            messages[calls[0].number] = _join_calls(calls)
            hidden.update(call.number for call in calls[1:])

    drawn = [m for m in messages if m.number not in hidden]
    waiting = {*trace.outstanding, *texts.held}
    forms = list_labels(m for m in drawn if m.ended is not None or m.number in waiting)
    for number in list_tested_messages(trace).intersection(forms):
        forms[number] = [abbreviate(messages[number].text)]  # the test may read any field
    for item in drawn:
        if item.queue:
            forms[item.number] = [item.label, elide(item.label)]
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
            successors=_list_successors(trace, trace.message(m.number)),
            queue=m.queue,
            is_discarded=_is_discarded(trace, m),
        )
        for m in messages
    )


def _list_successors(trace: TraceData, message: Message) -> tuple[int, ...]:
    """Return the messages that take the place of one from before a cycle when the cycle repeats."""
    loop = trace.loop
    if loop is None or message.sent > loop:
        return ()
    of_cycle = (other for other in trace.messages if other.sent > loop)
    return tuple(other.number for other in of_cycle if arrives_in_cycle(other, [message], loop))


def _join_calls(calls: Sequence[Message]) -> Message:
    label: str = join(", ", [m.label for m in calls])
    if len(label) > LONGEST:  # one that names its key or value says most
        main = next((m for m in calls if m.kind not in ("begin", m.label)), calls[0])
        # Without the start and the end of a transaction, its writes would look committed.
        shown = [
            m.label if m is main else m.kind for m in calls if m is main or m.kind in _BRACKETS
        ]
        label = join(", ", shown)
    return replace(calls[0], kind=label, text=str(label), label=label)


def _emphasise(trace: TraceData, message: Message) -> str:
    if message.number in trace.missed:
        return "missed"
    if _is_late(trace, message):
        return "late"
    return "chain" if message.number in trace.chain else ""


def _is_late(trace: TraceData, message: Message) -> bool:
    """Does a message lose a race?"""
    if message.fate != "received" or message.sent == message.ended:
        return False
    losers = {culprit.step for culprit in trace.culprits if culprit.overtaken_by is not None}
    return message.ended in losers


def _is_discarded(trace: TraceData, message: Message) -> bool:
    if message.fate != "received" or message.ended is None:
        return False
    receipt = trace.steps[message.ended]
    return message.number in receipt.received and discards_reply(receipt)


def _colour(trace: TraceData, m: Message) -> str:
    emphasis = _emphasise(trace, m)
    if emphasis == "missed":
        return RED
    is_fault = m.fate == "lost" or m.forger is not None or m.copy_of is not None
    if is_fault or emphasis == "late":
        return ORANGE
    if emphasis == "chain":
        return BLUE
    return INK if m.fate == "received" and not _is_discarded(trace, m) else GREY
