"""Finds the periodic exchanges of a timed run that change nothing but timers.

A round is a set of steps that messages connect, or that one thread takes without waiting for time.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import chain, pairwise
from typing import NamedTuple

from dsmc.base.plurals import many
from dsmc.ir.system import Kind, Purpose, Storage
from dsmc.traces.record.data import Change, Execution, Step, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import Place, fill, join
from dsmc.traces.record.timers import Countdown, counts_down, list_ticking
from dsmc.traces.story.model import Caption, Topic
from dsmc.traces.story.repetitions import is_crowded
from dsmc.traces.story.styles import GREY, Style
from dsmc.traces.story.texts import Texts
from dsmc.traces.wording import words

#: Fewer steps are as short as the row that would replace them.
_FEWEST = 3

Round = list[Step]


class Series(NamedTuple):
    """Successive rounds of one timeout or thread. They share a row, at their last step."""

    rounds: int
    steps: list[Step]
    #: The countdowns that its last round starts, and that outlast it. Their bars start at its row.
    countdowns: list[Countdown]


def find_series(
    trace: TraceData, countdowns: Sequence[Countdown], kept: Collection[int]
) -> list[Series]:
    """Return the series to fold. None has a `kept` step, or a step of a cycle."""
    run = trace.execution
    if run is None or is_crowded(trace) or not any(map(counts_down, run.steps)):
        return []
    rounds = _list_rounds(trace, run)
    counts = Counter(_identify_starter(steps) for steps in rounds)
    end = trace.length - 1 if trace.loop is None else min(trace.loop, trace.length - 1)

    idle_by_starter: dict[object, list[Round]] = {}
    for steps in rounds:
        starter = _identify_starter(steps)
        may_fold = steps[-1].number <= end and not any(step.number in kept for step in steps)
        if may_fold and counts[starter] > 1 and _is_idle(trace, run, steps):
            idle_by_starter.setdefault(starter, []).append(steps)

    all_series: list[Series] = []
    for alike in idle_by_starter.values():
        all_series += _split(trace, run, alike, countdowns)
    return [series for series in all_series if len(series.steps) >= _FEWEST]


def _identify_starter(steps: Round) -> object:
    """Return a key for the thread or the timeout that begins a round."""
    first = steps[0]
    return first.lane, first.thread or (first.action, first.labels)


def _list_rounds(trace: TraceData, run: Execution) -> list[Round]:
    """Return the rounds, without the one that the start begins."""
    groups: dict[int, set[int]] = {0: {0}}  # the steps that are in one round with each step
    latest_of_thread: dict[object, int] = {}
    latest_tick = 0
    for step, taken in zip(trace.steps[1:], run.steps, strict=True):
        if counts_down(taken):
            latest_tick = step.number
            continue
        predecessors = [trace.message(number).sent for number in step.received]
        if step.thread is not None:
            previous = latest_of_thread.get((step.lane, step.thread), 0)
            has_waited_for_time = previous <= latest_tick and not step.received
            if previous and not step.starts_thread and not has_waited_for_time:
                predecessors.append(previous)
            latest_of_thread[step.lane, step.thread] = step.number
        group = {step.number}.union(*(groups.get(number, ()) for number in predecessors))
        groups |= dict.fromkeys(group, group)

    firsts = sorted({min(group) for group in groups.values()} - {0})
    return [[trace.steps[n] for n in sorted(groups[first])] for first in firsts]


def _is_idle(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Does a round only exchange messages, and restore every variable before anything else can see it?"""
    numbers = {step.number for step in steps}
    for step in steps:
        if _is_eventful(trace, run, step):
            return False
        sent = map(trace.message, step.sent)
        if any(message.ended not in numbers or message.copy_of is not None for message in sent):
            return False
    if not _restores_variables(trace, run, steps):
        return False
    for lane in {step.lane for step in steps}:
        if not _keeps_locals(trace, run, [step for step in steps if step.lane == lane]):
            return False
    return _comes_back(trace, run, steps)


def _is_eventful(trace: TraceData, run: Execution, step: Step) -> bool:
    """Does a step do more than compute, send and receive?"""
    if step.lane is None or step.said or step.emits:
        return True
    if step.fault or words.is_faulty(trace, step) or step.restarted:
        return True
    if step.lost or step.dropped or step.cut:
        return True
    is_timeout = run.steps[step.number - 1].action.origin.kind is Kind.TIMEOUT
    return is_timeout and step.thread is not None and not step.starts_thread  # a wait is given up


def _restores_variables(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Is every change of a round, apart from timers, undone before another step or the property sees it?"""
    timers = {timer.name for timer in list_ticking(run.system)}
    writes_by_place: dict[Place, list[tuple[int, Change]]] = {}
    for step in steps:
        for change in step.changes:
            if change.place and change.place.variable not in timers and change.was != change.now:
                writes_by_place.setdefault(change.place, []).append((step.number, change))

    numbers = {step.number for step in steps}
    for place, writes in writes_by_place.items():
        first_step, first = writes[0]
        last_step, last = writes[-1]
        if first.was != last.now or words.is_relevant(trace, first):
            return False
        owner = None if place.node is None else first.owner
        if _is_disturbed(trace, run, owner, range(first_step, last_step), numbers):
            return False
    return True


def _keeps_locals(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Do some steps of one node leave its local names and loops as they were?"""
    before = trace.states[steps[0].number - 1]
    after = trace.states[steps[-1].number]
    for v in run.system.variables:
        if v.owner and (v.storage is Storage.LOCAL or v.purpose is Purpose.LOOP):
            node = (steps[0].lane or 0) - v.owner.first
            if 0 <= node < v.owner.size and before[v.name][node] != after[v.name][node]:
                return False
    return True


def _comes_back(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Does the thread of a round end where it began? Its first round begins before its first wait, and
    counts only if it sends something.
    """
    first = steps[0]
    if first.thread is None or first.lane is None:
        return True
    earlier = trace.steps[1 : first.number]
    if not any(step.lane == first.lane and step.thread == first.thread for step in earlier):
        return any(step.sent for step in steps)

    role = trace.lanes[first.lane].role
    for counter in Purpose.COUNTER.select(run.system.variables).values():
        if counter.owner and counter.owner.name == role and counter.subject == first.thread.process:
            keys = [first.lane - counter.owner.first]
            if first.thread.parameter:
                keys.append(first.thread.number)
            before = trace.states[first.number - 1]
            after = trace.states[steps[-1].number]
            move = describe_location(counter, keys, before, after)
            return move.was == move.now
    return True


def _list_contents(trace: TraceData, steps: Round) -> list[str]:
    return [trace.message(n).label for step in steps for n in step.sent]


def _is_disturbed(
    trace: TraceData, run: Execution, lane: int | None, span: range, own: Collection[int]
) -> bool:
    """Does a node, or with None any, take other steps than some of its `own` in a span?"""
    others = (n for n in span if n not in own and not counts_down(run.steps[n - 1]))
    return any(lane in (None, trace.steps[n].lane) for n in others)


def _split(
    trace: TraceData, run: Execution, rounds: Sequence[Round], countdowns: Sequence[Countdown]
) -> Iterator[Series]:
    """Yield the series of some like rounds. A countdown that does more than pace them needs a row to
    start from, so its round is drawn, or else ends a series.
    """
    series: list[Round] = []
    for current, following in zip(rounds, [*rounds[1:], []], strict=True):
        own = {step.number for step in (*current, *following)}
        end = following[-1].number if following else 0
        span = range(current[0].number, end)
        goes_on = bool(following) and not _is_disturbed(trace, run, current[0].lane, span, own)

        lasting = []
        numbers = {step.number for step in current}
        for timer in countdowns:
            if timer.begun not in numbers:
                continue
            ends_by_next_round = goes_on and timer.ended and timer.ended < end
            running = range(timer.begun, end)
            if not ends_by_next_round or _is_disturbed(
                trace, run, timer.change.owner, running, own
            ):
                lasting.append(timer)

        is_folded = all(_starts_at_end(run, current, timer) for timer in lasting)
        if is_folded:
            series.append(current)
        is_repeated = goes_on and _list_contents(trace, current) == _list_contents(trace, following)
        if series and (lasting or not is_repeated):
            steps = sorted(chain(*series), key=lambda step: step.number)
            yield Series(len(series), steps, lasting if is_folded else [])
            series = []


def _starts_at_end(run: Execution, steps: Round, timer: Countdown) -> bool:
    """Does the node of a round's last step still have all ticks of a countdown then?"""
    last = steps[-1]
    is_whole = not any(map(counts_down, run.steps[timer.begun : last.number]))
    is_running = timer.ended is None or timer.ended > last.number
    return is_whole and is_running and timer.change.owner == last.lane


def describe_series(trace: TraceData, texts: Texts, series: Series) -> tuple[Caption, ...]:
    """Return the lines of a series: who exchanges what since when, and in which steps."""
    first, last = series.steps[0], series.steps[-1]
    title = many(series.rounds, "round")
    if first.lane != last.lane:
        title = fill("{} of {}", title, words.who(trace, first.lane))
    since = texts.axis.labels[first.number]
    if since and since != texts.axis.labels[last.number]:
        title = fill("{} since {}", title, since)
    title = fill("{}, changing nothing but timers", title)

    labels = dict.fromkeys(texts.messages[n].label for step in series.steps for n in step.sent)
    steps = fill("steps {}", join(", ", _list_ranges(series.steps, texts.axis.ticks)))
    detail = join(" in ", [join(", ", labels), steps])
    return (
        Caption(title, Style(GREY), steps=(last.number,)),
        Caption(detail, Style(GREY), topic=Topic.EVENT),
    )


def _list_ranges(steps: Sequence[Step], ticks: set[int]) -> Iterator[str]:
    """Yield the numbers of some steps as `3` or `5 to 9`. Ticks do not interrupt a range."""
    ranges = [[steps[0].number]]
    for previous, step in pairwise(steps):
        if ticks.issuperset(range(previous.number + 1, step.number)):
            ranges[-1].append(step.number)
        else:
            ranges.append([step.number])
    for numbers in ranges:
        yield f"{numbers[0]} to {numbers[-1]}" if len(numbers) > 1 else str(numbers[0])
