"""A trace as the data of the viewer. Each step lists only the state entries that it changes."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import types as t
from dsmc.ir.show import show
from dsmc.ir.system import Purpose, System, Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.page.document import Data
from dsmc.traces.page.names import name_variable
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.render.diagram import draw_body
from dsmc.traces.render.frame import TOP
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.shapes import Drawing
from dsmc.traces.render.svg import serialise
from dsmc.traces.story.build import build_full_story
from dsmc.traces.story.decisions import add_arithmetic_lines
from dsmc.traces.wording import words
from dsmc.traces.wording.titles import where

#: A shared map with at most this many keys gets its own card, with a row for each key.
_EXPANDED_KEYS = 16


def view_trace(trace: TraceData) -> Data:
    """Return the view of a replayed trace."""
    assert trace.execution is not None
    system = trace.execution.system
    variables = {v: name for v in system.variables if (name := name_variable(v))}
    spans = [_find_start(system), *map(where, trace.execution.steps)]
    steps = [
        {**view_step(trace, step), "source": locate(span), "values": {}}
        for step, span in zip(trace.steps, spans, strict=True)
    ]
    previous: list[str] = []
    for step, state, told in zip(steps, trace.states, trace.steps, strict=False):
        entries = (*_list_abstract(trace, told), *_list_entries(variables, state))
        texts = [text for _, text in entries]
        step["values"] = {n: text for n, text in enumerate(texts) if previous[n : n + 1] != [text]}
        previous = texts
    first = (*_list_abstract(trace, trace.steps[0]), *_list_entries(variables, trace.states[0]))
    return {
        "name": trace.name,
        "headline": trace.headline,
        "anomaly": words.title(trace) if trace.diagnosis or trace.witness else "",
        "doc": trace.doc,
        "good": trace.is_good,
        "diagram": _view_diagram(trace),
        "reasons": words.why(replace(trace, witness=None)),  # the viewer omits its context
        "loop": trace.loop,
        "lanes": [lane.name for lane in trace.lanes],
        "entries": [entry for entry, _ in first],
        "steps": steps,
        "messages": [_view_message(message) for message in trace.messages],
        "operations": [{f: getattr(o, f) for f in o._fields} for o in trace.operations],
        "sources": {span.source.name: span.source.text for span in spans if span.source.name},
    }


def _view_diagram(trace: TraceData) -> Data:
    """A merged tick has no height, and lies where the next row begins."""
    layout = Layout(build_full_story(trace))
    rows, top = [], layout.epilogue.top
    for step in reversed(trace.steps):
        row = layout.rows.get(step.number)
        rows.append((row.top, row.bottom) if row else (top, top))
        top = rows[-1][0]
    captions = {"left": layout.right, "height": layout.bottom}
    return view_drawing(draw_body(layout), rows[::-1]) | {"captions": captions}


def view_drawing(drawing: Drawing, rows: Sequence[tuple[float, float]]) -> Data:
    """Return a diagram with the top and bottom of each step, and the height of its lane names."""
    return {"markup": serialise(drawing), "rows": rows, "head": TOP - 2}


def view_step(trace: TraceData, step: Step) -> Data:
    """Return a step with all its effects."""
    effects = [
        *([f"error: {step.error}"] if step.error else []),
        *add_arithmetic_lines(step, ()),
        *step.said,
        *words.marks(trace, step),
        *(words.brief(trace, change, step.lane) for change in step.changes),
        *words.sends(trace, step),
        *words.drops(trace, step),
        *words.describe_abstract(step)[:1],
    ]
    return {
        "lane": step.lane,
        "title": step.title,
        "fault": bool(step.fault or step.error),
        "effects": [effect for effect in effects if effect not in step.stated],
        "crashed": step.crashed,
        "restarted": step.restarted,
        "partition": step.cut and step.cut.text,
    }


def _view_message(message: Message) -> Data:
    """The arrow of a forged message starts at the node that really sent it."""
    kept = ("number", "kind", "receiver", "sent", "ended", "fate", "copy_of")
    fields = {name: getattr(message, name) for name in kept}
    return fields | {"text": message.label, "sender": message.source}


def locate(span: Span) -> Data | None:
    """Return the file and the lines of a span, or None for generated code."""
    if not span.source.name:
        return None
    last, _ = span.source.position(max(span.start, span.end - 1))
    return {"file": span.source.name, "first": span.line, "last": last}


def _find_start(system: System) -> Span:
    """The initial state is shown with the first variable declaration."""
    spans = (variable.span for variable in system.variables)
    return next((span for span in spans if span.source.name), NOWHERE)


def _list_abstract(trace: TraceData, step: Step) -> Iterator[tuple[Data, str]]:
    """Yield the rows of a refinement's abstract state. A step that it rejects has no hidden values."""
    if (first := trace.steps[0].abstract) is not None:
        values = dict(step.abstract.state if step.abstract else ())
        for name, _ in first.state:
            storage = "ghost" if name in first.hidden else "var"
            entry: Data = {"lane": None, "group": f"Abstract: {first.spec}", "storage": storage}
            yield entry | {"name": name}, values.get(name, "?")


def _list_entries(variables: dict[Variable, str], state: Values) -> Iterator[tuple[Data, str]]:
    """Yield the rows of the state panel with their values, in the same order for every state."""
    for variable, name in variables.items():
        of, value = variable.type, state[variable.name]
        entry: Data = {"lane": None, "group": "Shared", "storage": variable.storage.value}
        if variable.owner is not None:
            assert isinstance(of, t.Map)
            for lane, own in enumerate(value, variable.owner.first):
                yield entry | {"lane": lane, "name": name}, _show_own(variable, of.value, own)
        elif variable.purpose is Purpose.BUDGET:
            yield entry | {"group": "Faults left", "name": name}, show(of, value)
        elif isinstance(of, t.Map) and len(value) <= _EXPANDED_KEYS:
            for key, item in zip(t.values(of.key), value, strict=True):
                row = {"group": f"{name}[…]", "name": show(of.key, key)}
                yield entry | row, shown(of.value, item)
        else:
            yield entry | {"name": name}, shown(of, value)


def _show_own(variable: Variable, of: Type, value: Value) -> str:
    """Return one node's value of a variable of its role."""
    if variable.purpose in (Purpose.QUORUM, Purpose.RECEIVED):
        return ", ".join(_list_collected(of, value)) or "nothing"
    if variable.purpose is Purpose.COUNTER:
        points = t.Enum("point", variable.point_titles)
        return show(t.Map(of.key, points) if isinstance(of, t.Map) else points, value)
    return shown(of, value)


def _list_collected(of: Type, value: Value) -> Iterator[str]:
    """Yield a quorum's messages by sender. Outer maps group them by thread or by equal fields."""
    assert isinstance(of, t.Map)
    for key, item in zip(t.values(of.key), value, strict=True):
        name = show(of.key, key)
        if not isinstance(of.value, t.Option):
            if inner := list(_list_collected(of.value, item)):
                yield f"for {name}: {{{', '.join(inner)}}}"
        elif item != t.default(of.value):
            content = show(of.value.of, item[1])
            yield name if content == name else f"{content} from {name}"
