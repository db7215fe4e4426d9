"""The parts of traces that earlier releases offered, and that pictures no longer use."""

from __future__ import annotations

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.ir.stmt import Assign
from dsmc.traces.record.data import AnyTrace
from dsmc.traces.record.findings import Alternative
from dsmc.traces.story.texts import DiagramTexts


def hide_internals(trace: AnyTrace) -> AnyTrace:
    """Return a trace in which the messages of components have no prefix and serial number."""
    texts = DiagramTexts(trace, ())
    steps = []
    for step in trace.steps:
        stated = tuple(map(texts.relabel, step.stated))
        steps.append(replace(step, title=texts.relabel(step.title), stated=stated))
    causes = tuple(map(texts.relabel, trace.causes))
    return replace(trace, steps=tuple(steps), messages=texts.messages, causes=causes)


class StaleWrite(Frozen):
    """A finding in pickled traces of earlier releases: an assignment that is first read much later."""

    step: int
    assignment: Assign
    reader: int
    alternative: Alternative


class Outdated(Frozen):
    """A finding in pickled traces of earlier releases: a step that acts on a message which is out of date."""

    step: int
    code: Span
    since: int
    request: int | None
    ticks: int
    receipts: tuple[int, ...]
    leading: tuple[int, ...]
    alternative: Alternative
    is_abandoned: bool = False
