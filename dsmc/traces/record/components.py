"""The operations of components, in their own words."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import TracedStep
from dsmc.base.aliases import forward
from dsmc.base.source import Span
from dsmc.ir.access import variables_in
from dsmc.ir.expr import Expr
from dsmc.ir.stmt import DESCRIBE, is_failure, is_fault_type
from dsmc.ir.system import System
from dsmc.traces.record.changes import Values
from dsmc.traces.record.data import Operation, TraceData
from dsmc.traces.record.phrases import Instance, Phrase, fill, join, list_parts
from dsmc.traces.record.terms import Shown

__getattr__ = forward(
    __name__, "dsmc.traces.wording.components", "add_lanes", hide_internals="dsmc.released.traces"
)

_ROLLBACK, _NO_ROLLBACK = "rollback", "nothing to roll back"


def list_operations(
    system: System, step: TracedStep, before: Values, after: Values | None
) -> Iterator[Operation]:
    """Yield what component instances say that they did in a step."""
    for event in (event for event in step.events if event.kind == DESCRIBE):
        instance, *values = map(Shown, event.types, event.values)
        text: str = fill(event.text, *values)
        if text == _ROLLBACK and after is not None:
            shared = (v.name for v in system.variables if v.is_in_component)
            text = _NO_ROLLBACK if all(before[n] == after[n] for n in shared) else text
        yield Operation(
            str(instance), text, is_failure(event.types[0]), is_fault_type(event.types[0])
        )


def describe_operations(operations: Iterable[Operation]) -> str:
    """Return the operations instance by instance: `db: begin, commit; jobs: publish 1`."""
    found: dict[str, list[str]] = {}
    for one in operations:
        found.setdefault(one.instance, []).append(one.text)
    return join("; ", [Phrase(Instance(name), join(", ", texts)) for name, texts in found.items()])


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
    return operation.text == _NO_ROLLBACK or is_deferral(operation)


def is_deferral(operation: Operation) -> bool:
    """Does an operation put off some code until its transaction commits?"""
    return split_description(operation)[:1] == ["defer"]


def split_description(operation: Operation) -> list[str]:
    """Return the words of the text that a component emits. A value is never split."""
    words = [Phrase()]
    for part in list_parts(operation.text):
        first, *rest = part.split(" ") if isinstance(part, str) else [part]
        words[-1] = Phrase(words[-1], first)
        words += map(Phrase, rest)
    return [word for word in words if word]


def is_internal(system: System, conditions: Iterable[Expr], place: Span) -> bool:
    """Is one of the conditions a component's own test of its hidden variables?

    Explanations omit those. They are in another file than the step, or were moved to its `place`.
    """
    read = variables_in(c for c in conditions if c.span == place or c.span.source != place.source)
    return any(variable.is_hidden and variable.name in read for variable in system.variables)
