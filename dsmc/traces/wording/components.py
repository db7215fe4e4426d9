"""Gives each shared component a lane, and shows its operations as messages to it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import ARROW, BECOMES, Description, Sense, Template
from dsmc.ir.names import drop_instance, is_within, split_qualified
from dsmc.ir.system import Variable
from dsmc.traces.record.data import AnyTrace, Change, Lane, Message, Operation, Step, TraceData
from dsmc.traces.record.phrases import Phrase, find_value, map_values, select
from dsmc.traces.record.terms import Shown, Term, expand
from dsmc.traces.wording import words
from dsmc.traces.wording.values import omit_some

#: An operation with a longer description labels its arrow with the first word.
_LONGEST_LABEL = 22


def add_lanes(trace: AnyTrace) -> AnyTrace:
    """Return the trace with a lane, without a role, for each instance that has shared variables.

    The lane owns these variables, and each operation is a message to it that arrives at once. The
    message is named by the first word of the description, and labelled by as much of it as fits.
    The steps that the instance takes by itself move to its lane.
    """
    if trace.execution is None:
        return trace
    shared = {v.name: v for v in trace.execution.system.variables if v.is_in_component}
    names = dict.fromkeys(variable.subject for variable in shared.values())
    lanes = {name: number for number, name in enumerate(names, len(trace.lanes))}
    if not lanes:
        return trace
    trace = replace(trace, lanes=(*trace.lanes, *(Lane(name, "") for name in lanes)))

    steps = []
    messages = list(trace.messages)
    for step in trace.recorded:
        step = replace(
            step,
            changes=_move(step.changes, shared, lanes),
            incidental=_move(step.incidental, shared, lanes),
            reads=_move(step.reads, shared, lanes),
            cited=_move(step.cited, shared, lanes),
        )
        instances = dict.fromkeys(one.instance for one in step.operations if one.instance in lanes)
        # An event belongs to the log of a node, so a step that emits one stays there.
        if step.is_server_step and instances and not step.emits:
            step = replace(step, lane=lanes[next(iter(instances))], reads=())
        for name in instances:
            step = _add_arrow(trace, step, lanes[name], messages)
        steps.append(step)
    return replace(
        trace.with_steps(steps),
        messages=tuple(messages),
        relevant=_move(trace.relevant, shared, lanes),
    )


def _add_arrow(trace: TraceData, step: Step, lane: int, messages: list[Message]) -> Step:
    """Append the message for a step's operations on a lane, and return the step that has it."""
    instance = trace.lanes[lane].name
    shown = [one for one in step.operations if one.instance == instance and not one.is_bookkeeping]
    if not shown or step.lane is None or step.lane == lane:
        return step

    number = len(messages)
    verb, label = _label_operation(shown[0])
    if len(shown) > 1:
        label = Phrase(label, ", …")

    is_notice = shown[0].description.sense is Sense.NOTICE
    sender, receiver = (lane, step.lane) if is_notice else (step.lane, lane)
    route = sender, receiver, step.number, step.number
    messages.append(Message(number, verb, verb, *route, "received", label=label))

    stated = words.sending(trace, step, sender, label, [words.who(trace, receiver)])
    own_reads = tuple(read for read in step.reads if read.owner == step.lane)
    return replace(step, sent=(*step.sent, number), stated=(*step.stated, stated), reads=own_reads)


def _move(
    changes: Iterable[Change], shared: Mapping[str, Variable], lanes: Mapping[str, int]
) -> tuple[Change, ...]:
    """Give the shared variables of components to their lanes, and drop the hidden ones."""
    moved = []
    for change in changes:
        place = change.place
        if place is None or (variable := shared.get(place.variable)) is None:
            moved.append(change)
        elif not variable.is_hidden:
            place = place._replace(name=drop_instance(place.name, variable.subject))
            moved.append(replace(change, name=Phrase(place), owner=lanes[variable.subject]))
    return tuple(moved)


def _label_operation(operation: Operation) -> tuple[str, str]:
    """Return the verb of an operation, and the longest form of its description that fits."""
    verb = operation.description.verb
    values = select(operation.text, Shown)
    for form in operation.description.forms:
        parts = [values[part] if isinstance(part, int) else part for part in form]
        if len(label := map_values(Phrase(*parts), _omit_simple_some)) <= _LONGEST_LABEL:
            return verb, Phrase(label, _mark_omitted_value(operation.description, form))
    return verb, verb


def _mark_omitted_value(description: Description, form: Template) -> str:
    """Return `→ …` or `:= …` if a form ends before its value. In `read 1`, the key looks like a value."""
    omitted = description.forms[0][len(form) :]
    if ARROW in form or BECOMES in form:
        return ""
    return next((f" {sign} …" for sign in omitted if sign in (ARROW, BECOMES)), "")


def _omit_simple_some(term: Term) -> Term:
    inner = omit_some(term)
    return term if inner.items else inner


def simplify_messages(trace: TraceData) -> tuple[Message, ...]:
    """Return the messages of a trace. Those of components lose their prefix and serial number."""
    instances = {operation.instance for step in trace.steps for operation in step.operations}
    messages = []
    for message in trace.messages:
        is_of_component = any(is_within(message.kind, instance) for instance in instances)
        messages.append(_simplify_message(message) if is_of_component else message)
    return tuple(messages)


def _simplify_message(message: Message) -> Message:
    label = find_value(message.label)
    text = find_value(message.text)
    if label is None or text is None:
        return message
    _, kind = split_qualified(message.kind)
    fields = expand(label).items  # they lack a number that is reused
    has_serial_number = len(fields) > 1 and fields[0].name == "number"
    kept = len(fields) - 1 if has_serial_number else len(fields)

    def simplify(term: Term) -> str:
        items = term.items[len(term.items) - kept :]
        return Phrase(term._replace(head=kind, items=items))

    return replace(
        message,
        kind=kind,
        text=simplify(expand(text)),
        label=simplify(expand(label)),
    )
