"""A trace as the data of the viewer. Each step lists only the state entries that it changes."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise
from pathlib import PurePath
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.ir import types as t
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.show import show
from dsmc.ir.system import Purpose, System, Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.formats import Detail
from dsmc.traces.page.differences import Element, find_difference, join_elements
from dsmc.traces.page.document import Data
from dsmc.traces.page.names import name_shared_budget, name_variable
from dsmc.traces.page.queues import holds_copies, holds_items, list_contents
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.record.threads import count_threads, name_thread
from dsmc.traces.render.diagram import draw_body, frame_body
from dsmc.traces.render.frame import TOP
from dsmc.traces.render.layout import Layout
from dsmc.traces.render.shapes import Drawing
from dsmc.traces.render.svg import serialise
from dsmc.traces.scenarios.export import name_scenario
from dsmc.traces.story.build import build_full_story, build_story
from dsmc.traces.story.decisions import add_arithmetic_lines
from dsmc.traces.story.model import Story
from dsmc.traces.story.thread_lanes import add_index_lanes
from dsmc.traces.wording import words
from dsmc.traces.wording.titles import where

#: A shared map with at most this many keys gets its own card, with a row for each key.
_EXPANDED_KEYS = 16

#: The value in a row of the state panel. Only a thread or a quorum has more than one element.
_Content: TypeAlias = list[Element]


def view_trace(trace: TraceData, *, with_story: bool = True) -> Data:
    """Return the view of a trace: a full diagram and, `with_story`, a normal and a brief one."""
    trace = add_index_lanes(trace)
    full = build_full_story(trace)
    short = build_story(trace) if with_story else None
    assert trace.execution is not None
    system = trace.execution.system
    variables = _name_variables(system)
    queues = _select_queues(system, trace.states)
    declared = (v.span for v in variables if v.span.source.name and not v.is_in_component)
    spans = [next(declared, NOWHERE), *map(where, trace.execution.steps)]
    steps = [
        {**view_step(trace, step), "source": locate(span), "values": {}, "differences": {}}
        for step, span in zip(trace.steps, spans, strict=True)
    ]

    threads = list(_list_threads(trace, system))
    previous: list[_Content] = []
    for view, state, step in zip(steps, trace.states, trace.steps, strict=False):
        entries = [*_list_abstract(trace, step), *_list_entries(variables, state)]
        entries += _list_queues(queues, state)
        entries += [(entry, values[step.number]) for entry, values in threads]
        current = [content for _, content in entries]
        view.update(_view_changes(previous, current))
        previous = current

    operations = [{name: getattr(bar, name) for name in bar._fields} for bar in trace.operations]
    sources = {span.source.name: span.source.text for span in spans if span.source.name}
    diagrams = {"diagram": _view_diagram(trace, full), "story": None, "brief": None}
    if short:
        diagrams["story"] = _view_diagram(trace, short)
        diagrams["brief"] = _view_diagram(trace, build_story(trace, Detail.BRIEF))
    return {
        "name": trace.name,
        **_view_header(trace, short or full),
        "good": trace.is_good,
        **diagrams,
        "loop": trace.loop,
        "lanes": [lane.name for lane in trace.lanes],
        "entries": [entry for entry, _ in entries],
        "steps": steps,
        "messages": list(map(_view_message, trace.messages)),
        "operations": operations,
        "sources": sources,
    }


def show_rows(system: System, state: Values) -> dict[str, str]:
    """Return the rows of the state panel for the variables of a state, each named with its card."""
    nodes = [show(role, node) for role in system.roles for node in range(role.size)]
    queues = list(filter(holds_items, system.variables))
    entries = [*_list_entries(_name_variables(system), state), *_list_queues(queues, state)]
    rows = {}
    for entry, content in entries:
        card = entry["group"] if entry["lane"] is None else nodes[entry["lane"]]
        rows[f"{card} {entry['name']}"] = join_elements(content)
    return rows


def _name_variables(system: System) -> dict[Variable, str]:
    """Return the variables that have rows of their own, with their names there.

    Two handlers may collect one kind of message, so a name that a role already has gets a number.
    """
    variables = {}
    uses = Counter[object]()
    for variable in system.variables:
        if not variable.shown_at and (name := name_variable(variable)):
            if variable.owner:
                uses[variable.owner, name] += 1
                if (count := uses[variable.owner, name]) > 1:
                    name = f"{name} ({count})"
            variables[variable] = name_shared_budget(system, variable) or name
    return variables


def _select_queues(system: System, states: Sequence[Values]) -> list[Variable]:
    """Return the variables whose items get rows. Those that most runs never use get one only if needed."""
    queues = []
    for variable in filter(holds_items, system.variables):
        is_used = any(state[variable.name] for state in states)
        if is_used or not holds_copies(variable):
            queues.append(variable)
    return queues


def _view_changes(previous: Sequence[_Content], current: Sequence[_Content]) -> Data:
    """Return the text of each row that changes, and how it differs. The start has no `previous` rows."""
    values = {}
    differences = {}
    for row, content in enumerate(current):
        if not previous:
            values[row] = join_elements(content)
        elif content != previous[row]:
            values[row] = join_elements(content)
            segments = find_difference(previous[row], content)
            differences[row] = [segment._asdict() for segment in segments]
    return {"values": values, "differences": differences}


def _view_header(trace: TraceData, story: Story) -> Data:
    """Return the title and what it leaves unsaid. `details` are the reasons that it summarises."""
    title = words.title(trace)
    details = trace.reasons if trace.witness else ()
    quoted = len(words.summarise(trace.doc)) if trace.witness else 0
    reasons = [trace.witness.context if trace.witness else "", *story.reasons]
    reasons = [reason for reason in reasons if reason and reason not in details]
    return {
        "headline": trace.headline,
        "outcome": words.outcome(trace),
        "anomaly": title if words.has_own_title(trace) else "",
        "doc": " ".join(trace.doc.split())[quoted:],
        "reasons": reasons,
        "details": [detail for detail in details if detail not in title],
    }


def _view_diagram(trace: TraceData, story: Story) -> Data:
    """Return a diagram. A step that is not drawn has no height, and lies where the next begins."""
    layout = Layout(story)
    tops = {middle: middle - 11 for middle in layout.ys.values()}
    tops |= {band.y: band.top for band in layout.rows.values()}  # for the first line of a row
    drawn = {step.number: tops[layout.ys[step.number]] for row in story.rows for step in row.steps}
    bottoms = dict(pairwise([*sorted(set(drawn.values())), layout.epilogue.top]))
    rows = []
    top = layout.epilogue.top
    for number in reversed(range(len(story.steps))):
        top = drawn.get(number, top)
        rows.append((top, bottoms[top] if number in drawn else top))
    nodes = sorted(story.lanes[lane].node for lane in story.order)
    body = draw_body(layout)
    empty_frame = frame_body(trace, story, replace(body, groups=()))
    return view_drawing(body, empty_frame, rows[::-1], layout.right) | {"nodes": nodes}


def view_drawing(
    body: Drawing, empty_frame: Drawing, rows: Sequence[tuple[float, float]], right: float
) -> Data:
    """Return a diagram with the top and bottom of each step, and where its lanes end.

    The page shows the heading and the reasons as text. It puts the body into their frame only to save it.
    """
    return {
        "markup": serialise(body),
        "frame": serialise(empty_frame),
        "offset": empty_frame.body_top,
        "rows": rows,
        "head": TOP - 2,
        "right": right,
    }


def view_scenario(trace: TraceData, text: str) -> Data:
    """Return an exported scenario, with the path at which its import finds the spec."""
    assert trace.execution is not None
    name = name_scenario(trace)
    path = PurePath(trace.execution.system.file).with_name(f"{name}.dsm")
    return {"scenario": text, "scenario_name": name, "scenario_path": os.path.normpath(path)}


def view_step(trace: TraceData, step: Step) -> Data:
    """Return a step with all its effects."""
    effects = [
        *([f"error: {step.error}"] if step.error else []),
        *add_arithmetic_lines(step, ()),
        *step.said,
        *words.marks(trace, step),
        *(words.brief(trace, change, step.lane) for change in step.changes),
        *(words.describe_repeated_write(trace, write, step.lane) for write in step.repeated_writes),
        *words.sends(trace, step),
        *words.drops(trace, step),
        *step.absences,
        *words.describe_abstract(step)[:1],
    ]
    return {
        "lane": step.lane,
        "title": step.title,
        "fault": bool(step.fault or step.error),
        "effects": [effect for effect in effects if effect not in step.stated],
        "crashed": step.crashed,
        "byzantine": step.crashed if step.fault == BYZANTINE else (),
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
    file = span.source.name
    return {"file": file, "name": PurePath(file).name, "first": span.line, "last": last}


def _list_abstract(trace: TraceData, step: Step) -> Iterator[tuple[Data, _Content]]:
    """Yield the rows of a refinement's abstract state. A step that it rejects has no hidden values."""
    if (first := trace.steps[0].abstract) is not None:
        values = dict(step.abstract.state if step.abstract else ())
        for name, _ in first.state:
            storage = "ghost" if name in first.hidden else "var"
            entry: Data = {"lane": None, "group": f"Abstract: {first.spec}", "storage": storage}
            yield entry | {"name": name}, [Element(values.get(name, "?"))]


def _list_threads(trace: TraceData, system: System) -> Iterator[tuple[Data, list[_Content]]]:
    """Yield a row, with its content in each state, for every thread that takes a step."""
    for counter in Purpose.COUNTER.select(system.variables).values():
        assert counter.owner is not None
        for node in range(counter.owner.size):
            lane = counter.owner.first + node
            threads = {step.thread for step in trace.steps if step.lane == lane and step.thread}
            own = {thread.number: thread for thread in threads if thread.process == counter.subject}
            for number, thread in sorted(own.items()):
                name = name_thread(thread, threads) if len(threads) > 1 else thread.title
                contents = [_show_thread(system, counter, node, number, s) for s in trace.states]
                entry = {"lane": lane, "storage": counter.storage.value, "is_thread": True}
                yield entry | {"name": name}, contents


def _show_thread(
    system: System, counter: Variable, node: int, thread: int, state: Values
) -> _Content:
    """Return the position of a thread and its live locals, as in `line 11, n = 0`."""

    def read(variable: Variable) -> tuple[Type, Value]:
        of = variable.type
        value = state[variable.name]
        for key in (node, thread) if count_threads(counter) > 1 else (node,):
            assert isinstance(of, t.Map)
            of, value = of.value, value[key]
        return of, value

    _, point = read(counter)
    parts = [Element(counter.point_titles[point])]
    for v in system.variables:
        if point in v.shown_at and (v.owner, v.subject) == (counter.owner, counter.subject):
            first, *others = _show_own(v, *read(v))
            parts += [Element(first.value, label=f"{name_variable(v)} = "), *others]
    return parts


def _list_entries(variables: dict[Variable, str], state: Values) -> Iterator[tuple[Data, _Content]]:
    """Yield the rows of the state panel with their values, in the same order for every state."""
    for variable, name in variables.items():
        of = variable.type
        value = state[variable.name]
        entry: Data = {"lane": None, "group": "Shared", "storage": variable.storage.value}
        if variable.owner is not None:
            assert isinstance(of, t.Map)
            for lane, own in enumerate(value, variable.owner.first):
                yield entry | {"lane": lane, "name": name}, _show_own(variable, of.value, own)
        elif variable.is_in_component:
            yield entry | {"group": variable.subject, "name": name}, [Element(shown(of, value))]
        elif variable.purpose is Purpose.BUDGET:
            yield entry | {"group": "Faults left", "name": name}, [Element(shown(of, value))]
        elif isinstance(of, t.Map) and len(value) <= _EXPANDED_KEYS:
            for key, item in zip(t.values(of.key), value, strict=True):
                row = {"group": f"{name}[…]", "name": show(of.key, key)}
                yield entry | row, [Element(shown(of.value, item))]
        else:
            yield entry | {"name": name}, [Element(shown(of, value))]


def _list_queues(queues: Sequence[Variable], state: Values) -> Iterator[tuple[Data, _Content]]:
    """Yield the rows with the contents of queues and topics."""
    for queue in queues:
        entry: Data = {"lane": None, "group": queue.subject, "storage": queue.storage.value}
        for name, items in list_contents(queue, state[queue.name]):
            yield entry | {"name": name}, items


def _show_own(variable: Variable, of: Type, value: Value) -> _Content:
    """Return one node's value of a variable of its role."""
    if variable.purpose in (Purpose.QUORUM, Purpose.RECEIVED):
        return [Element(text) for text in _list_collected(of, value)] or [Element("nothing")]
    return [Element(shown(of, value))]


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
