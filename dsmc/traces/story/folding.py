"""Folds the steps of a trace into the rows of a picture."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import partial
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import Sense
from dsmc.traces.record.data import CITED, CULPRIT, Step, TraceData
from dsmc.traces.record.phrases import Code, Instance, Phrase, fill, join, list_parts, select
from dsmc.traces.record.timers import list_ticking
from dsmc.traces.selection.picture import Omit, find_marked
from dsmc.traces.story import captions
from dsmc.traces.story.column import drop_repeats
from dsmc.traces.story.message_captions import describe_traffic
from dsmc.traces.story.model import Caption, Marker, Row, Story, Topic
from dsmc.traces.story.repetitions import Repetition, describe_repetition, list_net_changes
from dsmc.traces.story.rounds import Series
from dsmc.traces.story.state_tags import find_tagged
from dsmc.traces.story.styles import GREY, Style
from dsmc.traces.story.texts import Texts
from dsmc.traces.story.wrapping import COLUMNS
from dsmc.traces.wording import words
from dsmc.traces.wording.values import spell

#: A picture with more rows also folds the unrelated steps that a node takes in succession, then its faults.
ROWS = 20


def fold_steps(
    trace: TraceData,
    texts: Texts,
    named: Collection[int],
    series: Sequence[Series],
    repetitions: Sequence[Repetition],
) -> list[list[Step]]:
    """Return the steps to draw, row by row. They include those that a text has `named`. The last step of a
    `series` or of some `repetitions` stands alone, for all their steps. So does a transaction.
    """
    folds = [[step.number for step in rounds.steps] for rounds in series]
    folds += [list(repetition.steps) for repetition in repetitions]
    alone = {fold[-1] for fold in folds}
    omitted = texts.selection.find_steps(*Omit).difference(named, alone)
    for fold in folds:
        omitted.update(fold[:-1])

    continued: set[int] = set()  # the steps of transactions, apart from the first of each
    for transaction in texts.transactions:
        if transaction[-1] not in omitted:
            omitted.difference_update(transaction)
            alone.update(transaction)
            continued.update(transaction[1:])

    rows = [[trace.steps[0]]]
    for step in trace.steps[1:]:
        if step.number in omitted:
            continue
        row = rows[-1]
        may_join = _may_join(trace, texts, row[-1], step, alone)
        if step.number in continued or (may_join and _continues(trace, row, step)):
            row.append(step)
        else:
            rows.append([step])

    for joins_faults in (False, True):
        if len(rows) <= ROWS + 1:
            break
        for place in reversed(range(2, len(rows))):
            above = rows[place - 1][-1]
            below = rows[place][0]
            has_fault = words.is_faulty(trace, above) or words.is_faulty(trace, below)
            if has_fault == joins_faults and _may_join(trace, texts, above, below, alone):
                rows[place - 1] += rows.pop(place)
    return rows


def _may_join(
    trace: TraceData, texts: Texts, last: Step, step: Step, alone: Collection[int]
) -> bool:
    """Are two steps on the same lane, at the same time, and on the same side of the start of a cycle?"""
    is_later = texts.axis.labels[last.number] != texts.axis.labels[step.number]
    if is_later or last.number in alone or step.number in alone:
        return False
    is_apart = trace.loop is not None and last.number <= trace.loop < step.number
    is_race = bool(last.thread and step.thread and last.thread != step.thread)
    is_node = step.lane is not None and step.lane == last.lane
    return is_node and not (is_apart or is_race)


def _continues(trace: TraceData, row: Sequence[Step], step: Step) -> bool:
    """Does a thread go on with its work, or a node collect one more message of a kind?"""
    last = row[-1]
    if words.is_faulty(trace, last) or words.is_faulty(trace, step):
        return False
    receives_earlier_message = step.received and trace.message(step.received[0]).sent < step.number
    if receives_earlier_message or step.fault:
        kinds = {trace.message(number).kind for number in (*last.received, *step.received)}
        has_sent = any(trace.message(number).source == last.lane for number in last.sent)
        return bool(last.received) and len(kinds) == 1 and not has_sent

    if step.thread is None or step.thread != last.thread:
        return False
    if any(later.starts_thread for later in trace.steps[last.number + 1 : step.number + 1]):
        return False
    numbers = {earlier.number for earlier in row}
    has_ended_operation = any(bar.ended in numbers for bar in trace.operations)
    begins_operation = any(bar.begun == step.number for bar in trace.operations)
    return not (has_ended_operation and begins_operation)


def describe_row(
    trace: TraceData,
    texts: Texts,
    row: Sequence[Step],
    hidden: Collection[int],
    named: Collection[int] = (),
) -> tuple[Caption, ...]:
    """Return what the steps of a row do. Their titles share a line where they can, but a step that
    another text has `named` begins one.
    """
    lines: list[Caption] = []
    for step in row:
        own = [
            *captions.describe_step(trace, texts, step, find_tagged(trace, texts, step)),
            *describe_traffic(trace, texts, step, hidden),
        ]
        if texts.is_picture:
            own = [spell_caption(caption) for caption in drop_repeats(own)]
        title, *details = own

        follows_title = lines and lines[-1].steps and step.number not in named
        needs_own_label = texts.is_design and (step.operations or step.sent)
        if (
            follows_title
            and not needs_own_label
            and (joined := _join_titles(trace, lines[-1], title))
        ):
            last = lines.pop()
            title = Caption(
                joined, last.style, last.messages + title.messages, last.steps + title.steps
            )
        lines += [title, *details]

    steps = tuple(step.number for step in row)
    if any(steps == tuple(transaction) for transaction in texts.transactions):
        messages = tuple(number for line in lines for number in line.messages)
        return (Caption("", messages=messages, steps=steps),)
    return tuple(lines)


def spell_caption(caption: Caption) -> Caption:
    """Return a caption with its values as pictures spell them."""
    return replace(caption, text=spell(caption.text), short_text=spell(caption.short_text))


def describe_folded_rounds(trace: TraceData, fold: Repetition) -> tuple[Caption, ...]:
    """Return the lines that stand for some rounds: their number, and what they change in all. The arrows
    from earlier steps into the rounds end at the first line.
    """
    arriving = (m for m in trace.messages if m.sent < fold.steps.start and m.ended in fold.steps)
    messages = tuple(m.number for m in arriving)
    rounds, steps = describe_repetition(fold)
    lines = [
        Caption(rounds, Style(GREY), messages, (fold.steps[-1],)),
        Caption(steps, Style(GREY), topic=Topic.EVENT),
    ]
    timers = {v.name for v in list_ticking(trace.execution.system)} if trace.execution else ()
    for change in list_net_changes(trace, fold, only_relevant=True):
        if not fold.rounds and change.place and change.place.variable in timers:
            continue
        style = replace(captions.DETAIL, italic=change.ghost)
        lines.append(Caption(words.brief(trace, change, None), style, topic=Topic.CHANGE))
    return tuple(lines)


def _join_titles(trace: TraceData, line: Caption, title: Caption) -> str:
    """Return one line for both, or nothing if an arrow, a mark, a label or a second value of a variable
    needs the second to stand alone.
    """
    last = trace.steps[line.steps[-1]]
    step = trace.steps[title.steps[0]]
    if find_marked(trace) & {last.number, step.number} or line.style != title.style:
        return ""
    for omitted in trace.steps[last.number + 1 : step.number]:
        if any(change.place and change.was for change in omitted.changes):
            return ""  # the line would seem to list every write in its range of steps

    earlier_steps = trace.steps[line.steps[0] : step.number]
    has_label = partial(captions.has_event_label, trace)
    if has_label(step) and any(map(has_label, earlier_steps)):
        return ""
    changed = {change.place for earlier in earlier_steps for change in earlier.changes}
    for change in step.changes:
        is_shown = step.is_summary or change not in step.incidental
        if is_shown and change.was and change.place in changed:
            return ""

    first, *rest = list_parts(title.text)
    if isinstance(first, Instance) and _calls_same_component(last, step):
        text = Phrase(line.text, ", ", *rest)
    elif title.messages or step.is_summary:
        return ""
    else:
        text = join("; ", [line.text, title.text])
    return text if len(text) <= COLUMNS else ""


def _calls_same_component(last: Step, step: Step) -> bool:
    """Can one arrow stand for both steps? That of a notice or a reply points the other way."""
    if not last.operations or step.received:
        return False
    if any(operation.sense is Sense.NOTICE for operation in last.operations):
        return False
    return len({operation.instance for operation in (*last.operations, *step.operations)}) == 1


# ---------------------------------------------------------------- broadcasts
# Merges the rows in which several nodes answer a broadcast alike.
#
#     2 Replica.1  on Read from Client              2-3 Replica ×2  on Read from Client
#     3 Replica.2  on Read from Client              4-5 Client      receive Data(0) from Replica.1, Replica.2
#     4 Client     receive Data(0) from Replica.1
#     5 Client     receive Data(0) from Replica.2
#
# Only successive rows merge, so the numbers still increase down the page. `traces.minimal` has put the
# run in this order. Steps are drawn side by side only if they are independent, so none of them may touch
# shared state. A step that the explanation marks keeps its own row.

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
