"""Shows the operations of components in their own words, and gives shared components a lane."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.ir.access import variables_in
from dsmc.ir.expr import Expr
from dsmc.ir.show import show
from dsmc.ir.stmt import DESCRIBE, is_failure, is_fault_type
from dsmc.ir.system import System
from dsmc.traces.record.changes import Values
from dsmc.traces.record.data import AnyTrace, Change, Lane, Message, Operation, TraceData

#: An operation with a longer description labels its arrow with the first word.
_LONGEST_LABEL = 22
_ROLLBACK, _NO_ROLLBACK = "rollback", "nothing to roll back"
#: The operations that pictures leave out, by their beginning.
_BOOKKEEPING = (_NO_ROLLBACK, "defer ")


def list_operations(
    system: System, step: TracedStep, before: Values, after: Values | None
) -> Iterator[Operation]:
    """Yield what component instances say that they did in a step."""
    for event in (event for event in step.events if event.kind == DESCRIBE):
        instance, *values = map(show, event.types, event.values)
        text = event.text.format(*values)
        if text == _ROLLBACK and after is not None:
            shared = (v.name for v in system.variables if v.is_in_component)
            text = _NO_ROLLBACK if all(before[n] == after[n] for n in shared) else text
        yield Operation(instance, text, is_failure(event.types[0]), is_fault_type(event.types[0]))


def describe_operations(operations: Iterable[Operation]) -> str:
    """Return the operations instance by instance: `db: begin, commit; jobs: publish 1`."""
    found: dict[str, list[str]] = {}
    for one in operations:
        found.setdefault(one.instance, []).append(one.text)
    return "; ".join(f"{instance}: {', '.join(texts)}" for instance, texts in found.items())


def list_failures(trace: TraceData) -> dict[int, str]:
    """Return the failures that components allow without a declared fault, by the number of the step."""
    return {
        step.number: text
        for step in trace.steps
        if (text := describe_operations(one for one in step.operations if one.is_failure))
    }


def list_component_faults(trace: TraceData) -> dict[str, list[tuple[int, str]]]:
    """Return the step and the text of each `emit fault` of a run, by instance."""
    found: dict[str, list[tuple[int, str]]] = {}
    for step in trace.steps:
        for one in (one for one in step.operations if one.is_fault):
            found.setdefault(one.instance, []).append((step.number, one.text))
    return found


def is_bookkeeping(operation: Operation) -> bool:
    """Does an operation have no effect that a reader could see?"""
    return operation.text.startswith(_BOOKKEEPING)


def hide_internals(trace: AnyTrace) -> AnyTrace:
    """Return the trace for a picture: the messages of components lose their prefix and serial number."""
    prefixes = tuple({f"{one.instance}." for step in trace.steps for one in step.operations})
    messages, labels = list(trace.messages), {}
    for m in (m for m in trace.messages if m.kind.startswith(prefixes)):
        kind = m.kind.rpartition(".")[2]
        label, text = (kind + form.removeprefix(m.kind) for form in (m.label, m.text))
        if serial := re.match(r"\w+\(number: (\d+, )", label):
            label = label.replace(f"number: {serial[1]}", "", 1)
            text = text.replace(serial[1], "", 1)
        messages[m.number], labels[m.label] = replace(m, kind=kind, text=text, label=label), label

    def rename(text: str) -> str:
        for old, new in labels.items():
            text = text.replace(old, new)
        return text

    steps = (
        replace(step, title=rename(step.title), stated=tuple(map(rename, step.stated)))
        for step in trace.steps
    )
    causes = tuple(map(rename, trace.causes))
    return replace(trace, steps=tuple(steps), messages=tuple(messages), causes=causes)


def is_internal(system: System, conditions: Iterable[Expr], place: Span) -> bool:
    """Is one of the conditions a component's own test of its hidden variables?

    Explanations omit those. They are in another file than the step, or were moved to its `place`.
    """
    read = variables_in(c for c in conditions if c.span == place or c.span.source != place.source)
    return any(variable.is_hidden and variable.name in read for variable in system.variables)


def add_lanes(trace: AnyTrace) -> AnyTrace:
    """Return the trace with a lane, without a role, for each instance that has shared variables.

    The lane owns these variables, and each operation is a message to it that arrives at once. The
    message is named by the first word of the description, and labelled by as much of it as fits.
    """
    if trace.execution is None:
        return trace
    shared = {v.name: v for v in trace.execution.system.variables if v.is_in_component}
    names = dict.fromkeys(variable.subject for variable in shared.values())
    lanes = {name: number for number, name in enumerate(names, len(trace.lanes))}

    def move(changes: Iterable[Change]) -> Iterator[Change]:
        for one in changes:
            variable = shared.get(one.name.partition("[")[0]) if one.owner is None else None
            if variable is None:
                yield one
            elif not variable.is_hidden:
                name = one.name.removeprefix(f"{variable.subject}.")
                yield replace(one, name=name, owner=lanes[variable.subject])

    steps, messages = [], list(trace.messages)
    for step in trace.steps:
        lists = ("changes", "incidental", "reads", "cited")
        made = replace(step, **{field: tuple(move(getattr(step, field))) for field in lists})
        shown = (one for one in reversed(step.operations) if not is_bookkeeping(one))
        firsts = {one.instance: one.text for one in shown}
        for name in dict.fromkeys(one.instance for one in step.operations):
            if name in lanes and name in firsts and step.lane is not None:
                new, when, verb = len(messages), step.number, re.split(r"\W", firsts[name])[0]
                text = re.sub(r"some\((\w+)\)", r"\1", firsts[name])
                forms = (
                    text,
                    re.sub(r"^(\w+ \S+) [\w ]+ →", r"\1 →", text),
                    re.split(" →| :=", text)[0],
                )
                label = next((one for one in forms if len(one) <= _LONGEST_LABEL), verb)
                ends = step.lane, lanes[name], when, when
                messages.append(Message(new, verb, verb, *ends, "received", label=label))
                stated = (*made.stated, f"sends {label} to {name}")
                made = replace(made, sent=(*made.sent, new), stated=stated, reads=())
        steps.append(made)
    return replace(
        trace,
        lanes=(*trace.lanes, *(Lane(name, "") for name in lanes)),
        steps=tuple(steps),
        messages=tuple(messages),
        relevant=tuple(move(trace.relevant)),
    )
