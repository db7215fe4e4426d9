"""A trace as the data of the viewer. Each step lists only the state entries that it changes."""

from __future__ import annotations

import enum
import os
from collections import Counter
from collections.abc import Iterator, Sequence
from difflib import SequenceMatcher
from itertools import groupby, pairwise, zip_longest
from pathlib import PurePath
from typing import NamedTuple, TypeAlias

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.prelude.components import COMPONENTS, QUEUE
from dsmc.ir import names
from dsmc.ir import types as t
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.show import show
from dsmc.ir.stmt import assigned
from dsmc.ir.system import Kind, Purpose, Storage, System, Variable
from dsmc.ir.types import Type, Value
from dsmc.traces.formats import Detail
from dsmc.traces.page.document import Data
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.record.phrases import find_value
from dsmc.traces.record.terms import Form, Term, expand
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

# ---------------------------------------------------------------- differences
# Finds the parts of a value that a step changes, so that the state panel can mark only those.
#
# Example: from `[a: {1}, b: {}]` to `[a: {1, 2}, b: {}]`, `2` is added and all else is kept.
#
# The result is a list of segments of text. Without the removed ones, they spell the new value.

_SEPARATOR = ", "


class Element(NamedTuple):
    """A member of a comma-separated list. Its `label` stands before it, as `n = ` or `key: ` does."""

    #: A term, or a `Phrase` of one value. Any other text can only change as a whole.
    value: Term | str
    label: str = ""

    def __str__(self) -> str:
        return f"{self.label}{self.value}"


class Edit(enum.StrEnum):
    """What a step does to a segment."""

    KEPT = "kept"
    REMOVED = "removed"
    ADDED = "added"


class Segment(NamedTuple):
    """A piece of the old or the new text."""

    edit: Edit
    text: str


def join_elements(elements: Sequence[Element]) -> str:
    """Return the text of a list."""
    return _SEPARATOR.join(map(str, elements))


def find_difference(old: Sequence[Element], new: Sequence[Element]) -> list[Segment]:
    """Return the new text, with what it has lost and gained, in as few segments as possible."""
    segments = [segment for segment in _compare_lists(old, new) if segment.text]
    joined = []
    for edit, neighbours in groupby(segments, key=lambda segment: segment.edit):
        joined.append(Segment(edit, "".join(segment.text for segment in neighbours)))
    return joined


def _compare_lists(
    old: Sequence[Element], new: Sequence[Element], *, is_set: bool = False
) -> Iterator[Segment]:
    """Yield the segments of a list. A removed element takes its separator with it."""
    if not new:
        yield Segment(Edit.REMOVED, join_elements(old))
        return

    is_at_start = True
    for before, after in _pair_elements(old, new, is_set=is_set):
        if after is None:
            text = f"{before}{_SEPARATOR}" if is_at_start else f"{_SEPARATOR}{before}"
            yield Segment(Edit.REMOVED, text)
            continue
        if not is_at_start:
            yield Segment(Edit.KEPT, _SEPARATOR)
        is_at_start = False
        if before is None:
            yield Segment(Edit.ADDED, str(after))
        else:
            yield from _compare_elements(before, after)


def _pair_elements(
    old: Sequence[Element], new: Sequence[Element], *, is_set: bool
) -> Iterator[tuple[Element | None, Element | None]]:
    """Yield the elements that correspond to each other. One that is added or removed is paired with None."""
    has_same_labels = [element.label for element in old] == [element.label for element in new]
    if has_same_labels and not is_set:
        yield from zip(old, new, strict=True)
        return

    old_keys = [element.label or str(element) for element in old]
    new_keys = [element.label or str(element) for element in new]
    blocks = SequenceMatcher(a=old_keys, b=new_keys).get_opcodes()
    for _, old_start, old_end, new_start, new_end in blocks:
        yield from zip_longest(old[old_start:old_end], new[new_start:new_end])


def _compare_elements(before: Element, after: Element) -> Iterator[Segment]:
    if before.label != after.label:
        yield Segment(Edit.REMOVED, str(before))
        yield Segment(Edit.ADDED, str(after))
        return

    yield Segment(Edit.KEPT, after.label)
    old = _find_term(before)
    new = _find_term(after)
    if str(old) == str(new):
        yield Segment(Edit.KEPT, str(new))
    elif (old.form, old.head) == (new.form, new.head):
        opening, closing = new.brackets
        yield Segment(Edit.KEPT, new.head + opening)
        is_set = new.form is Form.SET
        yield from _compare_lists(_list_elements(old), _list_elements(new), is_set=is_set)
        yield Segment(Edit.KEPT, closing)
    else:
        yield Segment(Edit.REMOVED, str(old))
        yield Segment(Edit.ADDED, str(new))


def _find_term(element: Element) -> Term:
    value = find_value(element.value)
    return Term(Form.ATOM, str(element.value)) if value is None else expand(value)


def _list_elements(term: Term) -> list[Element]:
    return [Element(item.term, item.prefix) for item in term.items]


# ---------------------------------------------------------------- the steps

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


# ---------------------------------------------------------------- names
# What the state panel calls a variable. State that lowering adds is described, or left out.

#: What follows the subject of a generated variable.
_SUFFIXES = {Purpose.BUDGET: "", Purpose.QUORUM: "collected"}
#: What a thread stores apart from its locals.
_STORED = {
    Purpose.LOOP: "loop values left",
    Purpose.TIMER: "ticks left to wait",
    Purpose.RECEIVED: "messages collected",
}
#: Descriptions of a node's flags; None if the panel shows the flag otherwise.
_FLAGS = {
    "starting": "yet to start",
    "lies": "is Byzantine",
    "forges": "may forge",
    "gone": "is down for good",
    "up": None,
}


def name_variable(variable: Variable) -> str | None:
    """Return the name without its role, process or instance; None if it tells a reader nothing."""
    name = names.written(variable.short_name)
    purpose = variable.purpose
    if variable.shown_at or (variable.is_in_component and not variable.is_hidden):
        return _STORED.get(purpose) or names.drop_instance(name, names.written(variable.subject))
    if variable.is_hidden or variable.storage is Storage.LOCAL or purpose is Purpose.COUNTER:
        return None
    if variable.storage not in (Storage.CONTROL, Storage.INTERNAL):
        return name
    if purpose in _SUFFIXES:
        return f"{names.written(variable.subject)} {_SUFFIXES[purpose]}".strip()
    if variable.name == names.DETECTOR_STABLE:
        return "failure detector has stabilised"
    if purpose is Purpose.STATUS:
        return _FLAGS.get(variable.subject, name)
    if purpose is Purpose.AUXILIARY and variable.storage is Storage.CONTROL:
        return None  # such as the open transaction of each thread
    is_shown = variable.owner or purpose is Purpose.SIGNATURES
    is_bookkeeping = not is_shown or purpose in (Purpose.SCRATCH, Purpose.LOCK)
    return None if is_bookkeeping else name.replace(".", " ")


def name_shared_budget(system: System, variable: Variable) -> str:
    """Return `restart Shop, Bank` for the budget of a fault line with several targets, or else nothing."""
    if variable.purpose is not Purpose.BUDGET:
        return ""
    faults = (action for action in system.actions if not action.origin.is_interrupted)
    spending = (fault for fault in faults if variable.name in assigned(fault.body))
    # The span of each target reaches from the start of the line to that target.
    spans = {fault.origin.span for fault in spending if fault.origin.kind is Kind.FAULT}
    is_one_line = len(spans) > 1 and len({span.start for span in spans}) == 1
    return max(spans, key=lambda span: span.end).text if is_one_line else ""


# ---------------------------------------------------------------- queues
# The rows of the state panel that say what a standard queue or topic holds.
#
# Both hide their variables from traces, which show their operations instead. A reader who steps through a
# run needs the contents too, since an item that stays in its queue may be the whole bug.

#: For the file of each component, the variable that has its items.
_CONTENTS = {QUEUE.source_name: "entries", COMPONENTS["Topic"].source_name: "items"}
_NOTHING = [Element("nothing")]


def holds_items(variable: Variable) -> bool:
    """Return whether a variable has the items of a queue or a topic, or copies of them."""
    contents = _CONTENTS.get(variable.span.source.name)
    return _name_in_component(variable) == contents or holds_copies(variable)


def holds_copies(variable: Variable) -> bool:
    """Return whether a variable has the duplicates that have yet to arrive in a queue."""
    is_of_queue = variable.span.source.name == QUEUE.source_name
    return is_of_queue and _name_in_component(variable) == "delayed"


def _name_in_component(variable: Variable) -> str:
    if not variable.is_in_component:
        return ""
    return names.drop_instance(names.written(variable.name), names.written(variable.subject))


def list_contents(variable: Variable, value: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the name of each row, with its items from the oldest to the newest."""
    of = variable.type
    if isinstance(of, t.Map):
        assert isinstance(of.value, t.Seq)
        for partition, items in enumerate(value):
            elements = [Element(shown(of.value.of, item)) for item in items]
            yield f"partition {partition}", elements or _NOTHING
    else:
        assert isinstance(of, t.Seq)
        assert isinstance(of.of, t.Record)
        list_rows = _list_copies if holds_copies(variable) else _list_queue
        yield from list_rows(dict(of.of.fields), value)


def _list_copies(fields: dict[str, Type], records: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the row with the duplicates that are delayed."""
    copies = []
    for _case, *values in records:
        parts = dict(zip(fields, values, strict=True))
        copies += [Element(shown(fields["item"], parts["item"]))] * parts["count"]
    yield "delayed copies", copies or _NOTHING


def _list_queue(fields: dict[str, Type], entries: Value) -> Iterator[tuple[str, list[Element]]]:
    """Yield the items that wait, and those that a consumer has taken but not acknowledged."""
    holder_type = fields["holder"]
    assert isinstance(holder_type, t.Option)
    assert isinstance(holder_type.of, t.Tuple)
    node_type, _ = holder_type.of.items

    waiting = []
    taken = []
    for (
        _,
        *values,
    ) in entries:  # a record, a tuple and an option begin with the number of their case
        parts = dict(zip(fields, values, strict=True))
        item = shown(fields["item"], parts["item"])
        if parts["holder"] != t.default(holder_type):
            _, (_, node, _) = parts["holder"]
            taken.append(Element(f"{item} by {show(node_type, node)}"))
        elif parts["key"] != t.default(fields["key"]):
            _, key = parts["key"]
            waiting.append(Element(f"{item} with key {key}"))
        else:
            waiting.append(Element(item))
    yield "waiting", waiting or _NOTHING
    yield "taken", taken or _NOTHING
