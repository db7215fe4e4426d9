"""The words for what happens in a step: `on Vote(true) from Participant.1`, `charge throws`."""

from __future__ import annotations

from pathlib import PurePath

from dsmc.backends.python.machine import Event, TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import COMMAND_LINE, Span
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.faults import BYZANTINE, CORRUPT, DELAY, OMIT_RECEIVE, OMIT_SEND, STOPPING
from dsmc.ir.names import is_own, written
from dsmc.ir.ops import RangeError
from dsmc.ir.show import show, show_message
from dsmc.ir.system import Construct, Kind, Origin, Variant
from dsmc.traces.record.components import describe_operations
from dsmc.traces.record.data import Cut, Lane, Message, Step
from dsmc.traces.record.messages import Traffic

#: The statements of a process whose effects say more than their text.
_SUMMARISED = (Construct.ATOMIC, Construct.EFFECT, Construct.LOOP_END)
#: The steps of a component whose name would only repeat what it says that it did.
_SPONTANEOUS = (Kind.ACTION, Kind.REQUEST, Kind.TIMEOUT)
#: A title lists effects while it stays this short.
_LONGEST = 64

#: How a message is lost.
_LOST = {
    OMIT_SEND: "lost by a send omission", OMIT_RECEIVE: "lost by a receive omission",
    CORRUPT: "corrupted and discarded",
}  # fmt: skip


def add_title(
    lanes: tuple[Lane, ...],
    traced: TracedStep,
    step: Step,
    traffic: Traffic,
    messages: list[Message],
    before: World,
) -> Step:
    """Return the step with a title that says what happens in it."""
    origin, stated = traced.action.origin, _summarise(lanes, traced, step, messages)
    step = replace(step, is_interrupted=origin.is_interrupted)
    for event in traced.events:
        if event.kind == "caption":
            return replace(step, title=event.text.format(*map(show, event.types, event.values)))
    thrown = throws(traced.events)
    done = describe_operations(step.operations)
    is_component = origin.text.startswith(tuple(f"{one.instance}." for one in step.operations))
    if is_component and origin.written_kind in _SPONTANEOUS and not step.thread:
        return replace(step, title="; ".join(filter(None, (done, thrown))))
    if (
        done
        and (origin.component_fault or origin.construct is Construct.ATOMIC)
        and not origin.fault
    ):
        text = ": ".join((*origin.labels, done)) + _detail(traced)
        return replace(step, title="; ".join(filter(None, (text, thrown))))
    if thrown and origin.fault:
        return replace(step, title="; ".join(filter(None, (done, thrown))))
    if not (said := _of_the_network(lanes, traced, traffic, messages, step.cut)):
        origin = replace(
            origin, text="; ".join(stated) or origin.text + _show_subject(traced, before)
        )
        plain, origin = origin, _of_a_node(lanes, traced, origin, traffic, messages)
        has_detail = origin is plain or origin.construct is Construct.RECEIVE
        detail = _detail(traced) if has_detail else ""  # it qualifies the last effect
        said, step = origin.title + detail, replace(step, stated=stated[:-1] if detail else stated)
        if step.thread and not origin.labels:
            is_summary = bool(stated) and not (step.said or step.sent)
            step = replace(step, is_branch=origin.text.startswith("if "), is_summary=is_summary)
        if origin.is_interrupted:
            others = tuple(v for v in origin.variants if v is not Variant.INTERRUPTED)
            step = replace(step, interrupted_in=replace(origin, variants=others).title)
    return replace(step, title="; ".join(filter(None, (said, done, thrown, _stops(traced)))))


def _show_subject(traced: TracedStep, before: World) -> str:
    """Return the value that selects the arm of a `match`, after a colon."""
    origin, names = traced.action.origin, {name: value for name, value, _ in traced.labels}
    for one in s.walk(traced.action.body) if origin.construct is Construct.MATCH else ():
        if isinstance(one, s.Let) and one.span == origin.span:
            try:
                return f": {show(one.value.type, evaluate(one.value, before, names))}"
            except (RangeError, KeyError):  # the step fails, or a name is no label of it
                break
    return ""


def _summarise(
    lanes: tuple[Lane, ...], traced: TracedStep, step: Step, messages: list[Message]
) -> tuple[str, ...]:
    """Return the effects that replace the text of a block, event or send of a process."""
    construct = traced.action.origin.construct
    if construct not in _SUMMARISED:
        return ()
    sent: dict[str, list[str]] = {}
    for m in (messages[number] for number in step.sent):
        if m.source == step.lane and m.copy_of is None:
            sent.setdefault(m.label, []).append(lanes[m.receiver].name)
    effects = step.said or tuple(f"sends {text} to {', '.join(to)}" for text, to in sent.items())
    changed = [one for one in step.changes if one.was]
    names = dict.fromkeys(one.name for one in [c for c in changed if not c.ghost] or changed)
    if not effects and names and construct is Construct.ATOMIC:
        effects = (f"updates {', '.join(names)}",)
    return effects if len("; ".join(effects)) <= _LONGEST else effects[:1]


def throws(events: tuple[Event, ...]) -> str:
    """What the faults of labelled statements do in a step."""
    found = []
    for event in events:
        if event.kind == "fail":
            found.append(f"`{event.text}` throws")
        if event.kind == "lose reply of":
            found.append(f"the reply of `{event.text}` is lost")
    return ", ".join(found)


def _stops(step: TracedStep) -> str:
    """Who stops in the middle of what another node's step has set off."""
    if step.action.origin.fault:
        return ""
    stopped = (event for event in step.events if event.kind in STOPPING)
    return ", ".join(f"{show(e.types[0], e.values[0])} stops in `{e.text}`" for e in stopped)


def where(step: TracedStep) -> Span:
    """Where a step was written; if a node stops in code that it has set off, where that was."""
    if not step.action.origin.fault:
        for event in step.events:
            for mark in s.walk(step.action.body) if event.kind in STOPPING else ():
                if _is_of(mark, event):
                    return mark.span
    return step.action.origin.span


def _is_of(statement: s.Statement, event: Event) -> bool:
    """Is it the statement that tells of the event?"""
    match statement:
        case s.Mark(kind, args, text):
            return (kind, text, tuple(a.type for a in args)) == (
                event.kind,
                event.text,
                event.types,
            )
        case _:
            return False


def place(span: Span, own: str) -> str:
    """Where a step was written: the line, and the file if it is not the spec's own."""
    name = span.source.name
    if name in ("", COMMAND_LINE):
        return name
    if name == own:
        return f"line {span.line}"
    path = PurePath(name)
    same = path.name == PurePath(own).name
    return f"{PurePath(*path.parts[-2:]) if same else path.name}:{span.line}"


# ---------------------------------------------------------------- the network's doing


def _of_the_network(
    lanes: tuple[Lane, ...], step: TracedStep, traffic: Traffic, messages: list[Message],
    cut: Cut | None,
) -> str:  # fmt: skip
    """What happens to messages and links; empty if the step is something else."""
    origin = step.action.origin
    if cut is not None:
        return f"partition {cut.text}" if cut.pairs else "the partition heals"
    if traffic.lost:
        what = _travelling(lanes, messages[traffic.lost[0]])
        if origin.fault == CORRUPT and traffic.sent:
            return f"{what} becomes {messages[traffic.sent[-1]].label}"
        return f"{what} is {_LOST.get(origin.fault, 'lost')}"
    for event in step.events:
        if event.kind == DELAY:
            return f"{_reordered(lanes, event)} is delayed beyond its bound"
        if event.kind == "reorder":
            copy = "a duplicate of " if traffic.sent else ""
            return f"{copy}{_reordered(lanes, event)} overtakes earlier messages"
    if origin.fault == "duplicate" and traffic.sent and not traffic.received:
        return f"{_travelling(lanes, messages[traffic.sent[0]])} is duplicated"
    return ""


def _travelling(lanes: tuple[Lane, ...], message: Message) -> str:
    sender, receiver = lanes[message.sender].name, lanes[message.receiver].name
    return f"{message.label} from {sender} to {receiver}"


def _reordered(lanes: tuple[Lane, ...], event: Event) -> str:
    sender, receiver, content = event.values
    text = show_message(event.types[2], content)
    return f"{text} from {lanes[sender].name} to {lanes[receiver].name}"


# ---------------------------------------------------------------- a node's doing


def _of_a_node(
    lanes: tuple[Lane, ...],
    step: TracedStep,
    origin: Origin,
    traffic: Traffic,
    messages: list[Message],
) -> Origin:
    """Return the origin with a text that says what is received, from whom and how."""
    if origin.fault == "outage" and not origin.node:
        return replace(origin, text=f"outage of {origin.role}")
    first = next((event.kind for event in step.events if event.kind in ("send", "receive")), "")
    is_caller = first == "send" and origin.fault != BYZANTINE  # of a synchronous handler
    if not (traffic.received and origin.receives) or is_caller:
        return origin
    message = messages[traffic.received[0]]
    verb = "receive" if origin.construct is Construct.RECEIVE else "on"
    text = f"{verb} {message.label} from {lanes[message.sender].name}"
    remark = {"duplicate": "a copy stays in flight", BYZANTINE: "who is Byzantine"}.get(
        origin.fault
    )
    if message.source != message.sender:
        remark = f"{message.forgery} by {lanes[message.source].name}"
    return (
        replace(origin, text=f"{text}, {remark}", variants=())
        if remark
        else replace(origin, text=text)
    )


def _detail(step: TracedStep) -> str:
    """The parameters of the step that the title does not say."""
    origin = step.action.origin
    is_receive = origin.construct is Construct.RECEIVE
    if (origin.kind is Kind.HANDLER and not is_receive) or origin.is_interrupted:
        return ""
    params = {p.name for p in step.action.params if not is_own(p.name)} - {origin.node}
    shown = [f"{written(n)} = {show(of, value)}" for n, value, of in step.labels if n in params]
    return f" ({', '.join(shown)})" if shown else ""
