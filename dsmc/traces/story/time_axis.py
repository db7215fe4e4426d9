"""What a picture says about time: when each step happens, and which timers and messages wait."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import pairwise

from dsmc.ir.faults import DRIFT
from dsmc.ir.system import Construct, Purpose
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.data import Execution, TraceData
from dsmc.traces.record.locations import describe_location, locate
from dsmc.traces.record.phrases import Phrase, fill, join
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
        self._trace, run = trace, trace.execution
        self.labels, self.key = [""] * len(trace.steps), ""
        self.ticks: set[int] = set()
        #: What the label of a countdown that does not expire says about its end.
        self._notes: dict[object, str] = {}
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
        trace, lane = self._trace, self._trace.steps[number].lane
        assert trace.execution is not None
        state, found = trace.states[min(number, len(trace.states) - 1)], []
        for clock in list_ticking(trace.execution.system):
            assert clock.owner is not None
            if lane is not None and 0 <= lane - clock.owner.first < clock.owner.size:
                shown = describe_location(clock, [lane - clock.owner.first], state, state)
                found.append(fill("{}={}", shown.name, shown.now))
        return join(" ", found)

    def choose_countdowns(self, deciding: Collection[int] = ()) -> list[Countdown]:
        """Return the countdowns that matter. One that is restarted in time matters only if the property
        or a `deciding` step reads it, or if restarts keep its timer from expiring.
        """
        trace, run = self._trace, self._trace.execution
        if run is None or not self.key or has_drifting_clocks(run.system):
            return []
        changes = ((step, change) for step in trace.explained for change in step.changes)
        needed = {change.place for step, change in changes if change not in step.incidental}
        chosen: dict[object, Countdown] = {}
        countdowns = [c for c in list_countdowns(trace, run) if not trace.steps[c.begun].is_routine]
        read = set(map(_identify, self._list_read(run, countdowns, deciding)))
        self._notes = dict(self._list_postponed(run, countdowns))
        wanted, times = read | self._notes.keys(), list_times(run)
        drifts = any(step.action.origin.fault == DRIFT for step in run.steps)
        for one in countdowns:
            is_own = one.variable.purpose is not Purpose.TIMER
            if one.ended is None or one.ending is Ending.EXPIRED or trace.steps[one.ended].fault:
                lasts = True
            else:
                has_run = self.labels[one.begun] != self.labels[one.ended]
                is_cancelled = is_own and one.ending is Ending.CANCELLED
                lasts = has_run and (is_cancelled or is_relevant(trace, one.change))
            is_with_state = any(is_relevant(trace, c) for c in trace.steps[one.begun].changes)
            is_needed = not is_own or is_with_state or one.change.place in needed
            if (lasts and is_needed) or _identify(one) in wanted:
                is_pending = (
                    one.ended is None and trace.loop is None and times[one.begun] < times[-1]
                )
                if (is_pending or _identify(one) in read) and not drifts:
                    due = f", due at t={times[one.begun] + one.ticks}"
                    self._notes.setdefault(_identify(one), due)
                # The timeouts of one `receive` that expire together share a bar.
                timer = one.change.place if is_own else one.change.owner
                chosen.setdefault((timer, one.begun, one.ended, one.ticks), one)
        return list(chosen.values())

    def _list_read(
        self, run: Execution, countdowns: Sequence[Countdown], deciding: Collection[int]
    ) -> Iterator[Countdown]:
        """Yield the last countdown of each declared timer before a step that decides by it."""
        latest: dict[Location, Countdown] = {}
        waiting = [one for one in reversed(countdowns) if one.variable.purpose is not Purpose.TIMER]
        for number in sorted(deciding) if run.accesses else ():
            while waiting and waiting[-1].begun < number:
                if place := (one := waiting.pop()).change.place:
                    latest[locate(place)] = one
            tests = (a for a in run.accesses[number] if not (a.target and a.target.variable))
            for one in (latest[at] for test in tests for at in test.sources if at in latest):
                if one.ended is None or one.ended >= number or one.ending is Ending.EXPIRED:
                    yield one

    def _list_postponed(
        self, run: Execution, countdowns: Sequence[Countdown]
    ) -> Iterator[tuple[object, str]]:
        """Yield the countdowns that are cut short in a cycle, and the last one of each unbroken series
        that has outlasted its timer.
        """
        times, loop = list_times(run), self._trace.loop
        series: dict[object, tuple[int, int]] = {}
        last: dict[object, Countdown] = {}
        for one in countdowns:
            timer, begun = (one.change.owner, one.change.place), times[one.begun]
            since, until = series.pop(timer, (begun, begun))
            if (
                one.ended is None
                or one.ending is Ending.EXPIRED
                or self._trace.steps[one.ended].fault
            ):
                continue
            series[timer] = since, until = since if until == begun else begun, times[one.ended]
            is_in_cycle = loop is not None and one.ended > loop
            if until > begun and (is_in_cycle or until - since > one.ticks):
                last[timer, is_in_cycle and one.begun] = one
        for one in last.values():
            yield _identify(one), Phrase(", reset at ", self.labels[one.ended or 0])

    def name_timer(self, one: Countdown) -> str:
        """The timer of a thread is named after the statement that starts it, if the trace has that step."""
        if one.variable.purpose is not Purpose.TIMER:
            return one.change.name
        if not one.begun:
            return "wait"
        assert self._trace.execution is not None
        origin = self._trace.execution.steps[one.begun - 1].action.origin
        return "sleep" if origin.construct is Construct.SLEEP else "timeout"

    def describe(self, one: Countdown) -> str:
        """Return the label of a countdown's bar."""
        verb = " " if one.variable.purpose is Purpose.TIMER else " = "
        text = fill("{}{}{}", self.name_timer(one), verb, str(one.ticks))
        if one.ended is not None and one.ending is Ending.EXPIRED:
            return fill("{}, until {}", text, self.labels[one.ended])
        return Phrase(text, self._notes.get(_identify(one), ""))

    def list_held(self, missed: Collection[int]) -> Iterator[tuple[int, int]]:
        """Yield each undelivered message that a partition holds back, and the step at which that begins."""
        trace = self._trace
        cuts = [step for step in trace.steps if step.cut and self.key]
        for m in (m for m in trace.messages if m.ended is None and m.number not in missed):
            for step, following in pairwise([*cuts, None]):
                assert step is not None
                is_cut = step.cut is not None and (m.source, m.receiver) in step.cut.pairs
                if is_cut and (following is None or following.number > m.sent):
                    yield m.number, max(m.sent, step.number)
                    break


def _identify(one: Countdown) -> object:
    return one.change.owner, one.change.place, one.begun
