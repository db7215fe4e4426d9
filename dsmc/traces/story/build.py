"""What a picture of a trace shows, whatever its layout: lanes, rows, messages and dependencies.

A row has the uninterrupted steps of one thread. Steps keep the numbers that they have in the text.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.traces.record.code import list_mentions
from dsmc.traces.record.data import Step, Tag, TraceData
from dsmc.traces.record.phrases import StepRef, select
from dsmc.traces.story import captions
from dsmc.traces.story.captions import Caption
from dsmc.traces.story.excerpts import add_excerpts, describe_constants
from dsmc.traces.story.folding import describe_row, fold_steps
from dsmc.traces.story.state_tags import list_state_tags
from dsmc.traces.story.thread_lanes import add_index_lanes, split_lanes
from dsmc.traces.wording import words
from dsmc.traces.wording.branches import retitle_branches
from dsmc.traces.wording.components import hide_internals
from dsmc.traces.wording.labels import LONGEST
from dsmc.traces.wording.values import Shortener

RACE = "race"


class Row(Frozen):
    """The drawn steps that one lane takes in succession. The first caption is the title of the first."""

    steps: tuple[Step, ...]
    captions: tuple[Caption, ...]

    @property
    def number(self) -> int:
        """The number of its first step."""
        return self.steps[0].number

    @property
    def lane(self) -> int | None:
        """None if no node acts."""
        return self.steps[0].lane


class Edge(Frozen):
    """A relation between two steps that is not a message: `ww`, `wr`, `rw`, or a `RACE`."""

    source: int
    target: int
    kind: str
    because: str


class Story(Frozen):
    """`trace` has a further lane for each racing thread, to which its steps and messages refer.

    `lanes` are those to draw, in order, and `nodes` gives the lane of the node behind every lane. The
    `hidden` messages are not drawn, and `notes` say what is left out.
    """

    trace: TraceData
    lanes: tuple[int, ...]
    nodes: tuple[int, ...]
    rows: tuple[Row, ...]
    tags: tuple[Tag, ...]
    edges: tuple[Edge, ...]
    hidden: frozenset[int]
    notes: tuple[str, ...]
    #: Shortens the values in a line below the rows.
    shorten: Callable[[str], str] = str

    def index_rows(self) -> dict[int, Row]:
        """Return the row of each drawn step, by its number."""
        return {step.number: row for row in self.rows for step in row.steps}


def build_story(trace: TraceData) -> Story:
    """Return the story of a picture: folded rows, without what has no bearing on the property."""
    needs = tuple(need for need in trace.needs if need.verdict != "unknown")
    trace = add_excerpts(hide_internals(replace(trace, needs=needs)), captions.find_marked(trace))
    trace = retitle_branches(add_index_lanes(trace))
    hidden = captions.find_hidden(trace)
    groups, texts, shorten = _write_rows(trace, hidden)
    drawn = [step for group in groups for step in group]
    notes = captions.describe_omitted(trace, {step.number for step in drawn}, hidden)
    lines = (words.title(trace), *trace.reasons, *(c.text for row in texts for c in row))
    notes += describe_constants(trace, lines)
    trace = replace(trace, tags=(*trace.tags, *list_state_tags(trace, drawn)))
    trace, repeated = _join_calls(trace, [caption for row in texts for caption in row])
    trace, lanes, nodes = split_lanes(trace, drawn)
    if idle := _find_idle(trace, lanes, drawn, hidden, (*lines, *words.why(trace))):
        lanes = tuple(lane for lane in lanes if lane not in idle)
        notes = (f"not drawn (idle): {', '.join(words.who(trace, n) for n in idle)}", *notes)
    rows = tuple(
        Row(tuple(trace.steps[step.number] for step in group), text)
        for group, text in zip(groups, texts, strict=True)
    )
    edges = tuple(_list_edges(trace))
    hidden |= repeated
    return Story(trace, lanes, nodes, rows, trace.tags, edges, frozenset(hidden), notes, shorten)


def _write_rows(
    trace: TraceData, hidden: Collection[int]
) -> tuple[list[list[Step]], list[tuple[Caption, ...]], Callable[[str], str]]:
    """Return the steps and text of each row, and what shortens the values below them. Every step that a
    text refers to has a line with its number.
    """
    others = [
        words.title(trace),
        *words.why(trace),
        *(c.text for c in captions.describe_end(trace)),
    ]
    others += [trace.witness.context] if trace.witness else []
    named: set[int] = set()
    while True:
        groups, shorten = fold_steps(trace, named), Shortener(trace).shorten
        texts = [describe_row(trace, group, hidden, named, shorten) for group in groups]
        lines = (*others, *(caption.text for row in texts for caption in row))
        found = {one.number for line in lines for one in select(line, StepRef)}
        if found <= named:
            return groups, texts, shorten
        named |= found


def _find_idle(
    trace: TraceData,
    lanes: Sequence[int],
    drawn: Sequence[Step],
    hidden: Collection[int],
    texts: Sequence[str],
) -> list[int]:
    """Return the lanes on which nothing is drawn, and which the text does not mention."""
    steps = [trace.steps[step.number] for step in drawn]
    used = {one.lane for group in (steps, trace.tags, trace.operations) for one in group}
    used |= {n for m in trace.messages if m.number not in hidden for n in (m.source, m.receiver)}
    used |= {n for step in steps for n in (*step.crashed, *step.restarted)}
    used |= {n for step in steps if step.cut for pair in step.cut.pairs for n in pair}
    names = set().union(*map(list_mentions, texts))
    idle = [n for n in lanes if n not in used and words.who(trace, n) not in names]
    return idle if len(idle) < len(lanes) and trace.lanes[0].name else []


def build_full_story(trace: TraceData) -> Story:
    """Return the story of the viewer: a row for every step, every message, and a lane for each node."""
    steps = [step for step in trace.steps if not step.is_merged]
    rows = tuple(Row((step,), describe_row(trace, [step], ())) for step in steps)
    lanes, tags = tuple(range(len(trace.lanes))), (*trace.tags, *list_state_tags(trace, steps))
    trace, _ = _join_calls(trace, [caption for row in rows for caption in row.captions])
    return Story(trace, lanes, lanes, rows, tags, tuple(_list_edges(trace)), frozenset(), ())


def _join_calls(trace: TraceData, lines: Sequence[Caption]) -> tuple[TraceData, set[int]]:
    """Let the first call to a component in a line stand for the others. Return those too."""
    messages, repeated = list(trace.messages), set[int]()
    for line in lines:
        calls: dict[int, list[int]] = {}
        for m in map(trace.message, line.messages):
            if not trace.lanes[m.receiver].role:
                calls.setdefault(m.receiver, []).append(m.number)
        for first, *others in calls.values():
            joined = [messages[n] for n in (first, *others)]
            label = ", ".join(m.label for m in joined)
            if len(label) > LONGEST:  # one that names its key or value says most
                label = next(
                    (m for m in joined if m.kind not in ("begin", m.label)), joined[0]
                ).label
            messages[first] = replace(messages[first], kind=label, text=str(label), label=label)
            repeated.update(others)
    return replace(trace, messages=tuple(messages)), repeated


def _list_edges(trace: TraceData) -> Iterator[Edge]:
    for edge in trace.anomaly.dependencies if trace.anomaly else ():
        if len(set(edge.steps)) == 2:
            yield Edge(edge.steps[0], edge.steps[1], edge.kind, edge.because)
    for cause in trace.culprits:
        if cause.overtaken_by is not None:
            yield Edge(cause.step, cause.overtaken_by, RACE, cause.sentence)
