"""The words for what happens in a step: `on Vote(true) from Participant.1`, `charge throws`."""

from __future__ import annotations

from pathlib import PurePath

from dsmc.backends.python.events import Event, MessageEvent, Stopped
from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import COMMAND_LINE, Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_statement
from dsmc.ir import stmt as s
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.faults import BYZANTINE, CORRUPT, DELAY, OMIT_RECEIVE, OMIT_SEND, STOPPING
from dsmc.ir.names import is_own, is_within, written
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Construct, Kind, Origin, Variant
from dsmc.traces.record.code import write_code, write_title
from dsmc.traces.record.components import describe_operations
from dsmc.traces.record.data import Lane, Message, Step
from dsmc.traces.record.marks import find_mark
from dsmc.traces.record.phrases import Argument, Arguments, Phrase, Updates, fill, join, quote
from dsmc.traces.record.terms import Shown
from dsmc.traces.wording.words import describe_route

#: The statements of a process whose effects say more than their text.
_SUMMARISED = (Construct.ATOMIC, Construct.EFFECT, Construct.LOOP_END)
#: The steps of a component whose name would only repeat what it says that it did.
_SPONTANEOUS = (Kind.ACTION, Kind.REQUEST, Kind.TIMEOUT)
#: A title lists effects while it stays this short.
_LONGEST = 64

#: What a fault adds to the title of a receipt.
_REMARKS = {"duplicate": "a copy stays in flight", BYZANTINE: "who is Byzantine"}
#: How a message is lost.
_LOST = {
    OMIT_SEND: "lost by a send omission", OMIT_RECEIVE: "lost by a receive omission",
    CORRUPT: "corrupted and discarded",
}  # fmt: skip


def add_title(
    lanes: tuple[Lane, ...], traced: TracedStep, step: Step, messages: list[Message], before: World
) -> Step:
    """Return the step with a title that says what happens in it."""
    origin = traced.action.origin
    step = replace(step, is_interrupted=origin.is_interrupted)
    for event in traced.events:
        if event.kind == "caption":
            return replace(step, title=fill(event.text, *map(Shown, event.types, event.values)))
    thrown, done = throws(traced.events), describe_operations(step.operations)
    is_component = any(is_within(origin.text, one.instance) for one in step.operations)
    if (is_component and origin.written_kind in _SPONTANEOUS and not step.thread) or (
        thrown and origin.fault
    ):
        return replace(step, title=join("; ", [done, thrown]))
    is_operation = origin.component_fault or origin.construct is Construct.ATOMIC
    if done and is_operation and not origin.fault:
        text = Phrase(join(": ", [*origin.labels, done]), list_arguments(traced))
        return replace(step, title=join("; ", [text, thrown]))
    if title := _of_the_network(lanes, traced, step, messages):
        step = replace(step, title=title)
    else:
        step = _title_by_code(lanes, traced, step, messages, before)
    return replace(step, title=join("; ", [step.title, done, thrown, _stops(traced)]))


def _title_by_code(
    lanes: tuple[Lane, ...], traced: TracedStep, step: Step, messages: list[Message], before: World
) -> Step:
    """Return a node's step with its code, its effects or the message that it receives as its title."""
    origin, stated = traced.action.origin, _summarise(lanes, traced, step, messages)
    text = join("; ", stated) or Phrase(write_code(origin), _show_subject(traced, before))
    plain = replace(origin, text=text)
    origin = _of_a_node(lanes, traced, step, plain, messages)
    has_arguments = origin is plain or origin.construct is Construct.RECEIVE
    arguments = list_arguments(traced) if has_arguments else ""  # they qualify the last effect
    title = Phrase(write_title(origin, origin.text), arguments)
    step = replace(step, title=title, stated=stated[:-1] if arguments else stated)
    if step.thread and not origin.labels:
        is_if = isinstance(find_statement(origin.span), ast.IfStatement)
        is_summary = bool(stated) and not (step.said or step.sent)
        is_branch = origin is plain and not stated and is_if
        step = replace(step, is_branch=is_branch, is_summary=is_summary)
    if origin.is_interrupted:
        of_crash = (Variant.INTERRUPTED, Variant.STAGGERED)
        others = tuple(one for one in origin.variants if one not in of_crash)
        whole = write_title(replace(origin, variants=others), origin.text)
        step = replace(step, interrupted_in=whole)
    return step


def _show_subject(traced: TracedStep, before: World) -> str:
    """Return the value that selects the arm of a `match`, after a colon."""
    origin, names = traced.action.origin, {name: value for name, value, _ in traced.labels}
    for one in s.walk(traced.action.body) if origin.construct is Construct.MATCH else ():
        if isinstance(one, s.Let) and one.span == origin.span:
            try:
                return Phrase(": ", Shown(one.value.type, evaluate(one.value, before, names)))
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
    sends = [fill("sends {} to {}", label, join(", ", to)) for label, to in sent.items()]
    effects = step.said or tuple(sends)
    changed = [one for one in step.changes if one.was]
    places = {one.name: one.place for one in [c for c in changed if not c.ghost] or changed}
    if not effects and places and construct is Construct.ATOMIC:
        effects = (Phrase(Updates(tuple(filter(None, places.values())))),)
    return effects if len(join("; ", effects)) <= _LONGEST else effects[:1]


def throws(events: tuple[Event, ...]) -> str:
    """What the faults of labelled statements do in a step."""
    found = []
    for event in events:
        if event.kind == "fail":
            found.append(f"`{event.text}` throws")
        if event.kind == "lose reply of":
            found.append(f"the reply of `{event.text}` is lost")
    return join(", ", found)


def _stops(step: TracedStep) -> str:
    """Who stops in the middle of what another node's step has set off."""
    if step.action.origin.fault:
        return ""
    stopped = Stopped.among(step.events)
    return join(
        ", ",
        [fill("{} stops in {}", Shown(*e.node), quote(e.text)) for e in stopped],
    )


def where(step: TracedStep) -> Span:
    """Where a step was written; if a node stops in code that it has set off, where that was."""
    if not step.action.origin.fault:
        for event in step.events:
            if event.kind in STOPPING:
                return find_mark(step.action, event).span
    return step.action.origin.span


def place(span: Span, own: str) -> str:
    """Where a step was written: the line, and the file if it is not the spec's own."""
    name = span.source.name
    if name in ("", COMMAND_LINE):
        return name
    if name == own:
        return f"line {span.line}"
    path = PurePath(name)
    is_beside_spec = not own or path.parent == PurePath(own).parent
    if is_beside_spec or is_prelude(span.source):
        return f"{path.name}:{span.line}"
    # A model and an imported part may have the same name.
    return f"{PurePath(*path.parts[-2:]).as_posix()}:{span.line}"


# ---------------------------------------------------------------- the network's doing


def _of_the_network(
    lanes: tuple[Lane, ...], traced: TracedStep, step: Step, messages: list[Message]
) -> str:
    """What happens to messages and links; empty if the step is something else."""
    origin = traced.action.origin
    if step.cut is not None:
        return Phrase("partition ", step.cut.text) if step.cut.pairs else "the partition heals"
    if step.lost:
        what = describe_route(lanes, messages[step.lost[0]])
        if origin.fault == CORRUPT and step.sent:
            return fill("{} becomes {}", what, messages[step.sent[-1]].label)
        return fill("{} is {}", what, _LOST.get(origin.fault, "lost"))
    for event in MessageEvent.among(traced.events):
        if event.kind == DELAY:
            return Phrase(_reordered(lanes, event), " is delayed beyond its bound")
        if event.kind == "reorder":
            copy = "a duplicate of " if step.sent else ""
            return Phrase(copy, _reordered(lanes, event), " overtakes earlier messages")
    if origin.fault == "duplicate" and step.sent and not step.received:
        return Phrase(describe_route(lanes, messages[step.sent[0]]), " is duplicated")
    return ""


def _reordered(lanes: tuple[Lane, ...], event: MessageEvent) -> str:
    sender, receiver = event.link
    message = Shown(event.message_type, event.content, is_named=True)
    return fill("{} from {} to {}", message, lanes[sender].name, lanes[receiver].name)


# ---------------------------------------------------------------- a node's doing


def _of_a_node(
    lanes: tuple[Lane, ...], traced: TracedStep, step: Step, origin: Origin, messages: list[Message]
) -> Origin:
    """Return the origin with a text that says what is received, from whom and how."""
    if origin.fault == "outage" and not origin.node:
        return replace(origin, text=fill("outage of {}", join(" and ", origin.struck_roles)))
    first = next((event.kind for event in traced.events if event.kind in ("send", "receive")), "")
    is_caller = first == "send" and origin.fault != BYZANTINE  # of a synchronous handler
    if not (step.received and origin.receives) or is_caller:
        return origin
    message = messages[step.received[0]]
    verb = "receive" if origin.construct is Construct.RECEIVE else "on"
    text = fill("{} {} from {}", verb, message.label, lanes[message.sender].name)
    remark = _REMARKS.get(origin.fault)
    if message.source != message.sender:
        remark = fill("{} by {}", message.forgery, lanes[message.source].name)
    if remark:
        return replace(origin, text=join(", ", [text, remark]), variants=())
    return replace(origin, text=text)


def list_arguments(step: TracedStep) -> str:
    """The parameters of the step that the title does not say."""
    origin = step.action.origin
    is_receive = origin.construct is Construct.RECEIVE
    if (origin.kind is Kind.HANDLER and not is_receive) or origin.is_interrupted:
        return ""
    params = {p.name for p in step.action.params if not is_own(p.name)} - {origin.node}
    items = [Argument(written(n), Shown(of, value)) for n, value, of in step.labels if n in params]
    return Phrase(Arguments(tuple(items))) if items else ""
