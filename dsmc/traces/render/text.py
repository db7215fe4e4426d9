"""A trace as plain text: each step with its node, what changed, what was sent."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from operator import attrgetter

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.traces.explanation.steps import find_test
from dsmc.traces.formats import Detail
from dsmc.traces.record.code import find_written
from dsmc.traces.record.components import uses_components
from dsmc.traces.record.data import Message, Step, TraceData
from dsmc.traces.record.phrases import Code, Phrase, fill, join, list_parts, select
from dsmc.traces.record.terms import Shown, Term
from dsmc.traces.record.timers import counts_down
from dsmc.traces.render.entries import Entry, write_margin
from dsmc.traces.render.shown_values import list_shown_lines
from dsmc.traces.selection.picture import find_marked, list_kept, select_lines
from dsmc.traces.story.decisions import add_arithmetic_lines
from dsmc.traces.story.repetitions import (
    Repetition,
    describe_repetition,
    find_repetitions,
    list_net_changes,
)
from dsmc.traces.story.thread_lanes import ThreadLanes
from dsmc.traces.wording import words
from dsmc.traces.wording.values import describe_spelling, shorten_records
from dsmc.traces.wrapping import LONGEST_LINE, wrap_lines

#: On a terminal, more consecutive ticks than this share one entry.
_TICKS = 5
#: It folds repeated rounds only if they have at least so many steps.
_REPEATED_STEPS = 20
_get_setting = attrgetter("lanes", "constants", "messages")
_get_facts = attrgetter("lane", "action", "labels", "changes", "said", "leap", "error", "abstract")


def render(trace: TraceData, detail: Detail = Detail.NORMAL) -> str:
    """The text, ended by a newline."""
    if detail is Detail.BRIEF:
        from dsmc.traces.render.brief_text import render_brief

        return wrap_lines(render_brief(trace), LONGEST_LINE)
    return wrap_lines(_frame(trace, _list_run(trace, detail), detail), LONGEST_LINE)


def render_for_terminal(
    trace: TraceData, detail: Detail = Detail.NORMAL, earlier: TraceData | None = None
) -> str:
    """The same, with the run as `render_run` gives it."""
    if detail is Detail.BRIEF:
        return render(trace, detail)
    return _frame(trace, render_run(trace, detail, earlier), detail)


def render_run(trace: TraceData, detail: Detail, earlier: TraceData | None = None) -> list[str]:
    """Return the lines of the steps, or a reference to an `earlier` trace that has the same run.

    The normal level has one entry for a long wait and one for many similar rounds, and is `printed`
    in a shorter form.
    """
    if earlier:
        return [_refer_to(earlier), *_list_other_absences(trace, earlier)]
    if detail is not Detail.NORMAL:
        return _list_run(trace, detail)

    lanes = ThreadLanes(trace, trace.steps)
    entries = _list_entries(trace, _fold_steps(trace), lanes, detail, find_decisive_steps(trace))
    if uses_components(trace) or any(step.thread for step in trace.recorded):
        from dsmc.traces.render.design_text import condense_entries

        entries = condense_entries(trace, entries)
    run = _write_entries(trace, (join_effects(trace, entry) for entry in entries), lanes)
    return _add_ending(trace, run, list_awaited(trace), detail)


def _fold_steps(trace: TraceData) -> list[Step]:
    folds = [one for one in find_repetitions(trace) if len(one.steps) >= _REPEATED_STEPS]
    entries = {one.steps[-1]: _fold_rounds(trace, one) for one in folds}
    hidden = {number for one in folds for number in one.steps[:-1]}
    steps: list[Step] = []
    ticks: list[Step] = []
    for step in (entries.get(one.number, one) for one in trace.steps if one.number not in hidden):
        ticks.append(step)
        if not step.is_merged:
            is_long = sum(tick.leap or 1 for tick in ticks) > _TICKS and not step.leap
            steps += [_fold(ticks)] if is_long else ticks
            ticks = []
    return steps


def find_same_run(trace: TraceData, printed: Iterable[TraceData]) -> TraceData | None:
    """Return a trace that has `printed` the same run, if there is one."""
    return next((earlier for earlier in printed if _is_same_run(trace, earlier)), None)


def cite_repeated_anomaly(trace: TraceData, printed: Iterable[TraceData]) -> str:
    """Return only a reference if the same anomaly and run are `printed` already, else nothing.

    The same run is not enough at the brief level, where each property selects its own steps.
    """
    if trace.diagnosis is None:
        return ""
    for earlier in printed:
        anomaly = earlier.diagnosis.sentence if earlier.diagnosis else None
        if anomaly == trace.diagnosis.sentence and _is_same_run(trace, earlier):
            return f"{trace.headline}\n{_refer_to(earlier)}\n"
    return ""


def _refer_to(earlier: TraceData) -> str:
    if earlier.is_in_smaller_instance:
        return "  the steps are the same as in the smaller instance above"
    return f"  the run is the same as for {earlier.subject or earlier.property_name} above"


def _list_other_absences(trace: TraceData, earlier: TraceData) -> Iterator[str]:
    """Yield the missing writes that matter only to the later property of a shared run."""
    for step, printed in zip(trace.steps, earlier.steps, strict=True):
        for absence in step.absences:
            if absence not in printed.absences:
                yield f"    at step {step.number}, {shorten_records(absence)}"


def _is_same_run(trace: TraceData, other: TraceData) -> bool:
    """Compare what happens, and not how each property explains it. An initial state is no run."""
    if not trace.length or (trace.length, trace.loop) != (other.length, other.loop):
        return False
    if other.is_in_smaller_instance:  # its nodes have other lanes, and its values other types
        return _list_titles(trace) == _list_titles(other)
    if _get_setting(trace) != _get_setting(other):
        return False
    return list(map(_get_facts, trace.steps)) == list(map(_get_facts, other.steps))


def _list_titles(trace: TraceData) -> list[tuple[str, str]]:
    """Return the node and the title of each step."""
    return [(words.who(trace, step.lane), step.title) for step in trace.steps]


def _fold_rounds(trace: TraceData, one: Repetition) -> Step:
    """Return a step of no node that stands for some rounds."""
    title = "{} ({})".format(*describe_repetition(one))
    changes = tuple(list_net_changes(trace, one, only_relevant=False))
    return Step(one.steps[-1], None, title, "", "", "", "", (), (), (), (), changes)


def _fold(ticks: Sequence[Step]) -> Step:
    """Return the last tick, with the first and last value of everything that the ticks change."""
    first = {(one.owner, one.name): one for tick in reversed(ticks) for one in tick.changes}
    last = {(one.owner, one.name): one for tick in ticks for one in tick.changes}
    changes = tuple(replace(one, was=first[key].was) for key, one in last.items())
    folded = replace(ticks[-1], title=words.title_ticks(ticks[-1].title, ticks), changes=changes)
    is_one_clock = all(tick.lane == folded.lane for tick in ticks)
    return folded if is_one_clock else replace(folded, lane=None, place="")


def _list_run(trace: TraceData, detail: Detail) -> list[str]:
    lanes = ThreadLanes(trace, trace.steps)
    entries = _list_entries(trace, trace.steps, lanes, detail)
    if detail is Detail.NORMAL and uses_components(trace):
        from dsmc.traces.render.design_text import condense_entries

        entries = condense_entries(trace, entries)
    return _add_ending(trace, _write_entries(trace, entries, lanes), trace.messages, detail)


def _add_ending(
    trace: TraceData, run: Sequence[str], messages: Iterable[Message], detail: Detail
) -> list[str]:
    """Add to the lines of a run how to read its values, and which of some messages are still in flight."""
    ending: list[str] = []
    if waiting := words.in_flight(trace, messages):
        ending += ["  still in flight:", *(Phrase("    ", line) for line in waiting)]
    if detail is not Detail.FULL and (patterns := describe_spelling([*run, *ending])):
        ending.insert(0, f"  order of values: {', '.join(patterns)}")
    return shorten([*run, "", *ending], detail)


def shorten(lines: Iterable[str], detail: Detail) -> list[str]:
    """Return lines with their records in the short form, except at the full level."""
    return list(lines if detail is Detail.FULL else map(shorten_records, lines))


def _frame(trace: TraceData, run: Sequence[str], detail: Detail) -> str:
    """Put the heading above the lines of a run, and the explanation below them."""
    lines = [trace.diagnosis.sentence] if trace.diagnosis else []
    lines.append(trace.headline)
    if trace.doc:
        lines += [f"  ({words.summarise(trace.doc)})"]
    lines.append("")
    lines += [*run, *shorten(_end(trace), detail)]
    return "\n".join(line.rstrip() for line in lines) + "\n"


def render_steps(trace: TraceData, steps: Sequence[Step]) -> list[str]:
    """Return the lines of some of a trace's steps, with their records spelled out."""
    lanes = ThreadLanes(trace, trace.steps)
    return _write_entries(trace, _list_entries(trace, steps, lanes, Detail.NORMAL), lanes)


def _list_entries(
    trace: TraceData,
    steps: Sequence[Step],
    lanes: ThreadLanes,
    detail: Detail,
    marked: Collection[int] | None = None,
) -> list[Entry]:
    entries = []
    decisions = list_kept(select_lines(trace, marked))
    earlier = None  # the last step that has shown the state of an abstract spec
    for step in steps:
        stated = decisions.get(step.number, []) if step.distances else []
        if detail is Detail.FULL:
            stated = [*step.branches, *step.sources]
        has_own_lane = lanes.name_actor(step) != words.who(trace, step.lane)
        title = step.plain_title if has_own_lane else step.title
        entries.append(Entry(step, title, _list_lines(trace, step, stated, earlier), step.number))
        if step.abstract:
            earlier = step
    return entries


def _write_entries(trace: TraceData, entries: Iterable[Entry], lanes: ThreadLanes) -> list[str]:
    lines: list[str] = []
    width = max((len(track.name) for track in lanes.tracks), default=0)
    previous = -1
    for step, title, inside, last in entries:
        margin = write_margin(step.number, last, "!" if step.fault else " ")
        place = f"   [{step.place}]" if step.place else ""
        lines.append(Phrase(f"{margin} {lanes.name_actor(step):<{width}}  ", title, place))
        shown = list_shown_lines(trace, range(previous + 1, last + 1))
        lines += _indent([*inside, *shown], width)
        previous = last
        if last == trace.loop:
            lines.append(f"       == {words.goes_on(trace)} ==")
    return lines


def _list_lines(
    trace: TraceData, step: Step, decisions: list[str], earlier: Step | None
) -> list[str]:
    """Return the lines below the title of a step."""
    if step.is_merged and not (step.changes or step.abstract):  # most of a long wait
        return []
    inside = [*add_arithmetic_lines(step, decisions), *step.said, *words.marks(trace, step)]
    inside += [*_list_changes(trace, step), *words.sends(trace, step), *words.drops(trace, step)]
    inside = [effect for effect in inside if effect not in step.stated]
    inside += step.absences
    if step.error:
        inside.append(f"error: {step.error}")
    abstract = words.describe_abstract(step, earlier)
    inside += [Phrase("|   " if n else "| ", line) for n, line in enumerate(abstract)]
    return inside


def _indent(lines: Iterable[str], width: int) -> list[str]:
    """Put lines below the title of a step, given the width of the column of nodes."""
    return [Phrase(" " * (width + 9), line) for line in lines]


def _list_changes(trace: TraceData, step: Step) -> list[str]:
    """Return the lines of a step's changes. The timers of a tick share one."""
    lines = words.list_changes(trace, step)
    is_tick = (
        trace.execution and step.number and counts_down(trace.execution.steps[step.number - 1])
    )
    return [join("; ", lines)] if is_tick and lines else lines


def _end(trace: TraceData) -> list[str]:
    details = trace.diagnosis.details if trace.diagnosis else ()
    facts = [*trace.reasons, *words.describe_buffers(trace)]
    facts += [detail for detail in details if detail not in trace.reasons]
    reasons = [Phrase("    ", fact) for fact in facts]
    outcome = f"  {words.outcome(trace)}" + (":" if reasons else ".")
    return [outcome, *reasons, *(Phrase("  ", cause) for cause in words.list_causes(trace))]


# ---------------------------------------------------------------- printed
# Shortens the run that a report prints. The trace's own file, and the full level, are longer.
#
# The effects of a step share a line, as in `term: 1 → 2; sends Vote to Server.2`. Lines that only repeat a
# value are left out, and so are the guards that the picture of the run leaves out.

#: The effects of a step share a line while it stays this short.
_LONGEST_LINE = 100


def find_decisive_steps(trace: TraceData) -> set[int]:
    """Return the steps that keep all their conditions. Any test of a handler or thread may be the bug."""
    testing = {step.number for step in trace.explained if step.received or find_test(trace, step)}
    return find_marked(trace) | testing


def list_awaited(trace: TraceData) -> list[Message]:
    """Return the messages that matter if they are still in flight at the end."""
    if trace.findings:  # replays have tested them
        return [trace.message(number) for number in sorted(trace.outstanding)]
    return [message for message in trace.messages if message.number not in trace.unrelated]


def join_effects(trace: TraceData, entry: Entry) -> Entry:
    """Return an entry whose events, changes and messages share lines, without the echoes."""
    step = entry.step
    echoes = _list_echoes(trace, entry)
    effects = [*step.said, *words.marks(trace, step), *words.list_changes(trace, step)]
    effects += words.sends(trace, step)

    lines: list[str] = []
    follows_effect = False
    for line in entry.lines:
        if line in echoes:
            continue
        joined = join("; ", [*lines[-1:], line])
        if follows_effect and line in effects and len(shorten_records(joined)) <= _LONGEST_LINE:
            lines[-1] = joined
        else:
            lines.append(line)
        follows_effect = line in effects
    return entry._replace(lines=lines)


def _list_echoes(trace: TraceData, entry: Entry) -> list[str]:
    """Return the lines that repeat the assignment in the title, or the fields of a message."""
    step = entry.step
    echoes = []
    for change in step.changes:
        if entry.title == fill("{} := {}", change.name, change.now):
            echoes.append(words.change(trace, change, step.lane))

    # Where a write is missing, it matters which stale variable a field comes from.
    if not step.absences and step.number not in find_marked(trace):
        echoes += filter(_only_copies_fields, step.sources)
    return echoes


def _only_copies_fields(line: str) -> bool:
    """Is a line about a statement that sends, and without a calculation?"""
    statement, *_ = select(line, Code)
    sends = isinstance(find_written(statement.span), ast.Send | ast.Reply | ast.Broadcast)
    return sends and not any(isinstance(part, Shown | Term) for part in list_parts(line))
