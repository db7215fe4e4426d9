"""The text that diagrams show beside each step."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from itertools import dropwhile, groupby, islice

from dsmc.traces.explanation.origins import Cause, find_origin
from dsmc.traces.record.code import write_code
from dsmc.traces.record.components import is_operation
from dsmc.traces.record.data import Change, Message, Step, TraceData
from dsmc.traces.record.locations import locate
from dsmc.traces.record.messages import arrives_in_cycle
from dsmc.traces.record.phrases import (
    Arguments,
    Code,
    Phrase,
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
from dsmc.traces.record.timers import Ending
from dsmc.traces.selection.picture import list_required
from dsmc.traces.story.decisions import add_arithmetic_lines
from dsmc.traces.story.excerpts import list_mentions
from dsmc.traces.story.model import Caption
from dsmc.traces.story.styles import BROWN, GREEN, GREY, INK, ORANGE, PURPLE, RED, Style
from dsmc.traces.story.texts import Texts
from dsmc.traces.story.thread_lanes import ThreadLanes
from dsmc.traces.wording import words
from dsmc.traces.wording.causes import write_caption
from dsmc.traces.wording.words import is_relevant

DETAIL, CODE = Style("#4b5563"), Style("#0f766e")
#: What did not happen, whatever was in the way.
ABSENT = Style(RED, bold=True)
COLUMNS = 76  # longer text is wrapped
_SOON = 8  # an arrow across more steps is hard to follow back
_FATES = {"received": "delivered", "lost": "lost", "dropped": "dropped", "in flight": "undelivered"}


def describe_omitted(
    trace: TraceData, drawn: Collection[int], hidden: Collection[int]
) -> tuple[str, ...]:
    """Return notes that list the steps that are not `drawn`, and count the hidden messages."""
    omitted = [step.number for step in trace.steps if step.number not in drawn]
    steps = f"step{'s' * (len(omitted) > 1)} {join(', ', map(str, omitted))}"
    notes = [f"not drawn: {steps}"] * bool(omitted)
    messages = f"{len(hidden)} message{'s' * (len(hidden) > 1)}"
    return (*notes, *[f"not drawn (undelivered): {messages}"] * bool(hidden))


def list_changes(texts: Texts, step: Step) -> list[Change]:
    """Return the changes of a step that matter, unless a timer's bar states them. Those that its title
    names are always shown, and so is the only change of a handler.
    """
    shows_all = step.is_summary or (step.received and len(step.changes) == 1)
    barred = [one.change for one in texts.countdowns if one.begun == step.number]
    changes = (
        one for one in step.changes if shows_all or one in step.picks or one not in step.incidental
    )
    if texts.is_picture and not step.thread:  # an unchanged value matters if it may lose an update
        sourced = set().union(*map(list_mentions, step.sources))
        unchanged = (c for c in step.changes if c.was == c.now and c not in step.cited)
        barred += [c for c in unchanged if c.place and c.place.name not in sourced]
    return [one for one in dict.fromkeys(changes) if one not in barred]


def _list_operations(trace: TraceData, step: Step) -> list[int]:
    """The messages to and from the lanes of components. The step's title describes them."""
    return [n for n in step.sent if is_operation(trace, trace.message(n))]


def describe_step(
    trace: TraceData, texts: Texts, step: Step, tagged: Collection[Change] = ()
) -> Iterator[Caption]:
    """The title of a step, then its effects other than messages and the `tagged` changes."""
    earlier = [n for n in step.received if trace.message(n).sent != step.number]
    forged = [n for n in step.received if trace.message(n).forger is not None]
    lost = [n for n in step.lost if trace.message(n).sent != step.number]
    title, tagged = _state_updates(trace, texts, step, tagged)
    if (suspended := _find_suspended(trace, step)) and suspended.number not in texts.repeated:
        title = fill("{} (continuing {})", title, StepRef(suspended.number))
    is_faulty = words.is_faulty(trace, step)
    yield Caption(
        title,
        Style(RED if is_faulty else INK, bold=True),
        (*earlier, *forged, *lost, *_list_operations(trace, step)),
        (step.number,),
    )
    if code := texts.excerpts.get(step.number):
        yield Caption(Phrase("code: ", code), CODE)
    decisions = texts.decisions.get(step.number, ())
    lines = [one for one in add_arithmetic_lines(step, decisions) if one != texts.write_title(step)]
    if lines and (parts := list_parts(lines[0]))[0] == "then ":  # nothing comes before it
        lines[0] = Phrase("after a write, ", *parts[1:])
    for text in lines:
        yield _caption_source(text, title) if text in step.sources else Caption(text, DETAIL)
    for original in (one.number for one in _find_repeated(trace, texts, step)):
        if original not in texts.repeated:
            yield Caption(Phrase("again, as in ", StepRef(original)), Style(PURPLE, bold=True))
    if events := [event for event in step.said if event not in step.stated]:
        yield Caption(join("; ", events), Style(PURPLE))
    for mark in words.marks(trace, step, has_bars=texts.is_picture):
        yield Caption(mark, Style(RED if is_faulty else GREEN))
    if not step.number:
        yield from describe_state(trace, final=False)
    for read in step.reads:  # a handler does not repeat what its node knows of the shared state
        own = (one for one in trace.steps[: step.number] if one.lane == step.lane)
        if step.thread or read.owner is not None or not any(read in one.reads for one in own):
            value = words.change(trace, read, step.lane)
            origin = _name_origin(trace, texts, step, read)
            if origin or not any(_states(text, read) for text in decisions):
                yield Caption(Phrase("reads ", value, origin), DETAIL)
    changes = [c for c in list_changes(texts, step) if c not in tagged]
    for change in sorted(
        (c for c in changes if c.was or c.place or select(c.name, Quorum) or c in step.picks),
        key=lambda c: -1 if c.owner is None or c.owner == step.lane else c.owner,
    ):
        text = words.brief(trace, change, step.lane)
        if not is_relevant(trace, change):
            yield Caption(text, Style(GREY, italic=True) if change.ghost else DETAIL)
        elif step.number:  # the initial state has listed it already
            yield Caption(text, Style(BROWN, step.number == trace.decisive, change.ghost))
    yield from (
        Caption(Phrase("recovers ", equate(one.name, one.now)), DETAIL) for one in step.recovered
    )
    if not step.is_interrupted:  # a crash inside a step comes after its messages
        yield from (Caption(texts.relabel(line), ABSENT) for line in step.absences)
    if step.number == trace.decisive and trace.turning_point:
        yield Caption(
            Phrase("decisive step: from here on, ", trace.turning_point), Style(RED, bold=True)
        )
    yield from (Caption(text, Style(ORANGE, bold=True)) for text in _describe_causes(trace, step))
    if step.error:
        yield Caption(Phrase("error: ", Prose(step.error)), Style(RED, bold=True))
    if (abstract := step.abstract) is not None:
        action, *state = words.describe_abstract(step)
        colour = PURPLE if abstract.allowed else RED
        stutters = step.number and abstract.allowed and not abstract.actions
        yield Caption(action, Style(colour, bold=not stutters))
        yield from (Caption(line, Style(colour)) for line in state if not stutters)


def _caption_source(source: str, title: str) -> Caption:
    """Return a source, without its values if the title has them all by the same names."""
    known = {one.name: str(one.term) for term in list_terms(title) for one in term.items}
    known |= {a.name: str(a.value) for one in select(title, Arguments) for a in one.items}
    code, *names = select(source, Code)
    values = join(", ", [fill("{} = {}", name, known.get(str(name), "")) for name in names])
    return Caption(quote(code) if source == fill("`{}`: {}", code, values) else source, CODE)


def _states(decision: str, read: Change) -> bool:
    """Does a decision have the name and the value of a variable?"""
    return read.name in list_mentions(decision) and find_value(read.now) in list_parts(decision)


def _name_origin(trace: TraceData, texts: Texts, step: Step, read: Change) -> str:
    """Return where a value came from, unless the previous step wrote it. A tick has no row to refer to."""
    origin = trace.execution and read.place and find_origin(trace, locate(read.place), step.number)
    if not origin or origin.step in texts.repeated:
        return ""
    if origin.cause is Cause.CRASH:
        return fill(" (erased in {})", StepRef(origin.step))
    if origin.cause is Cause.WRITE:
        is_recent = origin.step == step.number - 1
        return "" if is_recent else fill(" (since {})", StepRef(origin.step))
    for one in texts.countdowns:
        if (one.change.place, one.ended, one.ending) == (read.place, origin.step, Ending.EXPIRED):
            return f" (expired at {texts.axis.labels[origin.step]})"
    return ""


def _describe_causes(trace: TraceData, step: Step) -> Iterator[str]:
    """Yield the part that a step has in causing the violation."""
    yield from filter(None, (write_caption(trace, one, step.number) for one in trace.findings))
    outcome = f"{trace.name} would hold"
    if trace.is_further_kind:
        outcome = "this kind of violation would not occur"
    for need in list_required(trace):
        if step.number in need.steps[:1]:
            yield f"trigger: {need.restriction}, {outcome}" if need.restriction else need.text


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


def _find_repeated(trace: TraceData, texts: Texts, step: Step) -> Iterator[Step]:
    """Yield the step whose work this one does again, because of a fault or a failure in between."""
    sources = (trace.steps[trace.message(n).sent] for n in step.received)
    is_resent = any(words.is_faulty(trace, s) or s.restarted for s in sources)
    if is_resent or (step.starts_thread and step.operations):
        earlier = reversed(trace.steps[1 : step.number + 1])
        before = dropwhile(lambda s: not (is_resent or words.is_faulty(trace, s)), earlier)
        title = _write_title(trace, texts, step)
        repeats = (s for s in islice(before, 1, None) if _write_title(trace, texts, s) == title)
        yield from islice((s for s in repeats if s.lane == step.lane or step.operations), 1)


def _state_updates(
    trace: TraceData, texts: Texts, step: Step, stated: Collection[Change]
) -> tuple[str, Collection[Change]]:
    """Return the title with values in place of `updates x`, and the changes that need no further line."""
    title = _write_title(trace, texts, step)
    is_bare = step.is_summary and not (step.operations or select(title, Arguments))
    names = {str(one) for part in select(title, Updates) if is_bare for one in part.places}
    shown = [c for c in step.changes if c.was and c.name in names]
    plain = [c for c in shown if not (step.number == trace.decisive and is_relevant(trace, c))]
    return join("; ", [words.brief(trace, c, step.lane) for c in shown]) or title, [*stated, *plain]


def _write_title(trace: TraceData, texts: Texts, step: Step) -> str:
    """Return the title of a step, with the outcome of an `if` that it quotes."""
    if select(step.title, Start):
        return "initial state"
    title = texts.write_plain_title(step)
    if step.is_branch and trace.execution is not None:
        origin = trace.execution.steps[step.number - 1].action.origin
        if list_parts(title)[0] == write_code(origin) and not origin.is_false_edge:
            return Phrase(title, ": yes")
    return title


def describe_state(trace: TraceData, *, final: bool) -> Iterator[Caption]:
    """The variables that the property reads, node by node; `Role.*` if all nodes of a role agree."""
    values: dict[int, list[str]] = {}
    for one in trace.relevant:
        text = equate(one.name, one.now if final else one.was)
        if one.owner is None:
            yield Caption(text, Style(BROWN, italic=one.ghost))
        else:
            values.setdefault(one.owner, []).append(text)
    for role, lanes in groupby(sorted(values), lambda lane: trace.lanes[lane].role):
        lines = {words.who(trace, lane): join(", ", values[lane]) for lane in lanes}
        if role and len(lines) > 1 and len(set(lines.values())) == 1:
            lines = {f"{role}.*": lines.popitem()[1]}
        yield from (Caption(join(": ", [node, text]), Style(BROWN)) for node, text in lines.items())


def describe_traffic(
    trace: TraceData, texts: Texts, step: Step, hidden: Collection[int] = ()
) -> Iterator[Caption]:
    """What a step sends, then the earlier messages that it drops, and what its crash prevents.

    If all its messages arrive soon, they are left to their arrows and to the receiving steps' titles.
    """

    def identify(m: Message) -> tuple[int, str, tuple[int, ...]]:
        return m.sender, m.label, (m.number,) if m.ended == step.number else ()

    omitted = {*hidden, *texts.held, *_list_operations(trace, step)}
    every = [texts.messages[n] for n in step.sent if trace.message(n).copy_of is None]
    sent = [texts.messages[n] for n in words.list_sent(trace, step) if n not in omitted]
    shown = [m for m in sent if m.forger is None and (m.copy_of is None or m.ended == step.number)]
    is_plain = all(m.fate == "received" and 0 < (m.ended or 0) - m.sent <= _SOON for m in shown)
    is_plain &= not words.is_faulty(trace, step)
    is_plain &= not (trace.turning_point and step.number == trace.decisive)  # it may be a choice
    for (sender, label, ending), messages in groupby(shown, identify):
        copies = [m for m in every if identify(m) == (sender, label, ending)] or list(messages)
        ends = [(words.who(trace, m.receiver), _name_fate(trace, m)) for m in copies]
        text = words.sending(trace, step, sender, label, [name for name, _ in ends])
        if ending or not (is_plain or text in map(texts.relabel, step.stated)):
            if len({fate for _, fate in ends}) > 1:
                receivers: list[str] = [fill("{} ({})", name, fate) for name, fate in ends]
                text = words.sending(trace, step, sender, label, receivers)
            elif ends[0][1] != _FATES["received"]:
                text = fill("{} ({}{})", text, "all " if len(ends) > 1 else "", ends[0][1])
            yield Caption(text, DETAIL, ending)
    for m in (texts.messages[n] for n, since in texts.held.items() if since == step.number):
        origin = "" if m.source == step.lane else fill(" from {}", words.who(trace, m.source))
        route = fill("{}{} to {}", m.label, origin, words.who(trace, m.receiver))
        yield Caption(Phrase("the partition holds back ", route), Style(RED), (m.number,))
    for m in (texts.messages[n] for n in step.dropped):
        if m.sent != step.number and m.number not in hidden:
            yield Caption(words.drop(trace, m), Style(GREY), (m.number,))
    if step.is_interrupted:
        yield from (Caption(texts.relabel(line), ABSENT) for line in step.absences)


def _name_fate(trace: TraceData, m: Message) -> str:
    is_later = arrives_in_cycle(trace.message(m.number), trace.messages, trace.loop)
    return "delivered in a later cycle" if is_later else _FATES[m.fate]


def describe_late(trace: TraceData, texts: Texts, lanes: ThreadLanes) -> Iterator[Caption]:
    """The messages in flight that could have avoided the violation. The missed ones stand out."""
    cut = next((step.cut.pairs for step in reversed(trace.steps) if step.cut is not None), ())
    for m in (texts.messages[n] for n in dict.fromkeys((*trace.missed, *trace.awaited))):
        if m.ended is None:
            fate = "cut off" if (m.source, m.receiver) in cut else "still in flight"
            moved = lanes.move_message(m)
            route = lanes.tracks[moved.source].name, lanes.tracks[moved.receiver].name
            yield Caption(
                fill("{} from {} to {} is {}", m.label, *route, fate),
                ABSENT if m.number in trace.missed else DETAIL,
                (m.number,),
            )


def colour_verdict(trace: TraceData) -> str:
    """That a scenario is impossible may be good or bad."""
    return GREEN if trace.is_good else GREY if trace.verdict == "impossible" else RED


def describe_end(trace: TraceData) -> Iterator[Caption]:
    """How the run ends, and the final values that the property reads."""
    ending = words.ending(trace) if trace.name else "current state"  # the explorer's own path
    yield Caption(ending, Style(colour_verdict(trace), bold=True))
    if trace.length:
        yield from describe_state(trace, final=True)
