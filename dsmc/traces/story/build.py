"""Builds the story of a trace. A row has the uninterrupted steps of one thread."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, pairwise, zip_longest
from typing import NamedTuple

from dsmc.base.frozen import cache_on_node, replace
from dsmc.ir.faults import BYZANTINE
from dsmc.ir.system import Purpose
from dsmc.traces.explanation.steps import has_effects
from dsmc.traces.formats import Detail
from dsmc.traces.record.code import is_written
from dsmc.traces.record.components import discards_reply, uses_components
from dsmc.traces.record.data import NO_FAULT, Message, Need, Step, Tag, TraceData
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.messages import arrives_in_cycle
from dsmc.traces.record.phrases import Phrase, StepRef, fill, join, select
from dsmc.traces.record.timers import Countdown, Ending
from dsmc.traces.record.transactions import find_uninterrupted
from dsmc.traces.selection.picture import Keep, Omit, find_last_tests, find_marked
from dsmc.traces.selection.retries import list_tested_messages
from dsmc.traces.story import captions
from dsmc.traces.story.brief import abridge
from dsmc.traces.story.captions import describe_omitted
from dsmc.traces.story.column import drop_repeats, fit_rows
from dsmc.traces.story.excerpts import describe_constants
from dsmc.traces.story.folding import (
    describe_folded_rounds,
    describe_row,
    fold_steps,
    merge_broadcasts,
    spell_caption,
)
from dsmc.traces.story.message_captions import describe_late
from dsmc.traces.story.model import (
    RACE,
    TIMER_LOOKS,
    Arrow,
    Caption,
    Edge,
    Marker,
    Outage,
    Partition,
    Row,
    Story,
    Timer,
)
from dsmc.traces.story.repetitions import Repetition, find_repetitions, list_referenced
from dsmc.traces.story.rounds import Series, describe_series, find_series
from dsmc.traces.story.state_tags import list_state_tags
from dsmc.traces.story.styles import BLUE, GREY, INK, ORANGE, RED
from dsmc.traces.story.texts import DiagramTexts, Texts
from dsmc.traces.story.thread_lanes import ThreadLanes, add_index_lanes, order_lanes
from dsmc.traces.wording import words
from dsmc.traces.wording.labels import LONGEST, list_labels
from dsmc.traces.wording.values import abbreviate, describe_spelling, elide, spell


class _Rows(NamedTuple):
    """The steps and the lines of each row, and the steps that a text has `named`."""

    steps: list[list[Step]]
    lines: list[tuple[Caption, ...]]
    named: Collection[int] = ()
    series: Sequence[Series] = ()
    repetitions: Sequence[Repetition] = ()


def build_story(trace: TraceData, detail: Detail = Detail.NORMAL) -> Story:
    """Return what a picture shows at a level of detail."""
    if detail is Detail.FULL:
        return build_full_story(trace)
    is_design = detail is Detail.BRIEF and uses_components(trace)
    draft = _draft_design(trace) if is_design else _draft_run(trace)
    if detail is Detail.BRIEF:
        story = abridge(draft.trace, draft.texts, draft.story)
    else:
        story = replace(draft.story, rows=tuple(fit_rows(draft.story.rows)))
    story = replace(story, order=_list_used_lanes(story))
    return replace(story, notes=tuple(list_notes(draft.trace, draft.texts, story, draft.implied)))


class _Draft(NamedTuple):
    """The story from which the brief and the normal level select."""

    trace: TraceData
    texts: Texts
    story: Story
    #: The steps that the time axis or a row of rounds stands for.
    implied: Collection[int]


@cache_on_node
def _draft_run(trace: TraceData) -> _Draft:
    return _draft_story(trace, is_design=False)


@cache_on_node
def _draft_design(trace: TraceData) -> _Draft:
    from dsmc.traces.story.designs import condense

    return _draft_story(condense(trace), is_design=True)


def _draft_story(trace: TraceData, *, is_design: bool) -> _Draft:
    """Return the steps of the property's slice in folded rows, with all that the drawing leaves unsaid."""
    needs = tuple(need for need in trace.needs if need.verdict != "unknown")
    trace = add_index_lanes(replace(trace, needs=needs))
    texts = DiagramTexts(trace, find_marked(trace), set(list_referenced(trace)))
    texts.is_design = is_design
    hidden = texts.selection.find_messages(Omit.UNRELATED, Omit.BYSTANDER)
    rows = _write_rows(trace, texts, hidden)

    idle_steps = [step for series in rows.series for step in series.steps]
    hidden.update(number for step in idle_steps for number in step.sent)
    hidden.update(_list_folded_messages(trace, rows.repetitions))
    drawn = [step for row in rows.steps for step in row]
    lanes = ThreadLanes(trace, drawn, only_overlapping=is_design)
    story = _assemble(trace, texts, lanes, rows, hidden)
    story = replace(
        story,
        detail=Detail.NORMAL,
        title=spell(story.title),
        context=spell(story.context),
        rows=story.rows[1:] if _has_empty_start(story) else story.rows,
        tags=tuple(replace(tag, text=spell(tag.text)) for tag in story.tags),
        late=tuple(map(spell_caption, drop_repeats(story.late))),
        end=tuple(map(spell_caption, drop_repeats(story.end))),
        reasons=tuple(map(spell, list_reasons(trace, texts))),
    )
    implied = {*texts.axis.ticks, *texts.repeated, *(step.number for step in idle_steps)}
    return _Draft(trace, texts, merge_broadcasts(trace, story, rows.named), implied)


def _has_empty_start(story: Story) -> bool:
    """Would the row of step 0 say only that there is an initial state?"""
    start, *later = story.rows
    if not later or len(start.captions) > 1 or start.captions[0].text != captions.START:
        return False
    sends = any(arrow.sent == 0 and not arrow.is_hidden for arrow in story.arrows)
    has_label = any(tag.step == 0 for tag in story.tags)
    return not (sends or has_label or story.steps[0].mark)


def build_full_story(trace: TraceData) -> Story:
    """Return the story with every step and message. Successive ticks share a row."""
    trace = add_index_lanes(trace)
    texts = Texts(trace)
    rows = _Rows(steps=[], lines=[])
    first = 0
    for step in trace.steps:
        if not step.is_merged:
            title, *details = describe_row(trace, texts, [step], hidden=())
            title = replace(title, steps=tuple(range(first, step.number + 1)))
            rows.steps.append([step])
            rows.lines.append((title, *details))
            first = step.number + 1
    return _assemble(trace, texts, ThreadLanes(trace, trace.steps), rows, hidden=())


def _assemble(
    trace: TraceData, texts: Texts, lanes: ThreadLanes, rows: _Rows, hidden: Collection[int]
) -> Story:
    """Return the story with these rows, and with everything on the lane of its thread."""
    folds = {number: fold.steps[-1] for fold in rows.repetitions for number in fold.steps}
    markers = tuple(_list_markers(trace, texts, lanes, folds))
    story_rows = [
        Row(tuple(markers[step.number] for step in steps), lines)
        for steps, lines in zip(rows.steps, rows.lines, strict=True)
    ]
    arrows = list_arrows(trace, texts, lanes, chain(*rows.lines), hidden)
    partitions = tuple(_list_partitions(trace, lanes))
    timers = list(_list_timers(texts, rows))

    drawn = list(chain(*rows.steps))
    unfolded = [step for step in drawn if step.number not in texts.summaries]
    tags = [*trace.tags, *list_state_tags(trace, texts, unfolded)]
    tags += [Tag(timer.begun, timer.lane, timer.text, timer.look) for timer in timers]

    tags = [replace(tag, lane=lanes.locate(tag.lane, tag.step)) for tag in tags]
    timers = [replace(timer, lane=lanes.locate(timer.lane, timer.begun)) for timer in timers]
    bars = [replace(bar, lane=lanes.locate(bar.lane, bar.begun)) for bar in trace.operations]
    used = {markers[step.number].lane for step in drawn}
    used |= {arrow.receiver if arrow.fate == "received" else arrow.source for arrow in arrows}
    nodes = order_nodes(trace, moves_components=texts.is_design)
    return Story(
        spec=trace.spec,
        title=words.title(trace),
        context=trace.witness.context if trace.witness else "",
        outcome=words.outcome(trace),
        lanes=lanes.tracks,
        order=order_lanes(lanes.tracks, nodes, used, partitions, arrows),
        steps=markers,
        rows=tuple(story_rows),
        arrows=arrows,
        tags=tuple(tags),
        operations=tuple(bars),
        outages=(*_list_outages(trace, lanes), *_list_pauses(trace, lanes)),
        partitions=partitions,
        timers=tuple(timers),
        clock=texts.axis.key,
        edges=tuple(_list_edges(trace)),
        anomaly=trace.anomaly,
        loop=None if trace.stays else trace.loop,
        late=tuple(describe_late(trace, texts, lanes)),
        end=tuple(captions.describe_end(trace)),
        reasons=tuple(words.why(trace)),
        has_turning_point=bool(trace.turning_point),
        colour=captions.colour_verdict(trace),
        detail=Detail.FULL,
        has_chain=bool(trace.chain),
    )


def _write_rows(trace: TraceData, texts: Texts, hidden: Collection[int]) -> _Rows:
    """Return the rows. A step that a text cites needs a line, which may cite further steps."""
    prose = [
        words.title(trace),
        *list_reasons(trace, texts),
        *words.why(trace),
        words.ending(trace),
    ]
    if trace.witness:
        prose.append(trace.witness.context)

    named: set[int] = set()
    while True:
        rows = _fold_rows(trace, texts, hidden, named)
        lines = (*prose, *(caption.text for row in rows.lines for caption in row))
        cited = {reference.number for line in lines for reference in select(line, StepRef)}
        if cited <= named:
            return rows
        named |= cited


def _fold_rows(trace: TraceData, texts: Texts, hidden: Collection[int], named: set[int]) -> _Rows:
    """Return the rows with repeated rounds folded, and record the folded steps in `texts`."""
    kept = named | find_marked(trace) | {tag.step or 0 for tag in trace.tags}
    for timer in texts.countdowns:
        reaches_cycle = trace.loop and timer.begun <= trace.loop < (timer.ended or 0)
        if reaches_cycle and timer.ending is not Ending.EXPIRED:
            kept.add(timer.begun)
    busy = {step.number for step in trace.steps if step.picks or step.calculations}
    busy |= texts.selection.find_steps(Omit.BYSTANDER, Keep.ABSENCE) | find_last_tests(trace)

    all_series = find_series(trace, texts.countdowns, kept | busy)
    summaries = {}
    for series in all_series:
        summaries[series.steps[-1].number] = describe_series(trace, texts, series)
        kept.update(step.number for step in series.steps)
    repetitions = find_repetitions(trace, kept.union(texts.held.values()))
    for repetition in repetitions:
        summaries[repetition.steps[-1]] = describe_folded_rounds(trace, repetition)
    texts.repeated = {number for repetition in repetitions for number in repetition.steps}
    texts.summaries = summaries.keys()
    if texts.is_design:
        in_rounds = {*texts.repeated, *(s.number for series in all_series for s in series.steps)}
        rows = _list_transaction_rows(trace)
        texts.transactions = [row for row in rows if in_rounds.isdisjoint(row)]

    groups = fold_steps(trace, texts, named, all_series, repetitions)
    lines = []
    for group in groups:
        if summary := summaries.get(group[0].number):
            lines.append(tuple(map(spell_caption, summary)))
        else:
            lines.append(describe_row(trace, texts, group, hidden, named))
    return _Rows(groups, lines, named, all_series, repetitions)


def _list_transaction_rows(trace: TraceData) -> Iterator[range]:
    """Yield the steps of each uninterrupted transaction, after the one that has just started its thread."""
    for transaction in find_uninterrupted(trace):
        first = transaction.steps.start
        begin = trace.steps[first]
        before = trace.steps[first - 1]
        is_same_thread = (before.lane, before.thread) == (begin.lane, begin.thread)
        is_mere_start = before.starts_thread and not (has_effects(before) or begin.starts_thread)
        if is_same_thread and is_mere_start and before.number != trace.loop:
            first = before.number
        yield range(first, transaction.steps.stop)


def _list_folded_messages(trace: TraceData, repetitions: Sequence[Repetition]) -> Iterator[int]:
    """Yield the messages that folded rounds send, unless a step outside all folds ends them."""
    folded = {number for repetition in repetitions for number in repetition.steps}
    for message in trace.messages:
        if message.sent in folded and (message.ended is None or message.ended in folded):
            yield message.number


def _list_used_lanes(story: Story) -> tuple[int, ...]:
    """Return the lanes on which something is drawn, from left to right; all if there is none."""
    used = {step.lane for row in story.rows for step in row.steps}
    for marks in (story.tags, story.operations, story.outages):
        used.update(mark.lane for mark in marks)
    for arrow in story.arrows:
        if not arrow.is_hidden:
            used |= {arrow.source, arrow.receiver}
    for partition in story.partitions:
        used.update(*partition.cut.pairs)
    return tuple(lane for lane in story.order if lane in used) or story.order


def _list_markers(
    trace: TraceData, texts: Texts, lanes: ThreadLanes, folds: Mapping[int, int]
) -> Iterator[Marker]:
    marked = find_marked(trace)
    for step in trace.steps:
        mark = "cause" if step.number in marked else ""
        yield Marker(
            number=step.number,
            actor=lanes.locate(step.lane, step.number),
            sent=step.sent,
            is_faulty=not step.is_merged and words.is_faulty(trace, step),
            mark="decisive" if step.number == trace.decisive else mark,
            time=texts.axis.labels[step.number],
            place=step.place,
            fold=folds.get(step.number),
        )


def _list_timers(texts: Texts, rows: _Rows) -> Iterator[Timer]:
    """Yield the bars that start at a drawn step. The entries of a map of timers look alike."""
    looks: dict[str, str] = {}
    drawn = {step.number for row in rows.steps for step in row} - {*texts.repeated}
    moved: dict[Countdown, int] = {}  # a countdown that starts in folded rounds starts at their row
    for series in rows.series:
        moved |= dict.fromkeys(series.countdowns, series.steps[-1].number)

    for countdown in texts.countdowns:
        if countdown.begun not in drawn and countdown not in moved:
            continue
        is_unnamed = countdown.variable.purpose is Purpose.TIMER
        name = texts.axis.name_timer(countdown) if is_unnamed else countdown.variable.name
        yield Timer(
            lane=countdown.change.owner or 0,
            text=texts.axis.describe(countdown),
            begun=moved.get(countdown, countdown.begun),
            ended=countdown.ended,
            expires=countdown.ending is Ending.EXPIRED,
            look=looks.setdefault(name, TIMER_LOOKS[len(looks) % len(TIMER_LOOKS)]),
        )


def _list_outages(trace: TraceData, lanes: ThreadLanes) -> Iterator[Outage]:
    down: set[int] = set()
    for step in trace.steps:
        down.difference_update(step.restarted)
        for node in step.crashed:
            if node in down and step.is_interrupted:
                continue  # it crashes during its recovery, so its outage goes on
            down.add(node)
            later = trace.steps[step.number :]
            ended = next((other.number for other in later if node in other.restarted), None)
            kind = "byzantine" if step.fault == BYZANTINE else "down"
            for lane in lanes.widen([node]):
                yield Outage(lane, step.number, ended, kind)


def _list_pauses(trace: TraceData, lanes: ThreadLanes) -> Iterator[Outage]:
    """A pause ends when its node resumes or crashes."""
    for v in trace.execution.system.variables if trace.execution else ():
        if v.owner is None or (v.purpose, v.subject) != (Purpose.STATUS, "paused"):
            continue
        for node in range(v.owner.size):
            flags = [False, *(state[v.name][node] for state in trace.states)]
            turns = [n for n, (old, new) in enumerate(pairwise(flags)) if old != new]
            for begun, ended in zip_longest(turns[::2], turns[1::2]):
                for lane in lanes.widen([v.owner.first + node]):
                    yield Outage(lane, begun, ended, "paused")


def _list_partitions(trace: TraceData, lanes: ThreadLanes) -> Iterator[Partition]:
    for step, following in pairwise([*(step for step in trace.steps if step.cut), None]):
        if step and step.cut and step.cut.pairs:
            ended = following.number if following else None
            yield Partition(lanes.widen_cut(step.cut), step.number, ended)


def _list_edges(trace: TraceData) -> Iterator[Edge]:
    for edge in trace.anomaly.dependencies if trace.anomaly else ():
        if len(set(edge.steps)) == 2:
            yield Edge(edge.steps[0], edge.steps[1], edge.kind, edge.because)
    for cause in trace.culprits:
        if cause.overtaken_by is not None:
            yield Edge(cause.step, cause.overtaken_by, RACE, cause.sentence)


# ---------------------------------------------------------------- lane order
# Orders the nodes of a picture from left to right.
#
# Roles that one file declares keep their order, which its author has chosen. The order of imports says
# nothing about a design, so roles from several files are placed where their arrows cross the fewest lanes.


def order_nodes(trace: TraceData, *, moves_components: bool = False) -> list[int]:
    """Return the lanes of a trace from left to right. The nodes of a role stay together.

    Components come last, unless it `moves_components` to their users, or the roles move too.
    """
    lanes = list(range(len(trace.lanes)))
    # The explorer's own path has no name. Its lanes must not move while it grows.
    if not trace.name:
        return lanes
    moves_roles = _has_roles_in_several_files(trace)
    if not (moves_roles or moves_components):
        return lanes

    hidden = set(trace.unrelated) if moves_components else set()
    links = Counter((m.source, m.receiver) for m in trace.messages if m.number not in hidden)
    groups = [lane.role or lane.name for lane in trace.lanes]  # a component has no role

    def list_lanes(order: list[str]) -> list[int]:
        return [lane for group in order for lane in lanes if groups[lane] == group]

    def measure_arrows(order: list[str]) -> int:
        places = {lane: place for place, lane in enumerate(list_lanes(order))}
        length = 0
        for (source, receiver), count in links.items():
            if source in places and receiver in places:
                length += count * abs(places[source] - places[receiver])
        return length

    # Roles are added as they first communicate. Of equally good places, each takes the rightmost.
    by_appearance = [groups[lane] for link in links for lane in link]
    roles = dict.fromkeys(lane.role for lane in trace.lanes if lane.role)
    order = [] if moves_roles else list(roles)
    for group in dict.fromkeys([*by_appearance, *groups]):
        if group in order:
            continue
        choices = [[*order[:place], group, *order[place:]] for place in range(len(order) + 1)]
        order = min(reversed(choices), key=measure_arrows)
    return list_lanes(order)


def _has_roles_in_several_files(trace: TraceData) -> bool:
    """Is there no file with code of every role? Components and shared procedures add further files."""
    files: dict[object, set[str]] = {}
    for action in trace.execution.system.actions if trace.execution else ():
        origin = action.origin
        if origin.role and not origin.fault and is_written(origin.span):
            files.setdefault(origin.role, set()).add(origin.span.source.name)
    return bool(files) and not set.intersection(*files.values())


# ---------------------------------------------------------------- footer
# The sentences and the small print below a brief or normal picture.


def list_reasons(trace: TraceData, texts: Texts) -> Iterator[str]:
    """Yield the explanation, without what the rows say already."""
    captioned = words.list_captioned(trace)
    for reason in words.why(replace(trace, needs=())):
        if reason not in captioned:
            yield texts.relabel(reason)
    for need in trace.needs:
        if need != NO_FAULT:  # a run without faults shows by itself that it needs none
            yield _describe_need(trace, need)


def _describe_need(trace: TraceData, need: Need) -> str:
    """Refer to a required fault by its step, whose row describes it."""
    if need.verdict != "holds" or not need.steps or not need.restriction:
        return need.text
    outcome: str = Phrase(trace.name, " would hold")
    if trace.is_further_kind:
        outcome = "this kind of violation would not occur"
    return fill("trigger in {}: {}, {}", StepRef(need.steps[0]), need.restriction, outcome)


def list_notes(
    trace: TraceData, texts: Texts, story: Story, implied: Collection[int]
) -> Iterator[str]:
    """Yield how to read the values, and what is left out. The `implied` steps need no row."""
    lines = [story.title, story.context, *story.reasons]
    lines += [caption.text for row in story.rows for caption in row.captions]
    lines += [caption.text for caption in (*story.late, *story.end)]
    labels = [tag.text for tag in story.tags]
    labels += [arrow.label for arrow in story.arrows if arrow.forms]
    if patterns := describe_spelling([*lines, *labels]):
        yield Phrase("order of values: ", join(", ", patterns))

    yield from _describe_omitted_lanes(trace, story)
    drawn = {step.number for row in story.rows for step in row.steps}
    hidden = texts.selection.find_messages(Omit.UNRELATED) if story.has_column else ()
    yield from describe_omitted(trace, drawn.union(implied), hidden)

    stated: set[tuple[str, str]] = set()
    for finding in trace.findings:
        if isinstance(finding, Reversal) and story.has_column:
            stated.update((name, str(value)) for name, value in finding.switch.constants)
    unstated = tuple(
        (name, value)
        for name, value in trace.constants
        if (name, value) not in stated or name in trace.overridden
    )
    yield from describe_constants(replace(trace, constants=unstated), [*lines, *trace.reasons])


def _describe_omitted_lanes(trace: TraceData, story: Story) -> Iterator[str]:
    drawn = {story.lanes[lane].node for lane in story.order}
    omitted = [node for node in range(len(trace.lanes)) if node not in drawn]
    if not story.has_column:  # queues and tables need no lanes of their own here
        omitted = [node for node in omitted if trace.lanes[node].role]
    busy = {step.lane for step in trace.steps}
    confirmed = set(trace.bystanders)
    if idle := [story.name_lane(node) for node in omitted if node not in busy]:
        yield Phrase("not drawn (idle): ", join(", ", idle))
    if bystanders := [story.name_lane(node) for node in omitted if node in busy & confirmed]:
        yield Phrase("not drawn (bystanders): ", join(", ", bystanders))
    if others := [story.name_lane(node) for node in omitted if node in busy - confirmed]:
        yield Phrase("not drawn: ", join(", ", others))


# ---------------------------------------------------------------- arrows
# Turns the messages of a trace into the arrows of a picture.

_BRACKETS = ("begin", "commit", "rollback")


def list_arrows(
    trace: TraceData,
    texts: Texts,
    lanes: ThreadLanes,
    lines: Iterable[Caption],
    hidden: Collection[int],
) -> tuple[Arrow, ...]:
    """Return an arrow for each message. The first call to a component in a line stands for the others."""
    messages = [lanes.move_message(message) for message in texts.messages]
    hidden = set(hidden)
    for line in lines:
        calls_by_component: dict[int, list[Message]] = {}
        for number in line.messages:
            receiver = messages[number].receiver
            if not lanes.tracks[receiver].role:
                calls_by_component.setdefault(receiver, []).append(messages[number])
        for calls in calls_by_component.values():
            messages[calls[0].number] = _join_calls(calls)
            hidden.update(call.number for call in calls[1:])

    drawn = [m for m in messages if m.number not in hidden]
    waiting = {*trace.outstanding, *texts.held}
    forms = list_labels(m for m in drawn if m.ended is not None or m.number in waiting)
    for number in list_tested_messages(trace).intersection(forms):
        forms[number] = [abbreviate(messages[number].text)]  # the test may read any field
    for item in drawn:
        if item.queue:
            forms[item.number] = [item.label, elide(item.label)]
    return tuple(
        Arrow(
            number=m.number,
            kind=m.kind,
            label=m.label,
            source=m.source,
            sender=m.sender,
            receiver=m.receiver,
            sent=m.sent,
            ended=m.ended,
            fate=m.fate,
            copy_of=m.copy_of,
            forgery=m.forgery,
            colour=_colour(trace, m),
            emphasis=_emphasise(trace, m),
            is_hidden=m.number in hidden,
            forms=tuple(forms.get(m.number, ())),
            successors=_list_successors(trace, trace.message(m.number)),
            queue=m.queue,
            is_discarded=_is_discarded(trace, m),
        )
        for m in messages
    )


def _list_successors(trace: TraceData, message: Message) -> tuple[int, ...]:
    """Return the messages that take the place of one from before a cycle when the cycle repeats."""
    loop = trace.loop
    if loop is None or message.sent > loop:
        return ()
    of_cycle = (other for other in trace.messages if other.sent > loop)
    return tuple(other.number for other in of_cycle if arrives_in_cycle(other, [message], loop))


def _join_calls(calls: Sequence[Message]) -> Message:
    label: str = join(", ", [m.label for m in calls])
    if len(label) > LONGEST:  # one that names its key or value says most
        main = next((m for m in calls if m.kind not in ("begin", m.label)), calls[0])
        # Without the start and the end of a transaction, its writes would look committed.
        shown = [
            m.label if m is main else m.kind for m in calls if m is main or m.kind in _BRACKETS
        ]
        label = join(", ", shown)
    return replace(calls[0], kind=label, text=str(label), label=label)


def _emphasise(trace: TraceData, message: Message) -> str:
    if message.number in trace.missed:
        return "missed"
    if _is_late(trace, message):
        return "late"
    return "chain" if message.number in trace.chain else ""


def _is_late(trace: TraceData, message: Message) -> bool:
    """Does a message lose a race?"""
    if message.fate != "received" or message.sent == message.ended:
        return False
    losers = {culprit.step for culprit in trace.culprits if culprit.overtaken_by is not None}
    return message.ended in losers


def _is_discarded(trace: TraceData, message: Message) -> bool:
    if message.fate != "received" or message.ended is None:
        return False
    receipt = trace.steps[message.ended]
    return message.number in receipt.received and discards_reply(receipt)


def _colour(trace: TraceData, m: Message) -> str:
    emphasis = _emphasise(trace, m)
    if emphasis == "missed":
        return RED
    is_fault = m.fate == "lost" or m.forger is not None or m.copy_of is not None
    if is_fault or emphasis == "late":
        return ORANGE
    if emphasis == "chain":
        return BLUE
    return INK if m.fate == "received" and not _is_discarded(trace, m) else GREY
