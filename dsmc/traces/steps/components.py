"""Shows the operations of components in their own words, and gives shared components a lane."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import Event
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.ir.access import variables_in
from dsmc.ir.expr import Expr
from dsmc.ir.show import show
from dsmc.ir.stmt import DESCRIBE, is_failure
from dsmc.ir.system import System
from dsmc.traces.model import Change, Lane, Message, Trace


def list_operations(events: Iterable[Event]) -> dict[str, str]:
    """Return what each component instance says that it did in a step."""
    found: dict[str, list[str]] = {}
    for event in (event for event in events if event.kind == DESCRIBE):
        instance, *values = map(show, event.types, event.values)
        found.setdefault(instance, []).append(event.text.format(*values))
    return {instance: ", ".join(texts) for instance, texts in found.items()}


def list_failures(trace: Trace) -> dict[int, str]:
    """Return the failures that components allow without a declared fault, by the number of the step."""
    found = {}
    for number, step in enumerate(trace.execution.steps if trace.execution else (), 1):
        failures = (e for e in step.events if e.kind == DESCRIBE and is_failure(e.types[0]))
        if texts := [f"{name}: {text}" for name, text in list_operations(failures).items()]:
            found[number] = "; ".join(texts)
    return found


def is_internal(system: System, conditions: Iterable[Expr], place: Span) -> bool:
    """Is one of the conditions a component's own test of its hidden variables?

    Explanations omit those. They are in another file than the step, or were moved to its `place`.
    """
    read = variables_in(c for c in conditions if c.span == place or c.span.source != place.source)
    return any(variable.is_hidden and variable.name in read for variable in system.variables)


def add_lanes(trace: Trace) -> Trace:
    """Return the trace with a lane, without a role, for each instance that has shared variables.

    The lane owns these variables, and each operation is a message to it that arrives at once. The
    message is named by the first word of the description.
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
    events = [(), *(step.events for step in trace.execution.steps)]
    for step, done in zip(trace.steps, map(list_operations, events), strict=True):
        lists = ("changes", "incidental", "reads", "cited")
        made = replace(step, **{field: tuple(move(getattr(step, field))) for field in lists})
        for name, text in done.items():
            if name in lanes and step.lane is not None:
                new, when, verb = len(messages), step.number, re.split(r"\W", text)[0]
                ends = step.lane, lanes[name], when, when
                messages.append(Message(new, verb, verb, *ends, "received", label=verb))
                stated = (*made.stated, f"sends {verb} to {name}")
                made = replace(made, sent=(*made.sent, new), stated=stated, reads=(), silent=False)
        steps.append(made)
    return replace(
        trace,
        lanes=(*trace.lanes, *(Lane(name, "") for name in lanes)),
        steps=tuple(steps),
        messages=tuple(messages),
        relevant=tuple(move(trace.relevant)),
    )
