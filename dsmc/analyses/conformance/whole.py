"""Checks the lines of all nodes against one compiled system, and explains the result."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Container, Hashable, Sequence
from contextlib import suppress
from typing import NamedTuple

from dsmc.analyses.conformance.assumptions import list_assumptions, remove_unlogged_crashes
from dsmc.analyses.conformance.choices import Choices
from dsmc.analyses.conformance.decide import Decider, Finding, Outcome
from dsmc.analyses.conformance.explain import NO_MESSAGE, Explainer, show_event
from dsmc.analyses.conformance.gaps import find_lost_batches, find_lost_lines
from dsmc.analyses.conformance.guide import Advice, Guide
from dsmc.analyses.conformance.late import explain_late_start, find_late_nodes
from dsmc.analyses.conformance.moves import Point
from dsmc.analyses.conformance.nodes import SlicedMachine
from dsmc.analyses.conformance.reading import Entry, Logs
from dsmc.analyses.conformance.replay import Replay, draw, find_violations, list_unexercised, replay
from dsmc.analyses.conformance.report import (
    NO_EVENTS,
    LogReport,
    LogVerdict,
    Unexplained,
    Violation,
)
from dsmc.analyses.conformance.slicing import lower_relaxed, slice_system
from dsmc.analyses.conformance.timeline import Positions, Timeline
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, overtime
from dsmc.base.source import NOWHERE
from dsmc.checker.results import refuse_no_start
from dsmc.engine.stop import Cause, Stop, Stopped, catch_stop, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.protocol import Program
from dsmc.traces.model import CULPRIT, Tag
from dsmc.traces.replay import lanes
from dsmc.traces.story.tail import take_tail
from dsmc.traces.wording.titles import place

#: The default limit of states, and what each logged event adds to it.
BASE_STATES, STATES_PER_EVENT = 100_000, 20
#: How many steps a diagram shows.
_DRAWN_STEPS = 30

_UNTRIED_VALUES = (
    "the logs do not fit with the logged values, but the spec computes with a choice whose other values"
    " are too many to try (D306); use a smaller range"
)


class Result(NamedTuple):
    """A report, with the run if the lines conform, and whether a log may end early if that is unknown."""

    report: LogReport
    run: Replay | None = None
    ends_early: bool = False


class Lowered(NamedTuple):
    """A program with the runs and properties that logs are checked against, and its system."""

    program: Program
    system: y.System


def lower_for_logs(program: Program, *, complete: bool, omitted: Container[str] = ()) -> Lowered:
    """Lower a program with its safety properties, except the `omitted` ones."""
    kept = (p for p in program.properties if p.name not in omitted)
    safety = tuple(p for p in kept if isinstance(p, y.Invariant | y.Transition))
    program = replace(program, properties=safety, promises=(), within=x.TRUE, cuts_at_emits=True)
    program = replace(program, watches_deadlines=False)  # a log cannot show an endless cycle
    system = lower(program)
    if complete and (logged := remove_unlogged_crashes(program, system)).faults != program.faults:
        return Lowered(logged, lower(logged))
    return Lowered(program, system)


def blame_clocks(report: LogReport) -> LogReport:
    """Return the report on logs that fit if their times are ignored."""
    reason = f"the logs fit the spec only if clocks differ by more than {report.skew:g} s"
    return report.retract(f"{reason}; raise --skew, or use --skew any")


class SystemChecker:
    """A spec, compiled for checking all lines together. Raises `Mistakes`.

    The job may be `lowered` already. If the logs are `complete`, they lack nothing at either end.
    """

    def __init__(self, job: Job, *, complete: bool, lowered: Lowered | None = None) -> None:
        self.job, self.complete, self.choices = job, complete, Choices()
        self._program, system = lowered or lower_for_logs(unchosen(job), complete=complete)
        #: The system with its wide choices as written, and as the searches use it.
        self.lowered = system
        self.system = self.choices.narrow(system)
        self.name = job.name or system.title
        if not any(event.roles for event in system.events):
            help = (
                "declare `event won(term: Term)`, and write `emit won(t)` where the system logs it"
            )
            raise Mistakes(
                (Diagnostic("D780", f"`{job.path}` emits no events", NOWHERE, "", help),)
            )
        self.machine = PythonMachine(self.system)
        if error := self.machine.start_error:
            raise Mistakes(
                (Diagnostic("D408", f"the initial state is undefined: {error.reason}", NOWHERE),)
            )
        refuse_no_start(len(self.machine.raw_starts), {})
        self.choices.attach(self.machine)
        #: Makes a guide that is tried before the system's own.
        self.advise: Callable[[SystemChecker, Timeline], Advice | None] = lambda *_: None
        #: Revises the report on complete logs that a run emits, if that may have work left.
        self.finish: Callable[[SystemChecker, LogReport, Timeline, Replay], LogReport] | None = None
        self.names = [lane.name for lane in lanes(system)]

    @cached_property
    def _relaxed(self) -> y.System:
        return self.choices.narrow(lower_relaxed(self._program))

    @cached_property
    def sliced(self) -> SlicedMachine | None:
        """What each node can do alone, if the nodes can be followed separately."""
        sliced = slice_system(self._program, self.system, self._relaxed)
        if sliced is None:
            return None
        made = SlicedMachine(sliced)
        self.choices.attach(made.machine)
        return made

    def check(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Return the report on logs that were read for this system."""
        timeline = Timeline(self.system, logs, skew)
        report = self.begin_report(timeline)
        return self.check_timeline(report, timeline, max_states) if any(timeline.ends) else report

    def check_timeline(
        self, report: LogReport, timeline: Timeline, max_states: int | None
    ) -> LogReport:
        """Add the verdict. It is unknown if the clocks or a late start may be the only obstacle."""
        report, run, _ = self.decide(report, timeline, max_states)
        if run and report.conforms and self.complete and self.finish:
            with catch_stop() as caught:
                return self.finish(self, report, timeline, run)
            return report.retract(caught.reason)
        if timeline.skew is not None and not (report.conforms or isinstance(report.reason, Stop)):
            with suppress(LimitReached, Stopped, MemoryError):
                if self.find_run(timeline.ignore_clocks()):
                    return blame_clocks(report)
        if (
            report.unexplained
            and not self.complete
            and cause_of(report.reason) in (None, Cause.STATE_LIMIT)
        ):
            with catch_stop() as caught:
                if reason := explain_late_start(
                    self.machine, self.offer(timeline), report, self.names
                ):
                    return report.retract(reason)
            if caught.reason:
                return report.retract(caught.reason)
        return report

    def find_lost_lines(self, logs: Logs, skew: float | None) -> list[tuple[Entry, Entry]]:
        """Return the lines that lost batches may have had, each with the line that follows its batch."""
        timeline = self.offer(Timeline(self.system, logs, skew))
        return find_lost_lines(self.machine, timeline, find_lost_batches(logs))

    def offer(self, timeline: Timeline) -> Timeline:
        """Let the wide choices take the values in some lines, and return these."""
        self.choices.offer(timeline.list_values())
        return timeline

    def summarise(self, timeline: Timeline) -> Hashable:
        """Return all that the verdict on some lines depends on."""
        lines = (line for own in timeline.lines for line in own)
        events = self.choices.rename(self.system, [(line.event, line.values) for line in lines])
        cuts = tuple(line.cut for own in timeline.lines for line in own)
        return timeline.ends, events, cuts, timeline.list_precedences()

    def begin_report(self, timeline: Timeline) -> LogReport:
        """Return a report that describes only the input."""
        logs, logged = timeline.logs, {line.event for lines in timeline.lines for line in lines}
        return LogReport(
            self.name,
            LogVerdict.UNKNOWN,
            "" if logged else NO_EVENTS,
            files=logs.files,
            skew=timeline.skew,
            has_times=any(line.time is not None for lines in timeline.lines for line in lines),
            nodes={self.names[node]: name for node, name in sorted(logs.ids.items())},
            unseen_events=tuple(e.name for e in self.system.events if e.name not in logged),
        )

    def decide(
        self, report: LogReport, timeline: Timeline, most: int | None, *, draws: bool = True
    ) -> Result:
        """Add the verdict to a report. Unless it `draws`, it has no traces, reasons or assumptions."""
        decider, run, ends_early = self._make_decider(self.offer(timeline), most), None, False
        with catch_stop() as caught:
            outcome = decider.decide(self.advise(self, timeline))
            may_lack_values = not (outcome.run or self.choices.is_exact)
            if may_lack_values and self.choices.can_offer_all:
                may_lack_values = False
                self.choices.offer_all()
                outcome = (decider := self._make_decider(timeline, most)).decide()
            if run := outcome.run:
                report = replace(report, verdict=LogVerdict.CONFORMS)
                report = self._describe_run(report, timeline, run) if draws else report
            elif may_lack_values:
                report = self._describe_failure(report, timeline, decider, outcome, draws=draws)
                report = report.retract(_UNTRIED_VALUES)
            else:
                cuts = self._blame_cuts(timeline, most) if outcome.finding is Finding.NO_RUN else ""
                report = self._describe_failure(report, timeline, decider, outcome, draws=draws)
                report = report.retract(cuts) if cuts else report
                ends_early = outcome.finding is Finding.ENDS_EARLY
        if caught.reason:
            stuck = self._list_stuck(timeline, decider.fronts)
            report = replace(
                report.retract(caught.reason), unexplained=tuple(map(self._cite, stuck))
            )
        return Result(replace(report, states=decider.states), run, ends_early)

    def _make_decider(self, timeline: Timeline, most: int | None) -> Decider:
        most = most or BASE_STATES + STATES_PER_EVENT * sum(timeline.ends)
        can_count = not any(fault.name == "duplicate" for fault in self._program.faults)
        return Decider(
            self.machine, self.sliced, timeline, most, can_count=can_count, complete=self.complete
        )

    def _describe_run(self, report: LogReport, timeline: Timeline, run: Replay) -> LogReport:
        violations = []
        with overtime():
            for prop, length in find_violations(self.machine, run):
                trace = take_tail(draw(self.machine, timeline, run, prop, length), _DRAWN_STEPS)
                violations.append(
                    Violation(prop.name, _find_last_line(timeline, run, length), trace)
                )
        report = replace(report, violations=tuple(violations))
        return self.describe_steps(report, run.steps, timeline.ends)

    def describe_steps(
        self, report: LogReport, steps: Sequence[RawStep], ends: Positions
    ) -> LogReport:
        """Add what a conforming run leaves untested, and what it assumes. `ends` counts each node's lines."""
        unexercised = tuple(
            f"{origin.role} {origin.title} ({place(origin.span, self.system.file)})".strip()
            for origin in list_unexercised(self.system, steps)
        )
        return replace(
            report,
            verdict=LogVerdict.CONFORMS,
            steps=len(steps),
            unexercised=unexercised,
            assumptions=tuple(list_assumptions(self.system, steps, ends)),
        )

    def _describe_failure(
        self,
        report: LogReport,
        timeline: Timeline,
        decider: Decider,
        outcome: Outcome,
        *,
        draws: bool,
    ) -> LogReport:
        """Find the lines to blame, and explain them as far as the limits allow."""
        last = None if outcome.stuck else decider.furthest
        fronts, blamed = (
            outcome.stuck[1:]
            if outcome.stuck
            else (decider.fronts, self._find_blamed(timeline, last))
        )
        stuck = self._list_stuck(timeline, blamed)
        report = replace(report, unexplained=tuple(map(self._cite, stuck)))
        if outcome.finding is Finding.NO_RUN:
            report = replace(report, verdict=LogVerdict.DIVERGES)
        else:
            report = replace(report, reason=self._describe_gap(timeline, fronts, outcome))
        if not draws:
            return report
        with suppress(LimitReached, MemoryError), overtime():
            if outcome.stuck and stuck:
                last = decider.find_prefix(outcome.stuck[0], _find_goal(timeline, fronts, stuck[0]))
            if stuck and last and (run := replay(self.machine, timeline, last)):
                report = self._explain(report, timeline, run, fronts, stuck)
        return report

    def _blame_cuts(self, timeline: Timeline, most: int | None) -> str:
        """Return a reason if the logs may only diverge because a file ends within a number."""
        cuts = [
            f"{e.file}:{e.line}" for lines in timeline.lines for e in lines if e.cut is not None
        ]
        if not cuts:
            return ""
        timeline = timeline.allow_cuts()
        if self.choices.is_exact:
            self.offer(timeline)
        if self._make_decider(timeline, most).decide().finding is Finding.NO_RUN:
            return ""
        return f"a log may end early: the last number may lack digits at {' and '.join(cuts)}"

    def find_run(self, timeline: Timeline) -> Replay | None:
        """Search briefly for a run."""
        return self._make_decider(self.offer(timeline), None).find_run(self.advise(self, timeline))

    def find_guide(self, timeline: Timeline, *, interruptions: bool) -> Guide | None:
        """Follow each node alone to the end of its lines, briefly."""
        return self._make_decider(self.offer(timeline), None).find_guide(
            interruptions=interruptions
        )

    def _find_blamed(self, timeline: Timeline, last: Point | None) -> Positions:
        """Skip the lines that a step emits before it contradicts the log."""
        positions = last.positions if last else (0,) * len(timeline.ends)
        steps = (
            [s[2] for s in self.machine.list_raw_steps(last.state)]
            if last
            else [m for _, m in self.machine.raw_starts]
        )
        if last is None and (late := find_late_nodes(self.machine, timeline, self.system.roles)):
            return tuple(0 if node in late else end for node, end in enumerate(timeline.ends))
        failing = [m for m in steps if timeline.advance(positions, m, is_start=True) is None]
        reached = (
            (at + timeline.count_matching(node, at, marks) for marks in failing)
            for node, at in enumerate(positions)
        )
        return tuple(
            max((one for one in own if one < end), default=at)
            for at, end, own in zip(positions, timeline.ends, reached, strict=True)
        )

    def _list_stuck(self, timeline: Timeline, positions: Positions) -> list[Entry]:
        nodes = [node for node, end in enumerate(timeline.ends) if positions[node] < end]
        nodes.sort(key=lambda node: timeline.ranks[node][positions[node]])
        return [timeline.lines[node][positions[node]] for node in nodes]

    def _cite(self, line: Entry) -> Unexplained:
        event = show_event(self.system, line.event, line.values)
        return Unexplained(line.file, line.line, self.names[line.node], event, line.text)

    def _describe_gap(self, timeline: Timeline, fronts: Positions, outcome: Outcome) -> str:
        if outcome.finding is Finding.RANGE_ERROR:
            return f"a step of the spec has a range error ({outcome.error}), which may hide the run"
        emitting = {
            r.first + n for event in self.system.events for r in event.roles for n in range(r.size)
        }
        ended = [
            f"the log of {self.names[node]} ends at {last.file}:{last.line}"
            if last
            else f"{self.names[node]} has no log"
            for node, last in enumerate(timeline.lasts)
            if node in emitting and fronts[node] == timeline.ends[node]
        ]
        return f"a log may end early: {', and '.join(ended) or 'it stops in the middle of a step'}"

    def _explain(
        self,
        report: LogReport,
        timeline: Timeline,
        run: Replay,
        fronts: Positions,
        stuck: Sequence[Entry],
    ) -> LogReport:
        self.offer(timeline)
        explainer = Explainer(self.machine, self.choices.fix(self._relaxed), run)
        reached = run.positions[-1]
        found = []
        for line, cited in zip(stuck, report.unexplained, strict=True):
            lines = timeline.lines[line.node]
            step = lines[reached[line.node] : lines.index(line) + 1]
            is_there = reached[line.node] >= fronts[line.node] and step
            distance, reasons = explainer.explain(step) if is_there else (0, [])
            moment = timeline.ranks[line.node][lines.index(line)] if timeline.has_times else 0
            # A node that only lacks a message may be the victim of another.
            found.append(((moment, distance <= NO_MESSAGE), replace(cited, reasons=tuple(reasons))))
        found.sort(key=lambda pair: pair[0])
        first = found[0][1]
        lane = self.names.index(first.node)
        trace = draw(
            self.machine, timeline, run, y.Scenario("next_line", (), False), len(run.steps)
        )
        trace = replace(
            take_tail(trace, _DRAWN_STEPS),
            verdict="impossible" if report.verdict is LogVerdict.DIVERGES else "unexplained",
            headline=f"{first.place}: {first.node} cannot emit {first.event} next",
            reasons=first.reasons,
            subject="the next log line",
            tags=(
                Tag(None, lane, f"line {first.line}", CULPRIT),
                Tag(None, lane, first.event, CULPRIT),
            ),
        )
        return replace(
            report, unexplained=tuple(one for _, one in found), trace=trace, steps=len(run.steps)
        )


def _find_goal(timeline: Timeline, fronts: Positions, line: Entry) -> Positions:
    """Return the positions of the moment at which a line was written, or the fronts if that is not known."""
    if not timeline.has_times:
        return fronts
    moment = timeline.ranks[line.node][fronts[line.node]]
    return tuple(
        front if node == line.node else min(front, bisect_right(timeline.ranks[node], moment))
        for node, front in enumerate(fronts)
    )


def _find_last_line(timeline: Timeline, run: Replay, length: int) -> str:
    before = [(0,) * len(timeline.ends), *run.positions]
    for old, new in reversed(list(zip(before, run.positions[: length + 1], strict=False))):
        for node, lines in enumerate(timeline.lines):
            if old[node] < new[node]:
                return f"{lines[new[node] - 1].file}:{lines[new[node] - 1].line}"
    return ""
