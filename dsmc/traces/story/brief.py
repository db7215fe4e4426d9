"""Reduces a story to the figure of a textbook, which has no text beside the lanes.

Labels on the lanes take over what a reader cannot do without: the faults, the actions that start
something, and the changes of state that are nearest to the violation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from itertools import takewhile

from dsmc.base.frozen import replace
from dsmc.ir.descriptions import Sense
from dsmc.traces.explanation.steps import is_control_flow, is_recovery
from dsmc.traces.formats import Detail
from dsmc.traces.record.components import describe_operations, discards_reply, is_failed_wait
from dsmc.traces.record.data import CULPRIT, STATE, WITNESS, Change, Step, Tag, TraceData
from dsmc.traces.record.phrases import Instance, Phrase, StepRef, equate, join, list_parts, select
from dsmc.traces.selection import retries
from dsmc.traces.selection.absences import find_deciding_skip
from dsmc.traces.selection.picture import CLOSE, REMOTE
from dsmc.traces.story import captions
from dsmc.traces.story.model import ACTION, FAULT, ROUNDS, TEST, Arrow, Caption, Row, Story
from dsmc.traces.story.state_tags import LONGEST, find_tagged
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording import words
from dsmc.traces.wording.labels import name_briefly
from dsmc.traces.wording.values import abbreviate

#: A step gets labels for this many changes, or for all that the property or a deciding condition reads.
_MOST_CHANGES = 2


def abridge(trace: TraceData, texts: Texts, story: Story) -> Story:
    """Return the story with labels in place of its captions, and without the rows that are then empty."""
    rows = [part for row in story.rows for part in row.list_parts()]
    names: list[Tag] = []
    values: list[Tag] = []
    labelled: set[tuple[int | None, str]] = set()
    skip = find_deciding_skip(trace)
    for row in rows:
        if row.number in texts.summaries:
            summary = join("; ", [caption.text for caption in row.captions])
            names.append(Tag(row.number, None, summary, ROUNDS))
            continue
        for marker in row.steps:
            step = trace.steps[marker.number]
            changes = _select_changes(trace, texts, step)
            is_folded = any(step.number in transaction for transaction in texts.transactions)
            for write in _list_component_writes(trace, texts, step):
                is_update = (
                    write.owner,
                    write.name,
                ) in labelled  # the old label would seem current
                if (is_folded or is_update) and write not in changes:
                    changes.append(write)
            if captions.is_statement(step) and not changes:
                changes = retries.list_idle_writes(trace, step)
            labelled.update((change.owner, change.name) for change in changes)
            labels = list(_label_state(trace, step, marker.lane, changes))
            if step.is_interrupted and is_recovery(trace, step):
                names.append(Tag(step.number, marker.lane, step.interrupted_in, ACTION))
            if name := _name_step(trace, texts, step, has_values=bool(labels)):
                tag = Tag(step.number, marker.lane, name, FAULT if marker.is_faulty else ACTION)
                (labels if step.is_interrupted else names).append(tag)
            is_decided_by_test = step is skip or (not labels and _ignores_message(trace, step))
            test = step.branches[0] if is_decided_by_test else retries.find_last_test(trace, step)
            if test:
                names.append(Tag(step.number, marker.lane, abbreviate(texts.relabel(test)), TEST))
            values += labels
            if losses := captions.describe_losses(trace, step):
                values.append(Tag(step.number, marker.lane, losses, FAULT))

    story = replace(
        story,
        detail=Detail.BRIEF,
        tags=(*names, *story.tags, *values),
        arrows=tuple(_label_stubs(texts, story)),
        late=tuple(map(_erase, story.late)),
        reasons=() if words.has_own_title(trace) else story.reasons,
    )
    needed = set(_list_needed_steps(story))
    kept = [row for row in rows if any(step.number in needed for step in row.steps)]
    erased = (Row(row.steps, tuple(map(_erase, row.captions))) for row in kept or rows[:1])
    return replace(story, rows=tuple(erased))


def _ignores_message(trace: TraceData, step: Step) -> bool:
    """Does a handler win a race, and do nothing with its message because of a condition?"""
    wins_race = any(culprit.overtaken_by == step.number for culprit in trace.culprits)
    has_effect = step.changes or step.said
    return wins_race and bool(step.received and step.branches) and not has_effect


def _label_stubs(texts: Texts, story: Story) -> Iterator[Arrow]:
    """Yield the arrows, with a label for each broadcast that arrives nowhere."""
    labelled = {(arrow.sent, arrow.label) for arrow in story.arrows if arrow.forms}
    for arrow in story.arrows:
        if arrow.is_hidden or (arrow.sent, arrow.label) in labelled:
            yield arrow
        else:
            labelled.add((arrow.sent, arrow.label))
            yield replace(arrow, forms=(name_briefly(texts.messages[arrow.number]),))


def _erase(caption: Caption) -> Caption:
    return replace(caption, text="")


def _name_step(trace: TraceData, texts: Texts, step: Step, *, has_values: bool) -> str:
    """Return what a step is, or nothing if its arrows and other labels show that."""
    title = abbreviate(texts.relabel(step.plain_title))
    if crash := captions.describe_crash(step):
        return Phrase(*takewhile(lambda part: part != " (", list_parts(crash)))  # without its line
    if step.is_interrupted:
        return "crash"
    if failures := [operation for operation in step.operations if operation.is_failure]:
        opening = "times out; " if is_failed_wait(trace, step) else ""
        return Phrase(opening, describe_operations(failures))
    if discards_reply(step):
        return describe_operations(step.operations)
    if words.is_faulty(trace, step) and step.number:
        return step.fault if step.received else title
    if step.restarted or step.sort == "timeout":
        return title

    has_values = has_values or bool(find_tagged(trace, texts, step))
    if _is_cut_short(trace, step, has_values=has_values):
        return title
    if not step.number or step.received or step.sent or captions.has_event_label(trace, step):
        return ""
    if step.operations and all(operation.is_bookkeeping for operation in step.operations):
        return ""  # deferred code gets its labels where it runs
    if captions.is_statement(step):
        if is_control_flow(trace, step):
            return ""
        # A loop without any effect would otherwise have no row.
        is_idle_loop = retries.is_in_loop(trace, step.number) and not _has_effect_in_loop(trace)
        is_needed = is_idle_loop or step.number == trace.decisive
        if has_values or not is_needed:
            return ""
    return title


def _is_cut_short(trace: TraceData, step: Step, *, has_values: bool) -> bool:
    """Does a step call a component, with values that are neither on its arrows nor in other labels?"""
    labels = [trace.message(number).label for number in captions.list_operations(trace, step)]
    if not labels or captions.has_event_label(trace, step):
        return False
    for operation in step.operations:
        whole = abbreviate(operation.text)
        is_on_arrow = not {whole, Phrase(Instance(operation.instance), whole)}.isdisjoint(labels)
        needs_no_values = operation.sense in (Sense.BEGIN, Sense.PUBLISH, Sense.APPEND)
        is_shown_write = operation.sense is Sense.WRITE and has_values
        if not (is_on_arrow or needs_no_values or is_shown_write or operation.is_bookkeeping):
            return True
    return False


def _has_effect_in_loop(trace: TraceData) -> bool:
    """Does the loop of a run have a step with an arrow or a label of its own?"""
    return any(
        not captions.is_statement(step)
        or step.sent
        or retries.find_last_test(trace, step)
        or retries.list_idle_writes(trace, step)
        or any(change.was and change not in step.incidental for change in step.changes)
        for step in trace.explained
        if retries.is_in_loop(trace, step.number)
    )


def _label_state(
    trace: TraceData, step: Step, lane: int | None, changes: Iterable[Change]
) -> Iterator[Tag]:
    """Yield labels for what a step reads of the shared state, changes, emits and refines."""
    for read in step.reads:
        if not step.received and read.owner is None and not captions.has_event_label(trace, step):
            value = equate(read.name, abbreviate(read.now))
            yield Tag(step.number, lane, Phrase("reads ", value), STATE)

    for change in changes:
        text: str = equate(change.name, abbreviate(change.now))
        if len(text) > LONGEST:
            text = min(text, abbreviate(words.brief(trace, change, change.owner)), key=len)
        owner = lane if change.owner in (None, step.lane) else change.owner
        yield Tag(step.number, owner, text, WITNESS if change in step.cited else STATE)

    for event in step.emits:
        yield Tag(step.number, lane, event)
    if step.abstract and (step.abstract.actions or not step.abstract.allowed):
        action, *_ = words.describe_abstract(step)
        yield Tag(step.number, lane, action, "" if step.abstract.allowed else CULPRIT)


def _select_changes(trace: TraceData, texts: Texts, step: Step) -> list[Change]:
    """Return the changes that matter most, apart from those that have a label at every level."""
    tagged = find_tagged(trace, texts, step)
    distances = {}
    for change in captions.list_changes(texts, step):
        if step.number == trace.length and replace(change, was="") in trace.buffers:
            continue  # the same label follows directly
        may_lose_update = change in step.cited or step.thread is not None
        is_news = change.was != change.now or may_lose_update
        if change.place and is_news and change not in tagged:
            distances[change] = captions.rank_change(trace, step, change)

    horizon = CLOSE if captions.has_event_label(trace, step) else REMOTE
    related = [change for change in distances if distances[change] < horizon]
    room = max(0, _MOST_CHANGES - len(tagged))
    nearest = sorted(related, key=distances.__getitem__)[:room]
    needed = [*nearest, *step.deciding]
    return [change for change in related if change in needed or words.is_relevant(trace, change)]


def _list_component_writes(trace: TraceData, texts: Texts, step: Step) -> Iterator[Change]:
    """Yield the changes to the state of components, apart from those that have a label at every level."""
    tagged = find_tagged(trace, texts, step)
    for change in step.changes:
        is_of_component = change.owner is not None and not trace.lanes[change.owner].role
        is_news = change.was != change.now and change not in tagged
        if is_of_component and is_news:
            yield change


def _list_needed_steps(story: Story) -> Iterator[int | None]:
    """Yield the steps at which something is drawn, and those that a sentence cites."""
    yield from (step.number for step in story.steps if step.mark or step.fold)
    yield from (tag.step for tag in story.tags)
    for arrow in story.arrows:
        if not arrow.is_hidden:
            yield from (arrow.sent, arrow.ended)
    for spans in (story.operations, story.outages, story.partitions, story.timers):
        for span in spans:
            yield from (span.begun, span.ended)
    for edge in story.edges:
        yield from (edge.source, edge.target)
    for text in (story.title, story.context, *story.reasons, *(line.text for line in story.end)):
        yield from (reference.number for reference in select(text, StepRef))
