"""Folds the steps of a trace into the rows of a picture."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from functools import partial

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import Sense
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.phrases import Instance, Phrase, join, list_parts
from dsmc.traces.record.timers import list_ticking
from dsmc.traces.selection.picture import Omit, find_marked
from dsmc.traces.story import captions
from dsmc.traces.story.column import drop_repeats
from dsmc.traces.story.message_captions import describe_traffic
from dsmc.traces.story.model import Caption, Topic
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
