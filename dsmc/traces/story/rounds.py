"""Finds the periodic exchanges of a timed run that change nothing but timers.

A round is a set of steps that messages connect, or that one thread takes without waiting for time.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from itertools import chain
from typing import NamedTuple

from dsmc.ir.system import Kind, Purpose, Storage
from dsmc.traces.record.data import Change, Execution, Step, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import fill, join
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
    starts = Counter(_identify(one[0]) for one in rounds)
    end = trace.length - 1 if trace.loop is None else min(trace.loop, trace.length - 1)
    idle: dict[object, list[Round]] = {}
    for one in rounds:
        is_free = one[-1].number <= end and not any(step.number in kept for step in one)
        if is_free and starts[_identify(one[0])] > 1 and _is_idle(trace, run, one):
            idle.setdefault(_identify(one[0]), []).append(one)
    found = (one for alike in idle.values() for one in _split(trace, run, alike, countdowns))
    return [one for one in found if len(one.steps) >= _FEWEST]


def _identify(first: Step) -> object:
    return first.lane, first.thread or (first.action, first.labels)


def _list_rounds(trace: TraceData, run: Execution) -> list[Round]:
    """Return the rounds, without the one that the start begins."""
    groups: dict[int, set[int]] = {0: {0}}
    latest: dict[object, int] = {}
    tick = 0
    for step, taken in zip(trace.steps[1:], run.steps, strict=True):
        if counts_down(taken):
            tick = step.number
            continue
        earlier = [trace.message(n).sent for n in step.received]
        if step.thread is not None:
            last = latest.get((step.lane, step.thread), 0)
            if last and not step.starts_thread and (step.received or last > tick):
                earlier.append(last)
            latest[step.lane, step.thread] = step.number
        group = {step.number}.union(*(groups.get(n, ()) for n in earlier))
        groups |= dict.fromkeys(group, group)
    firsts = sorted({min(group) for group in groups.values()} - {0})
    return [[trace.steps[n] for n in sorted(groups[first])] for first in firsts]


def _is_idle(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Does a round only exchange messages, and restore every variable before anything else can see it?"""
    numbers, timers = {step.number for step in steps}, {v.name for v in list_ticking(run.system)}
    changes: dict[object, list[tuple[int, Change]]] = {}
    for step in steps:
        is_timeout = run.steps[step.number - 1].action.origin.kind is Kind.TIMEOUT
        gives_up = is_timeout and step.thread is not None and not step.starts_thread
        events = (
            step.fault,
            step.said,
            step.emits,
            step.lost,
            step.dropped,
            step.restarted,
            step.cut,
        )
        if gives_up or any(events) or words.is_faulty(trace, step) or step.lane is None:
            return False
        sent = [trace.message(n) for n in step.sent]
        if any(m.ended not in numbers or m.copy_of is not None for m in sent):
            return False
        for change in step.changes:
            if change.place and change.place.variable not in timers and change.was != change.now:
                changes.setdefault(change.place, []).append((step.number, change))
    for (first, old), (last, new) in ((one[0], one[-1]) for one in changes.values()):
        owner = old.owner if old.place and old.place.node is not None else None
        if old.was != new.now or words.is_relevant(trace, old):
            return False
        if _is_disturbed(trace, run, owner, range(first, last), numbers):
            return False
    for lane in {step.lane for step in steps}:
        if not _keeps_locals(trace, run, [step for step in steps if step.lane == lane]):
            return False
    return _comes_back(trace, run, steps)


def _keeps_locals(trace: TraceData, run: Execution, steps: Round) -> bool:
    """Do some steps of one node leave its local names and loops as they were?"""
    before, after = trace.states[steps[0].number - 1], trace.states[steps[-1].number]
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
    if not any((one.lane, one.thread) == (first.lane, first.thread) for one in earlier):
        return any(step.sent for step in steps)
    for v in Purpose.COUNTER.select(run.system.variables).values():
        is_own = v.owner is not None and v.owner.name == trace.lanes[first.lane].role
        if v.owner and is_own and v.subject == first.thread.process:
            keys = [
                first.lane - v.owner.first,
                *[first.thread.number] * bool(first.thread.parameter),
            ]
            before, after = trace.states[first.number - 1], trace.states[steps[-1].number]
            move = describe_location(v, keys, before, after)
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
    for one, following in zip(rounds, [*rounds[1:], None], strict=True):
        own = {step.number for step in chain(one, following or ())}
        span = range(one[0].number, following[-1].number if following else 0)
        goes_on = following is not None and not _is_disturbed(trace, run, one[0].lane, span, own)
        lasting = [
            timer
            for timer in countdowns
            if any(timer.begun == step.number for step in one)
            if not (goes_on and timer.ended and timer.ended < span.stop)
            or _is_disturbed(trace, run, timer.change.owner, range(timer.begun, span.stop), own)
        ]
        is_folded = all(_starts_at_end(run, one, timer) for timer in lasting)
        series += [one] * is_folded
        is_repeated = goes_on and _list_contents(trace, one) == _list_contents(
            trace, following or []
        )
        if series and (lasting or not is_repeated):
            steps = sorted(chain(*series), key=lambda step: step.number)
            yield Series(len(series), steps, lasting * is_folded)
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
    title = f"{series.rounds} round{'s' * (series.rounds > 1)}"
    title = (
        title if first.lane == last.lane else fill("{} of {}", title, words.who(trace, first.lane))
    )
    if (since := texts.axis.labels[first.number]) not in ("", texts.axis.labels[last.number]):
        title += f" since {since}"
    title += ", changing nothing but timers"
    labels = dict.fromkeys(texts.messages[n].label for step in series.steps for n in step.sent)
    ranges = [[first.number, first.number]]
    for step in series.steps[1:]:
        if texts.axis.ticks.issuperset(range(ranges[-1][1] + 1, step.number)):
            ranges[-1][1] = step.number
        else:
            ranges.append([step.number, step.number])
    listed = join(", ", [str(a) if a == b else f"{a} to {b}" for a, b in ranges])
    detail = join(" in ", [join(", ", labels), f"steps {listed}"])
    return (
        Caption(title, Style(GREY), steps=(last.number,)),
        Caption(detail, Style(GREY), topic=Topic.EVENT),
    )
