"""What a diagram can say about the messages that a step sends or drops, and those that never arrive."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence

from dsmc.traces.record.cuts import omit_kept_links
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.record.messages import arrives_in_cycle
from dsmc.traces.record.phrases import (
    Phrase,
    fill,
)
from dsmc.traces.selection.picture import CLOSE
from dsmc.traces.story.captions import DETAIL, describe_absences, list_operations
from dsmc.traces.story.model import Caption, Topic
from dsmc.traces.story.texts import Texts
from dsmc.traces.story.thread_lanes import ThreadLanes
from dsmc.traces.wording import words
from dsmc.traces.wording.labels import LONGEST
from dsmc.traces.wording.values import abbreviate

_FATES = {"received": "delivered", "lost": "lost", "dropped": "dropped", "in flight": "undelivered"}


def describe_traffic(
    trace: TraceData, texts: Texts, step: Step, hidden: Collection[int] = ()
) -> Iterator[Caption]:
    """Yield what a step sends, then the earlier messages that it drops, and what its crash prevents."""
    for copies in _group_sent(trace, texts, step, hidden):
        yield _describe_sending(trace, texts, step, copies)
    for number, since in texts.held.items():
        if since == step.number:
            text = _describe_held(trace, step, texts.messages[number])
            yield Caption(text, DETAIL, (number,), topic=Topic.REPEAT)
    for number in step.dropped:
        message = texts.messages[number]
        if message.sent != step.number and number not in hidden:
            yield Caption(words.drop(trace, message), DETAIL, (number,), topic=Topic.REPEAT)
    if step.is_interrupted:
        yield from describe_absences(texts, step)


def _group_sent(
    trace: TraceData, texts: Texts, step: Step, hidden: Collection[int]
) -> list[list[Message]]:
    """Return the drawn messages of a step, by broadcast. One that ends within the step stands alone."""
    omitted = {*hidden, *texts.held, *list_operations(trace, step)}
    groups: list[list[Message]] = []
    for number in words.list_sent(trace, step):
        message = texts.messages[number]
        ends_here = message.ended == step.number
        is_duplicate = message.copy_of is not None and not ends_here
        if number in omitted or message.forger is not None or is_duplicate:
            continue
        can_join = groups and not ends_here and groups[-1][0].ended != step.number
        if can_join and message.is_sent_with(groups[-1][0]):
            groups[-1].append(message)
        else:
            groups.append([message])
    return groups


def _describe_sending(
    trace: TraceData, texts: Texts, step: Step, copies: Sequence[Message]
) -> Caption:
    """Return the line for a broadcast. It is a repeat unless no arrow or title has the message."""
    first = copies[0]
    if first.ended == step.number:
        arrows: tuple[int, ...] = (first.number,)
        is_repeat = len(abbreviate(first.label)) <= LONGEST
    else:
        arrows = ()
        late = trace.outstanding
        is_repeat = any(copy.ended is not None or copy.number in late for copy in copies)

    receivers = [words.who(trace, copy.receiver) for copy in copies]
    fates = [_name_fate(trace, copy) for copy in copies]
    text = words.sending(trace, step, first.sender, first.label, receivers)
    if text in map(texts.relabel, step.stated):
        text = ""
    elif len(set(fates)) > 1:
        receivers = [fill("{} ({})", *pair) for pair in zip(receivers, fates, strict=True)]
        text = words.sending(trace, step, first.sender, first.label, receivers)
    elif first.fate != "received":
        text = fill("{} ({}{})", text, "all " if len(copies) > 1 else "", fates[0])
    topic = Topic.REPEAT if is_repeat or not text else Topic.TRAFFIC
    return Caption(text, DETAIL, arrows, topic=topic, distance=CLOSE)


def _describe_held(trace: TraceData, step: Step, message: Message) -> str:
    sender = words.who(trace, message.source)
    receiver = words.who(trace, message.receiver)
    origin = "" if message.source == step.lane else Phrase(" from ", sender)
    return fill("the partition holds back {}{} to {}", message.label, origin, receiver)


def _name_fate(trace: TraceData, message: Message) -> str:
    is_later = arrives_in_cycle(trace.message(message.number), trace.messages, trace.loop)
    return "delivered in a later cycle" if is_later else _FATES[message.fate]


def describe_late(trace: TraceData, texts: Texts, lanes: ThreadLanes) -> Iterator[Caption]:
    """Yield the messages in flight that could have avoided the violation, or that the headline names."""
    cut = next((step.cut.pairs for step in reversed(trace.steps) if step.cut is not None), ())
    blocked = omit_kept_links(cut, trace.states[-1] if trace.states else {})
    for number in trace.outstanding:
        message = texts.messages[number]
        if message.ended is not None:
            continue
        fate = "cut off" if (message.source, message.receiver) in blocked else "still in flight"
        moved = lanes.move_message(message)
        sender = lanes.tracks[moved.source].name
        receiver = lanes.tracks[moved.receiver].name
        text = fill("{} from {} to {} is {}", message.label, sender, receiver, fate)
        yield Caption(text, DETAIL, (number,), topic=Topic.REPEAT)
