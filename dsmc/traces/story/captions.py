"""What a diagram can say beside a step, apart from its messages. `column` selects from it by topic."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import groupby
from math import inf

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.traces.explanation.origins import Cause, find_origin
from dsmc.traces.record.code import write_code
from dsmc.traces.record.components import is_operation
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.findings import Reversal
from dsmc.traces.record.locations import locate
from dsmc.traces.record.phrases import (
    Arguments,
    Code,
    Phrase,
    Place,
    Prose,
    Quorum,
    Start,
    StepRef,
    Updates,
    equate,
    fill,
    find_value,
    join,
    list_parts,
    list_terms,
    quote,
    select,
)
from dsmc.traces.record.terms import expand, is_zero
from dsmc.traces.record.timers import Ending
from dsmc.traces.selection.picture import CLOSE, REMOTE, find_outline, measure_change
from dsmc.traces.story.decisions import add_arithmetic_lines
from dsmc.traces.story.excerpts import list_mentions
from dsmc.traces.story.model import Caption, Topic
from dsmc.traces.story.styles import GREEN, GREY, INK, ORANGE, RED, Style
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording import words
from dsmc.traces.wording.absences import CRASHES
from dsmc.traces.wording.causes import write_caption
from dsmc.traces.wording.values import abbreviate
from dsmc.traces.wording.words import is_relevant

DETAIL = Style("#4b5563")
TRIGGER = Style(ORANGE)
VIOLATION = Style(RED)
START = "initial state"


def describe_omitted(
    trace: TraceData, drawn: Collection[int], hidden: Collection[int]
) -> tuple[str, ...]:
    """Return notes that list the steps that are not `drawn`, and count the hidden messages."""
    notes = []
    if omitted := [str(step.number) for step in trace.steps[1:] if step.number not in drawn]:
        noun = "steps" if len(omitted) > 1 else "step"
        notes.append(f"not drawn: {noun} {join(', ', omitted)}")
    if hidden:
        notes.append(f"not drawn (undelivered): {many(len(hidden), 'message')}")
    return tuple(notes)


def list_changes(texts: Texts, step: Step, *, shows_all: bool = False) -> list[Change]:
    """Return the changes of a step that matter, unless a timer's bar states them. Those that its title
    names are always shown, and so is the only change of a handler.
    """
    shows_all |= step.is_summary or bool(step.received and len(step.changes) == 1)
    barred = [timer.change for timer in texts.countdowns if timer.begun == step.number]
    changes = []
    for change in dict.fromkeys(step.changes):
        if change in barred or (texts.is_picture and _is_idle_write(step, change)):
            continue
        if shows_all or change in step.picks or change not in step.incidental:
            changes.append(change)
    return changes


def _is_idle_write(step: Step, change: Change) -> bool:
    """Does a handler assign the value that is there already? In a thread, that may lose an update."""
    if step.thread or change.was != change.now or change in step.cited or change.place is None:
        return False
    return not any(change.place.name in list_mentions(source) for source in step.sources)


def list_operations(trace: TraceData, step: Step) -> list[int]:
    """Return the messages to and from the lanes of components. The step's title describes them."""
    return [n for n in step.sent if is_operation(trace, trace.message(n))]


def describe_step(
    trace: TraceData, texts: Texts, step: Step, tagged: Collection[Change] = ()
) -> Iterator[Caption]:
    """Yield the title of a step, then its effects other than messages and the `tagged` changes."""
    title, stated = _state_updates(trace, texts, step)
    yield _caption_title(trace, texts, step, title)
    yield from _describe_code(trace, texts, step, title)
    yield from _describe_events(trace, texts, step)
    if not step.number:
        yield from describe_state(trace, final=False, with_zeros=not texts.is_picture)
    yield from _describe_reads(trace, texts, step)
    yield from _describe_changes(trace, texts, step, [*tagged, *stated])
    yield from _describe_undone_writes(trace, step)
    yield from _describe_causes(trace, step)
    if not step.is_interrupted:  # a crash inside a step comes after its messages
        yield from describe_absences(texts, step)
    if step.number == trace.decisive and trace.turning_point:
        text = Phrase("from here on, ", trace.turning_point)
        yield Caption(text, VIOLATION, topic=Topic.VIOLATION)
    if step.error:
        yield Caption(Phrase("error: ", Prose(step.error)), VIOLATION, topic=Topic.VIOLATION)
    yield from _describe_abstract(trace, step)


def is_statement(step: Step) -> bool:
    """Is it a plain statement of a process, and no receipt, operation or fault?"""
    is_notable = step.received or step.operations or step.said or step.fault
    return step.thread is not None and not step.starts_thread and not is_notable


def has_event_label(trace: TraceData, step: Step) -> bool:
    """Does a label on a lane show what the step does in a history?"""
    return any(tag.step == step.number for tag in trace.tags)


def _caption_title(trace: TraceData, texts: Texts, step: Step, title: str) -> Caption:
    """Return the first line of a step. The arrows that it receives end there."""
    earlier = [n for n in step.received if trace.message(n).sent != step.number]
    forged = [n for n in step.received if trace.message(n).forger is not None]
    lost = [n for n in step.lost if trace.message(n).sent != step.number]
    arrows = (*earlier, *forged, *lost, *list_operations(trace, step))

    is_crash_explained = texts.is_picture and describe_crash(step)
    if is_crash_explained and step.interrupted_in and not step.operations:
        title = texts.relabel(step.interrupted_in)
    elif texts.is_picture and (label := _find_statement_label(trace, step)):
        title = label
    suspended = _find_suspended(trace, step)
    if suspended and suspended.number not in texts.repeated:
        title = fill("{} (continuing {})", title, StepRef(suspended.number))
    colour = ORANGE if words.is_faulty(trace, step) else INK
    return Caption(title, Style(colour, bold=not is_statement(step)), arrows, (step.number,))


def _find_statement_label(trace: TraceData, step: Step) -> str:
    """Return the label of a statement, if its title adds only events that the lane shows too."""
    if trace.execution is None or not step.number or not has_event_label(trace, step):
        return ""
    label = join(": ", trace.execution.steps[step.number - 1].action.origin.labels)
    return label if step.plain_title == join(": ", [label, join("; ", step.said)]) else ""


def _list_reversals(trace: TraceData, step: Step) -> list[Reversal]:
    reversals = (finding for finding in trace.findings if isinstance(finding, Reversal))
    return [reversal for reversal in reversals if reversal.step == step.number]


def _describe_code(trace: TraceData, texts: Texts, step: Step, title: str) -> Iterator[Caption]:
    """Yield what a step tests and computes. A decision that a replay has reversed replaces its tests."""
    test_topic = Topic.REPEAT if _list_reversals(trace, step) else Topic.TEST
    if guard := texts.excerpts.get(step.number):
        yield Caption(quote(guard), DETAIL, topic=test_topic, distance=REMOTE)

    distances = dict(step.distances)
    lines = add_arithmetic_lines(step, texts.decisions.get(step.number, ()))
    lines = [line for line in lines if line != texts.write_title(step)]
    for line in lines:
        distance = min(distances.get(line, 0), REMOTE)
        if line in step.sources:
            text = _drop_known_values(line, title)
            yield Caption(text, DETAIL, topic=Topic.SOURCE, distance=distance)
        elif line in step.branches:
            opening, *rest = list_parts(line)
            if opening == "when ":  # that the step happens shows already that its guard holds
                distance += CLOSE
            follows_nothing = opening == "then " and line == lines[0]
            text = Phrase("after an assignment, ", *rest) if follows_nothing else line
            topic = Topic.REPEAT if _is_restated(texts, step, line) else test_topic
            yield Caption(text, DETAIL, topic=topic, distance=distance)
        else:
            yield Caption(line, DETAIL, topic=Topic.ARITHMETIC)


def _is_restated(texts: Texts, step: Step, test: str) -> bool:
    """Is a test part of a longer one in its step, or shown with this outcome both earlier and later?"""
    quoted = set(select(test, Code))
    if any(quoted < set(select(other, Code)) for other in texts.decisions[step.number]):
        return True
    steps = texts.steps_by_test[find_outline(test)]
    return step.number not in (steps[0], steps[-1], *texts.marked)


def _describe_events(trace: TraceData, texts: Texts, step: Step) -> Iterator[Caption]:
    """Yield the events of a step, and what its fault does to the nodes."""
    original = _find_repeated(trace, texts, step)
    if original and original.number not in texts.repeated:
        text = Phrase("again, as in ", StepRef(original.number))
        yield Caption(text, DETAIL, topic=Topic.EVENT)
    if events := [event for event in step.said if event not in step.stated]:
        is_labelled = has_event_label(trace, step)
        yield Caption(
            join("; ", events), DETAIL, topic=Topic.REPEAT if is_labelled else Topic.EVENT
        )
    if texts.is_picture and _list_reversals(trace, step):
        step = replace(step, erases=())
    for mark in words.marks(trace, step, has_bars=texts.is_picture):
        yield Caption(mark, DETAIL, topic=Topic.EVENT)


def _describe_reads(trace: TraceData, texts: Texts, step: Step) -> Iterator[Caption]:
    """Yield the values that a step reads or recovers, unless another of its lines has them."""
    lines = [cause.text for cause in _describe_causes(trace, step)]
    if not _list_reversals(trace, step):
        lines += texts.decisions.get(step.number, ())
    replaced = {(change.place, change.was) for change in list_changes(texts, step)}

    facts = []
    for read in step.reads:
        if _is_known(trace, step, read):
            continue
        value = words.change(trace, read, step.lane)
        is_stated = (read.place, read.now) in replaced or any(_states(line, read) for line in lines)
        if origin := _name_origin(trace, texts, step, read):
            facts.append(Phrase("reads ", value, origin))
        elif not is_stated:
            facts.append(Phrase("reads ", value))
    if recovered := [equate(kept.name, kept.now) for kept in step.recovered]:
        facts.append(Phrase("recovers ", join(", ", recovered)))
    for fact in facts:
        yield Caption(fact, DETAIL, topic=Topic.READ, distance=CLOSE)


def _is_known(trace: TraceData, step: Step, read: Change) -> bool:
    """Does a handler read a shared value that its node has read before?"""
    if step.thread or read.owner is not None:
        return False
    earlier = trace.steps[: step.number]
    return any(read in other.reads for other in earlier if other.lane == step.lane)


def _describe_changes(
    trace: TraceData, texts: Texts, step: Step, stated: Collection[Change]
) -> Iterator[Caption]:
    """Yield the changes that are not `stated` elsewhere, those of other nodes last."""

    def rank_owner(change: Change) -> int:
        return -1 if change.owner is None or change.owner == step.lane else change.owner

    # A mark says that the step matters, so its row must show what it does.
    has_other_effect = stated or step.fault or has_event_label(trace, step)
    shows_all = step.number in texts.marked and not has_other_effect
    for change in sorted(list_changes(texts, step, shows_all=shows_all), key=rank_owner):
        quorums = select(change.name, Quorum)
        is_local_name = not (change.was or change.place or quorums or change in step.picks)
        is_in_initial_state = not step.number and is_relevant(trace, change)
        if change in stated or is_local_name or is_in_initial_state:
            continue
        counts_arrows = any(not quorum.is_reached for quorum in quorums)
        yield Caption(
            words.brief(trace, change, step.lane),
            replace(DETAIL, italic=change.ghost),
            topic=Topic.REPEAT if counts_arrows else Topic.CHANGE,
            distance=min(rank_change(trace, step, change), REMOTE if shows_all else inf),
            is_reserved=shows_all,
        )


def _describe_undone_writes(trace: TraceData, step: Step) -> Iterator[Caption]:
    """Yield the variables that a step assigns and then restores. They have no change to show."""
    for write in step.repeated_writes:
        if write.change.was == write.change.now:
            text = abbreviate(words.describe_repeated_write(trace, write, step.lane))
            distance = measure_change(trace, step, write.change)
            yield Caption(text, DETAIL, topic=Topic.CHANGE, distance=distance)


def rank_change(trace: TraceData, step: Step, change: Change) -> float:
    """Return the distance of a change. One that nothing reads is shown only for want of other effects."""
    if is_relevant(trace, change) or change in step.picks or change in step.deciding:
        return 0
    distance = measure_change(trace, step, change)
    has_other_effect = step.fault or step.sent or has_event_label(trace, step)
    return distance if has_other_effect else min(distance, REMOTE)


def describe_absences(texts: Texts, step: Step) -> Iterator[Caption]:
    """Yield what fails to happen. If that is only the arrival of a message, its arrow shows it."""
    for absence in step.absences:
        text = abbreviate(texts.relabel(_shorten_crash(step, absence) or absence))
        adds_to_arrow = CRASHES in list_parts(absence) or select(absence, Code)
        yield Caption(text, TRIGGER, topic=Topic.ABSENCE if adds_to_arrow else Topic.REPEAT)


def describe_crash(step: Step) -> str:
    """Return `crashes before …`, if the trace says what the crash of the acting node prevents."""
    crashes = (_shorten_crash(step, absence) for absence in step.absences)
    return next(filter(None, crashes), "")


def describe_losses(trace: TraceData, step: Step) -> str:
    """Return `loses …`, if the crash that interrupts a step undoes writes that are read later."""
    own = (write for write in step.unsynced if write.owner == step.lane)
    lost = (write for write in own if write.was != write.now)
    unsynced = [write.name for write in lost if measure_change(trace, step, write) < inf]
    if unsynced and step.is_interrupted:
        return Phrase("loses an unsynced write to ", join(", ", unsynced))
    return Phrase("loses volatile ", join(", ", step.erases)) if step.erases else ""


def _shorten_crash(step: Step, absence: str) -> str:
    """Return an absence from its verb on, if it is about a crash of the acting node; else nothing."""
    parts = list_parts(absence)
    if CRASHES not in parts or step.crashed != (step.lane,):
        return ""
    return Phrase(*parts[parts.index(CRASHES) :])


def _describe_abstract(trace: TraceData, step: Step) -> Iterator[Caption]:
    """Yield what the abstract spec of a refinement does, and those of its variables that change."""
    abstract = step.abstract
    if abstract is None:
        return
    earlier = trace.steps[step.number - 1] if step.number else None
    action, *state = words.describe_abstract(step, earlier)
    if step.number and abstract.allowed and not abstract.actions:
        yield Caption(action, DETAIL, topic=Topic.REPEAT)
        return
    text = join(": ", [action, join(", ", state)]) if state else action
    if abstract.allowed:
        yield Caption(text, DETAIL, topic=Topic.ABSTRACT, short_text=action)
    else:
        yield Caption(text, VIOLATION, topic=Topic.VIOLATION)


def _drop_known_values(source: str, title: str) -> str:
    """Return a source, without its values if the title has them all by the same names."""
    known = {field.name: str(field.term) for term in list_terms(title) for field in term.items}
    for arguments in select(title, Arguments):
        known |= {argument.name: str(argument.value) for argument in arguments.items}
    code, *names = select(source, Code)
    values = join(", ", [fill("{} = {}", name, known.get(str(name), "")) for name in names])
    return quote(code) if source == fill("`{}`: {}", code, values) else source


def _states(decision: str, read: Change) -> bool:
    """Does a decision have the name and the value of a variable?"""
    values = map(str, list_terms(decision))
    names = list_mentions(decision).union(map(str, select(decision, Place)))
    return read.name in names and read.now in values


def _name_origin(trace: TraceData, texts: Texts, step: Step, read: Change) -> str:
    """Return where a value came from, unless the previous step wrote it. A tick has no row to refer to."""
    if trace.execution is None or read.place is None:
        return ""
    origin = find_origin(trace, locate(read.place), step.number)
    if not origin or origin.step in texts.repeated:
        return ""
    if origin.cause is Cause.CRASH:
        return fill(" (erased in {})", StepRef(origin.step))
    if origin.cause is Cause.WRITE:
        is_recent = origin.step == step.number - 1
        return "" if is_recent else fill(" (since {})", StepRef(origin.step))
    for timer in texts.countdowns:
        expires_there = timer.ending is Ending.EXPIRED and timer.ended == origin.step
        if expires_there and timer.change.place == read.place:
            return f" (expired at {texts.axis.labels[origin.step]})"
    return ""


def _describe_causes(trace: TraceData, step: Step) -> Iterator[Caption]:
    """Yield what replays have found out about a step."""
    for finding in trace.findings:
        if text := write_caption(trace, finding, step.number):
            short_text = ""
            if isinstance(finding, Reversal):
                short_text = write_caption(trace, replace(finding, overruled=()), step.number)
            yield Caption(text, TRIGGER, topic=Topic.FINDING, short_text=short_text)


def _find_suspended(trace: TraceData, step: Step) -> Step | None:
    """Return the previous step of a thread, if its node has since taken steps outside any thread."""
    if step.thread is None or step.starts_thread or step.received or step.silent:
        return None
    is_interrupted = False
    for earlier in (trace.steps[n] for n in reversed(range(step.number))):
        if earlier.lane == step.lane and not earlier.silent:
            if earlier.thread == step.thread:
                return earlier if is_interrupted else None
            if earlier.crashed:
                break
            is_interrupted |= earlier.thread is None
    return None


def _find_repeated(trace: TraceData, texts: Texts, step: Step) -> Step | None:
    """Return the step whose work this one does again, because of a fault or a failure in between."""
    senders = (trace.steps[trace.message(number).sent] for number in step.received)
    is_resent = any(words.is_faulty(trace, sender) or sender.restarted for sender in senders)
    if not is_resent and not (step.starts_thread and step.operations):
        return None

    title = _write_title(trace, texts, step)
    has_passed_fault = is_resent or words.is_faulty(trace, step)
    for earlier in reversed(trace.steps[1 : step.number]):
        may_repeat = has_passed_fault and (earlier.lane == step.lane or step.operations)
        if may_repeat and _write_title(trace, texts, earlier) == title:
            return earlier
        has_passed_fault |= words.is_faulty(trace, earlier)
    return None


def _state_updates(trace: TraceData, texts: Texts, step: Step) -> tuple[str, list[Change]]:
    """Return the title with values in place of `updates x`, and the changes that it then states."""
    title = _write_title(trace, texts, step)
    if not step.is_summary or step.operations or select(title, Arguments):
        return title, []
    names = {str(place) for updates in select(title, Updates) for place in updates.places}
    stated = [change for change in step.changes if change.was and change.name in names]
    values = join("; ", [words.brief(trace, change, step.lane) for change in stated])
    return values or title, stated


def _write_title(trace: TraceData, texts: Texts, step: Step) -> str:
    """Return the title of a step, with the outcome of an `if` that it quotes."""
    if select(step.title, Start):
        return START
    title = texts.write_plain_title(step)
    if step.is_branch and trace.execution is not None:
        origin = trace.execution.steps[step.number - 1].action.origin
        if list_parts(title)[0] == write_code(origin) and not origin.is_false_edge:
            return Phrase(title, ": yes")
    return title


def describe_state(trace: TraceData, *, final: bool, with_zeros: bool = True) -> Iterator[Caption]:
    """Yield the variables that the property reads, node by node; `Role.*` if all nodes of a role agree."""
    values: dict[int, list[str]] = {}
    for variable in trace.relevant:
        text = variable.now if final else variable.was
        value = find_value(text)
        if not with_zeros and value is not None and is_zero(expand(value)):
            continue
        equation = equate(variable.name, text)
        if variable.owner is None:
            yield Caption(equation, replace(DETAIL, italic=variable.ghost), topic=Topic.CHANGE)
        else:
            values.setdefault(variable.owner, []).append(equation)

    for role, lanes in groupby(sorted(values), lambda lane: trace.lanes[lane].role):
        lines = {words.who(trace, lane): join(", ", values[lane]) for lane in lanes}
        has_all_nodes = len(lines) == sum(lane.role == role for lane in trace.lanes)
        if role and has_all_nodes and len(lines) > 1 and len(set(lines.values())) == 1:
            lines = {f"{role}.*": lines.popitem()[1]}
        for node, line in lines.items():
            yield Caption(join(": ", [node, line]), DETAIL, topic=Topic.CHANGE)


def colour_verdict(trace: TraceData) -> str:
    """That a scenario is impossible may be good or bad."""
    return GREEN if trace.is_good else GREY if trace.verdict == "impossible" else RED


def describe_end(trace: TraceData) -> Iterator[Caption]:
    """Yield how the run ends, and the final values of the property. The headline may have both."""
    has_headline = words.has_own_title(trace)
    ending = words.ending(trace) if trace.name else "current state"  # the explorer's own path
    topic = Topic.REPEAT if has_headline and trace.loop is None else Topic.VIOLATION
    yield Caption(ending, Style(colour_verdict(trace)), topic=topic)
    if trace.length:
        for caption in describe_state(trace, final=True):
            yield replace(caption, topic=Topic.REPEAT) if has_headline else caption
