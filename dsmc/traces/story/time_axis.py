"""What a picture says about time: when each step happens, and which timers and messages wait."""

from __future__ import annotations

from collections import deque
from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

from dsmc.ir.faults import DRIFT
from dsmc.ir.system import Construct, Purpose
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.data import Execution, TraceData
from dsmc.traces.record.locations import describe_location, locate
from dsmc.traces.record.phrases import Phrase, Place, fill, join
from dsmc.traces.record.timers import (
    Countdown,
    Ending,
    counts_down,
    has_drifting_clocks,
    is_tick,
    list_countdowns,
    list_ticking,
    list_times,
)
from dsmc.traces.wording.words import is_relevant


class TimeAxis:
    """`labels` has the time of each step, and `key` says which clock that is. All are empty if no time
    passes. The `ticks` need no row.
    """

    def __init__(self, trace: TraceData) -> None:
        self._trace = trace
        self.labels = [""] * len(trace.steps)
        self.key = ""
        self.ticks: set[int] = set()
        #: What the label of a countdown that does not expire says about its end.
        self._notes: dict[object, str] = {}

        run = trace.execution
        if run is None or not any(map(counts_down, run.steps)):
            return
        for step, taken in zip(trace.steps[1:], run.steps, strict=True):
            if is_tick(taken) and not (step.dropped or step.lost or step.emits or step.error):
                self.ticks.add(step.number)
        if has_drifting_clocks(run.system):
            self.labels = ["" if s.is_merged else self._read_clocks(s.number) for s in trace.steps]
            self.key = "the time of a step is its node's own clock, which drifts"
        else:
            times = list_times(run)
            self.labels = [f"t={time}" for time in times]
            self.key = "t: real time, in ticks since step 0"
            if trace.loop is not None and not trace.stays:
                self.key += f"; each further cycle adds {times[-1] - times[trace.loop]}"

    def _read_clocks(self, number: int) -> str:
        """Return the clocks of the node that takes a step, such as `now=3`."""
        trace = self._trace
        assert trace.execution is not None
        lane = trace.steps[number].lane
        if lane is None:
            return ""
        state = trace.states[min(number, len(trace.states) - 1)]
        readings = []
        for clock in list_ticking(trace.execution.system):
            assert clock.owner is not None
            node = lane - clock.owner.first
            if 0 <= node < clock.owner.size:
                shown = describe_location(clock, [node], state, state)
                readings.append(fill("{}={}", shown.name, shown.now))
        return join(" ", readings)

    def choose_countdowns(self, deciding: Collection[int] = ()) -> list[Countdown]:
        """Return the countdowns that matter. One that is restarted in time matters only if the property
        or a `deciding` step reads it, or if restarts keep its timer from expiring.
        """
        trace = self._trace
        run = self._trace.execution
        if run is None or not self.key or has_drifting_clocks(run.system):
            return []
        countdowns = [c for c in list_countdowns(trace, run) if not trace.steps[c.begun].is_routine]
        read = set(map(_identify, self._list_read(run, countdowns, deciding)))
        self._notes = dict(self._list_postponed(run, countdowns))
        wanted = read | self._notes.keys()
        sliced: set[Place | None] = set()
        for step in trace.explained:
            sliced.update(change.place for change in step.changes if change not in step.incidental)

        times = list_times(run)
        drifts = any(step.action.origin.fault == DRIFT for step in run.steps)
        chosen: dict[object, Countdown] = {}
        for countdown in countdowns:
            key = _identify(countdown)
            if key not in wanted and not self._matters(countdown, sliced):
                continue
            start = times[countdown.begun]
            is_pending = countdown.ended is None and trace.loop is None and start < times[-1]
            if (is_pending or key in read) and not drifts:
                self._notes.setdefault(key, f", due at t={start + countdown.ticks}")
            # The timeouts of one `receive` that expire together share a bar.
            timer = countdown.change.place if _is_declared(countdown) else countdown.change.owner
            chosen.setdefault((timer, countdown.begun, countdown.ended, countdown.ticks), countdown)
        return list(chosen.values())

    def _matters(self, countdown: Countdown, sliced: Collection[Place | None]) -> bool:
        """Does a countdown bear on the property, and run for long enough to deserve a bar?"""
        trace = self._trace
        if _is_declared(countdown) and countdown.change.place not in sliced:
            changes = trace.steps[countdown.begun].changes
            if not any(is_relevant(trace, change) for change in changes):
                return False
        reset = self._find_reset(countdown)
        if reset is None:
            return True
        has_run = self.labels[countdown.begun] != self.labels[reset]
        is_cancelled = _is_declared(countdown) and countdown.ending is Ending.CANCELLED
        return has_run and (is_cancelled or is_relevant(trace, countdown.change))

    def _find_reset(self, countdown: Countdown) -> int | None:
        """Return the step whose code restarts or cancels a countdown before it expires."""
        if countdown.ended is None or countdown.ending is Ending.EXPIRED:
            return None
        return None if self._trace.steps[countdown.ended].fault else countdown.ended

    def _list_read(
        self, run: Execution, countdowns: Sequence[Countdown], deciding: Collection[int]
    ) -> Iterator[Countdown]:
        """Yield the last countdown of each declared timer before a step that decides by it."""
        if not run.accesses:
            return
        latest: dict[Location, Countdown] = {}
        upcoming = deque(filter(_is_declared, countdowns))
        for number in sorted(deciding):
            while upcoming and upcoming[0].begun < number:
                started = upcoming.popleft()
                if started.change.place:
                    latest[locate(started.change.place)] = started
            for access in run.accesses[number]:
                if access.target and access.target.variable:
                    continue  # it is an assignment, and decides nothing
                for countdown in filter(None, map(latest.get, access.sources)):
                    is_running = countdown.ended is None or countdown.ended >= number
                    if is_running or countdown.ending is Ending.EXPIRED:
                        yield countdown

    def _list_postponed(
        self, run: Execution, countdowns: Sequence[Countdown]
    ) -> Iterator[tuple[object, str]]:
        """Yield a key and a note for each countdown whose reset keeps its timer from expiring.

        These are all that a cycle resets, and the last of an unbroken series that outlasts its timer.
        """
        times = list_times(run)
        loop = self._trace.loop
        series: dict[object, range] = {}  # the time for which each timer has been kept running
        last: dict[object, Countdown] = {}
        for countdown in countdowns:
            timer = (countdown.change.owner, countdown.change.place)
            earlier = series.pop(timer, None)
            reset = self._find_reset(countdown)
            if reset is None:
                continue
            start = times[countdown.begun]
            stop = times[reset]
            since = earlier.start if earlier is not None and earlier.stop == start else start
            series[timer] = range(since, stop)
            if stop == start:
                continue
            if loop is not None and reset > loop:
                last[timer, countdown.begun] = countdown
            elif stop - since > countdown.ticks:
                last[timer] = countdown
        for countdown in last.values():
            yield _identify(countdown), Phrase(", reset at ", self.labels[countdown.ended or 0])

    def name_timer(self, countdown: Countdown) -> str:
        """The timer of a thread is named after the statement that starts it, if the trace has that step."""
        if _is_declared(countdown):
            return countdown.change.name
        if not countdown.begun:
            return "wait"
        assert self._trace.execution is not None
        origin = self._trace.execution.steps[countdown.begun - 1].action.origin
        return "sleep" if origin.construct is Construct.SLEEP else "timeout"

    def describe(self, countdown: Countdown) -> str:
        """Return the label of a countdown's bar."""
        verb = " = " if _is_declared(countdown) else " "
        text = fill("{}{}{}", self.name_timer(countdown), verb, str(countdown.ticks))
        if countdown.ended is not None and countdown.ending is Ending.EXPIRED:
            return fill("{}, until {}", text, self.labels[countdown.ended])
        return Phrase(text, self._notes.get(_identify(countdown), ""))

    def list_held(self, missed: Collection[int]) -> Iterator[tuple[int, int]]:
        """Yield each undelivered message that a partition holds back, and the step at which that begins."""
        if not self.key:
            return
        cuts = {step.number: step.cut for step in self._trace.steps if step.cut}
        periods = list(pairwise([*cuts, len(self._trace.steps)]))
        for message in self._trace.messages:
            if message.ended is not None or message.number in missed or message.queue:
                continue
            for begun, ended in periods:
                if ended > message.sent and (message.source, message.receiver) in cuts[begun].pairs:
                    yield message.number, max(message.sent, begun)
                    break


def _is_declared(countdown: Countdown) -> bool:
    """Is its timer a variable of the spec, rather than the wait of a thread?"""
    return countdown.variable.purpose is not Purpose.TIMER


def _identify(countdown: Countdown) -> object:
    return countdown.change.owner, countdown.change.place, countdown.begun
