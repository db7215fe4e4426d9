"""Merges the rows in which several nodes answer a broadcast alike.

    2 Replica.1  on Read from Client              2-3 Replica ×2  on Read from Client
    3 Replica.2  on Read from Client              4-5 Client      receive Data(0) from Replica.1, Replica.2
    4 Client     receive Data(0) from Replica.1
    5 Client     receive Data(0) from Replica.2

Only successive rows merge, so the numbers still increase down the page. `minimal.gathering` has put the
run in this order. Steps are drawn side by side only if they are independent, so none of them may touch
shared state. A step that the explanation marks keeps its own row.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.traces.record.data import CITED, CULPRIT, TraceData
from dsmc.traces.record.phrases import Code, Phrase, fill, join, list_parts, select
from dsmc.traces.story.model import Caption, Marker, Row, Story, Topic
from dsmc.traces.wording import words

_MOST_LISTED = 3  # the names of more receivers rarely fit into a line


class _Reaction(NamedTuple):
    """How a node handles its copy of a broadcast. Equal reactions can share a row."""

    #: The step that broadcasts, and its lane.
    broadcast: int
    sender: int
    role: str
    title: str
    answers: tuple[str, ...]


def merge_broadcasts(trace: TraceData, story: Story, named: Collection[int]) -> Story:
    """Return the story with merged rows. The steps that a text has `named` keep a visible number."""
    members: dict[str, list[str]] = defaultdict(list)
    for lane in trace.lanes:
        members[lane.role].append(lane.name)

    rows = []
    for row in _Merger(trace, story, named).list_rows():
        captions = tuple(_shorten_receivers(caption, members) for caption in row.captions)
        rows.append(replace(row, captions=captions))
    return replace(story, rows=tuple(rows))


def _shorten_receivers(caption: Caption, members: Mapping[str, Sequence[str]]) -> Caption:
    """Write `to every Replica` if a caption ends with a long list of all nodes of a role."""
    parts = list_parts(caption.text)
    for role, names in members.items():
        if len(names) <= _MOST_LISTED:
            continue
        ending = list_parts(Phrase(" to ", join(", ", names)))
        if Phrase(*parts[-len(ending) :]) == Phrase(*ending):
            return replace(caption, text=Phrase(*parts[: -len(ending)], " to every ", role))
    return caption


class _Merger:
    def __init__(self, trace: TraceData, story: Story, named: Collection[int]) -> None:
        self._trace = trace
        self._story = story
        self._named = named
        #: The steps whose order in time is part of what the picture shows.
        self._fixed = {tag.step for tag in story.tags if tag.emphasis in (CITED, CULPRIT)}
        for edge in story.edges:
            self._fixed |= {edge.source, edge.target}
        for bar in story.operations:
            self._fixed |= {bar.begun, bar.ended}

    def list_rows(self) -> Iterator[Row]:
        """Yield the new rows from top to bottom."""
        rows = self._story.rows
        while rows:
            handlers, collecting = self._find_exchange(rows)
            if len(handlers) < 2:
                yield rows[0]
                rows = rows[1:]
                continue
            yield self._merge_handlers(handlers)
            if collecting:
                yield self._merge_receipts(collecting)
            rows = rows[len(handlers) + len(collecting) :]

    def _find_exchange(self, rows: Sequence[Row]) -> tuple[list[Row], list[Row]]:
        """Split the leading rows into equal reactions, and the sender's rows that collect the answers."""
        first = rows[0]
        reaction = self._find_reaction(first)
        if reaction is None:
            return [], []

        handlers = [first]
        collecting: list[Row] = []
        for row in rows[1:]:
            if not self._is_same_period(first, row):
                break
            is_new_lane = all(row.lane != handler.lane for handler in handlers)
            if is_new_lane and not collecting and self._find_reaction(row) == reaction:
                handlers.append(row)
            elif row.lane == reaction.sender and self._collects(row, handlers):
                collecting.append(row)
                if any(step.sent for step in row.steps):
                    break
            else:
                break
        return handlers, collecting

    def _find_reaction(self, row: Row) -> _Reaction | None:
        """Return None unless the row is one step that receives a message and at most answers it."""
        step = self._trace.steps[row.number]
        if row.lane is None or len(row.steps) > 1 or len(step.received) != 1:
            return None
        title, *details = row.captions
        if not self._is_movable(row.steps[0]) or any(detail.messages for detail in details):
            return None

        request = self._story.arrows[step.received[0]]
        answers = [self._story.arrows[number] for number in step.sent]
        if request.is_hidden or request.source == row.lane:
            return None
        if any(answer.receiver != request.source for answer in answers):
            return None
        return _Reaction(
            broadcast=request.sent,
            sender=request.source,
            role=self._story.lanes[row.lane].role,
            title=title.text,
            answers=tuple(answer.label for answer in answers),
        )

    def _is_movable(self, marker: Marker) -> bool:
        """May a step be drawn level with the steps of other nodes?"""
        if marker.mark or marker.is_faulty or marker.number in self._fixed:
            return False
        step = self._trace.steps[marker.number]
        if step.operations or (step.abstract and step.abstract.actions):
            return False
        writes = [change for change in step.changes if change not in step.incidental]
        return all(access.owner == step.lane for access in (*step.reads, *writes))

    def _is_same_period(self, first: Row, later: Row) -> bool:
        """Does neither a tick nor the start of a cycle lie between two rows?"""
        loop = self._story.loop
        if loop is not None and first.number <= loop < later.number:
            return False
        return first.steps[0].time == later.steps[0].time

    def _collects(self, row: Row, handlers: Sequence[Row]) -> bool:
        """Does a row receive the answer of one of the handlers? A fault keeps its own circle."""
        if row.steps[0].is_faulty:
            return False
        answers = (self._story.arrows[n] for handler in handlers for n in handler.steps[0].sent)
        receipts = {answer.ended for answer in answers if answer.fate == "received"}
        return any(step.number in receipts for step in row.steps)

    def _merge_handlers(self, rows: Sequence[Row]) -> Row:
        """Return one row for all. A detail that only some of them have names its nodes."""
        title = replace(
            rows[0].captions[0],
            steps=tuple(row.number for row in rows),
            messages=tuple(number for row in rows for number in row.captions[0].messages),
        )

        details: dict[str, Caption] = {}
        nodes_by_text: dict[str, list[str]] = defaultdict(list)
        for row in rows:
            own = {detail.text: detail for detail in row.captions[1:]}
            details |= own
            for text in own:
                nodes_by_text[text].append(self._story.name_lane(row.lane))

        common = []
        particular = []
        for text, nodes in nodes_by_text.items():
            detail = details[text]
            if len(nodes) == len(rows) or detail.topic is Topic.ABSENCE:  # that names its node
                common.append(detail)
            else:
                qualified = fill("at {}: {}", join(", ", nodes), text)
                particular.append(replace(detail, text=qualified, short_text=""))
        return Row(tuple(row.steps[0] for row in rows), (title, *common, *particular))

    def _merge_receipts(self, rows: Sequence[Row]) -> Row:
        """Return one row for all, in which successive receipts of equal answers share a title."""
        captions: list[Caption] = []
        latest_title = 0
        for caption in (caption for row in rows for caption in row.captions):
            if not caption.steps:
                captions.append(caption)
            elif captions and self._can_share_title(captions[latest_title:], caption):
                captions[latest_title] = _add_sender(captions[latest_title], caption)
            else:
                latest_title = len(captions)
                captions.append(caption)
        steps = tuple(step for row in rows for step in row.steps)
        return Row(steps, tuple(captions))

    def _can_share_title(self, lines: Sequence[Caption], following: Caption) -> bool:
        """Can the next receipt join the `lines` of earlier ones? Only its sender may differ."""
        title, *details = lines
        if any(select(detail.text, Code) for detail in details):
            return False  # a condition may be false for one answer and true for the next
        if not (self._ends_with_sender(title) and self._ends_with_sender(following)):
            return False
        earlier = self._story.steps[title.steps[-1]]
        later = self._story.steps[following.steps[0]]
        if any(step.mark or step.number in self._named for step in (earlier, later)):
            return False
        if earlier.sent or any(tag.step == earlier.number for tag in self._story.tags):
            return False
        opening = list_parts(following.text)[:-1]
        return list_parts(title.text)[: len(opening)] == opening

    def _ends_with_sender(self, title: Caption) -> bool:
        if len(title.messages) != len(title.steps):
            return False
        sender = self._trace.message(title.messages[-1]).sender
        return str(list_parts(title.text)[-1]) == words.who(self._trace, sender)


def _add_sender(title: Caption, receipt: Caption) -> Caption:
    sender = list_parts(receipt.text)[-1]
    return replace(
        title,
        text=Phrase(title.text, ", ", sender),
        messages=title.messages + receipt.messages,
        steps=title.steps + receipt.steps,
    )
