"""Gives each shared component a lane, and shows its operations as messages to it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import ARROW, BECOMES, Sense, Template
from dsmc.ir.names import drop_instance, is_within, split_qualified
from dsmc.ir.system import Variable
from dsmc.traces.record.components import find_outcome
from dsmc.traces.record.data import AnyTrace, Change, Lane, Message, Operation, Step, TraceData
from dsmc.traces.record.phrases import Phrase, find_value
from dsmc.traces.record.terms import Term, expand
from dsmc.traces.wording import words
from dsmc.traces.wording.values import abbreviate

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
    stays_at_node = all(operation.sense is Sense.BUFFER for operation in shown)
    if stays_at_node or step.lane is None or step.lane == lane:
        return step

    number = len(messages)
    verb = shown[0].description.verb
    label = label_operations(shown, _LONGEST_LABEL)

    is_notice = shown[0].sense is Sense.NOTICE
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


def label_operations(operations: Sequence[Operation], longest: int) -> str:
    """Return the label of the arrow for some operations: the longest form of the first one that fits."""
    first, *others = operations
    forms = (abbreviate(_write_form(first, form)) for form in first.description.forms)
    label = next((form for form in forms if len(form) <= longest), first.description.verb)
    return Phrase(label, ", …") if others else label


def write_plainly(operation: Operation) -> str:
    """Return the text of an operation. A write has no Boolean result, but says if it has no effect."""
    if find_outcome(operation) is None:
        return operation.text
    return _write_form(operation, operation.description.forms[0])


def _write_form(operation: Operation, form: Template) -> str:
    """Return a form with its values, and with `…` for those that it omits.

    Without that mark, the key in `read 1` would look like a value.
    """
    whole = operation.description.forms[0]
    has_effect = find_outcome(operation)
    if has_effect is not None:
        whole = _drop_result(whole)
        form = _drop_result(form)

    omission = ""
    if form != whole and not {ARROW, BECOMES, "…"}.intersection(form):
        signs = [sign for sign in whole[len(form) :] if sign in (ARROW, BECOMES)]
        omission = f" {signs[0]} …" if signs else " …"
    values = operation.values
    parts = [values[part] if isinstance(part, int) else part for part in form]
    return Phrase(*parts, omission, ": no effect" if has_effect is False else "")


def _drop_result(form: Template) -> Template:
    """Return a form without its arrow, the space before that, and what follows."""
    return form[: form.index(ARROW) - 1] if ARROW in form else form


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
