"""Checks the lines of all nodes against one compiled system, and explains the result."""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Container, Hashable, Sequence
from contextlib import suppress
from itertools import pairwise
from typing import NamedTuple

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import RawStep
from dsmc.base.caching import cached_property
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached, enforce, overtime
from dsmc.base.source import NOWHERE
from dsmc.checker.results import refuse_no_start
from dsmc.engine.stop import Cause, Stop, Stopped, catch_stop, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.lower.faults.merging import Conclusion, can_conclude, keep_copies_apart
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.history import UNDECIDED, Promise
from dsmc.ir.protocol import Program
from dsmc.log.avoiding import Avoidance, avoid_violations
from dsmc.log.caveats import list_assumptions, list_untested, list_vacuous, remove_unlogged_crashes
from dsmc.log.choices import Choices
from dsmc.log.decide import Decider, Finding, Outcome
from dsmc.log.end_rules import UNTRIED_VALUES, EndRules
from dsmc.log.end_verdicts import judge_end
from dsmc.log.ending import EndSearch
from dsmc.log.explain import NO_MESSAGE, Explainer, show_event
from dsmc.log.gaps import MissingLine, find_lost_batches, find_lost_lines
from dsmc.log.guarantees import TOO_HARD, GuaranteeJudge
from dsmc.log.guide import Advice, Guide
from dsmc.log.ids.resizing import list_id_actions
from dsmc.log.late import explain_late_start, find_late_nodes
from dsmc.log.monitors import add_monitors, lower_without_fairness
from dsmc.log.moves import Point
from dsmc.log.nodes import SlicedMachine, list_nodes
from dsmc.log.properties import select_properties
from dsmc.log.raw import get_marks
from dsmc.log.reading import Entry, Logs
from dsmc.log.replay import Replay, draw, find_violations, list_unexercised, replay
from dsmc.log.report import (
    NO_EVENTS,
    LogReport,
    LogVerdict,
    UncheckedProperty,
    Unexplained,
    Violation,
)
from dsmc.log.search import SEARCH_SECONDS, limit_states
from dsmc.log.slicing import lower_relaxed, slice_system
from dsmc.log.timeline import Positions, Timeline
from dsmc.traces.model import Trace
from dsmc.traces.record.data import CULPRIT, Tag
from dsmc.traces.replay import lanes
from dsmc.traces.runs.alike import is_real_run
from dsmc.traces.story.tail import take_tail
from dsmc.traces.wording.titles import place

#: How many steps a diagram shows.
_DRAWN_STEPS = 30

_MAY_LACK_VALUES = (
    "the logs do not fit with the logged values, but the spec computes with a choice whose other values"
    " are too many to try (D306); use a smaller range"
)


class Result(NamedTuple):
    """A report, with the run if the lines conform, and whether a log may end early if that is unknown."""

    report: LogReport
    run: Replay | None = None
    ends_early: bool = False
    #: The checker that has the run, if identical messages had to be kept apart for it.
    unmerged: SystemChecker | None = None
    #: If the logs pass: a run up to its end that violates no property, and the checker that has it.
    satisfying: tuple[SystemChecker, Replay] | None = None


class Lowered(NamedTuple):
    """A program with the runs and properties that logs are checked against, and its system."""

    program: Program
    system: y.System
    #: The guarantees to judge on a matching run. The system lacks their observers.
    promises: tuple[Promise, ...] = ()
    readings: tuple[StatedReading, ...] = ()
    unchecked: tuple[UncheckedProperty, ...] = ()


def lower_for_logs(
    program: Program, *, complete: bool, partial: bool = False, omitted: Container[str] = ()
) -> Lowered:
    """Lower a program with the properties that logs can violate, except the `omitted` ones."""
    judged, promises, readings, unchecked = select_properties(program, omitted, partial=partial)
    program = replace(program, properties=judged, promises=(), within=x.TRUE, cuts_at_emits=True)
    program = replace(program, watches_deadlines=False)  # a log cannot show an endless cycle
    system = lower_without_fairness(program)
    if complete:
        restricted = remove_unlogged_crashes(program, system)
        if restricted.faults != program.faults:
            return Lowered(
                restricted, lower_without_fairness(restricted), promises, readings, unchecked
            )
    return Lowered(program, system, promises, readings, unchecked)


def blame_clocks(report: LogReport) -> LogReport:
    """Return the report on logs that fit if their times are ignored."""
    reason = f"the logs fit the spec only if clocks differ by more than {report.skew:g} s"
    return report.retract(f"{reason}; raise --skew, or use --skew any")


class SystemChecker:
    """A spec, compiled for checking all lines together. Raises `Mistakes`.

    The job may be `lowered` already. If the logs are `complete`, they lack nothing at either end.
    If they are `partial`, the system was still at work when they ended.
    """

    def __init__(
        self, job: Job, *, complete: bool, partial: bool = False, lowered: Lowered | None = None
    ) -> None:
        self.job = job
        self.complete = complete
        self.partial = partial
        self.choices = Choices()
        lowered = lowered or lower_for_logs(unchosen(job), complete=complete, partial=partial)
        self._program = lowered.program
        self._source = lowered
        system = add_monitors(lowered.system)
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
        self.machine = LeapingMachine(self.system)
        if error := self.machine.start_error:
            raise Mistakes(
                (Diagnostic("D408", f"the initial state is undefined: {error.reason}", NOWHERE),)
            )
        refuse_no_start(len(self.machine.raw_starts), {})
        self.choices.attach(self.machine)
        #: Judges the guarantees on a matching run, if the spec has any that a run can violate.
        self.judge: GuaranteeJudge | None = None
        if lowered.promises and not self._program.promises:  # else the system has their observers
            self.judge = GuaranteeJudge(
                self._program, lowered.promises, self.machine, self.choices, lowered.readings
            )
        #: Makes a guide that is tried before the system's own.
        self.advise: Callable[[SystemChecker, Timeline], Advice | None] = lambda *_: None
        #: The actions that emit the lines of an id.
        self.id_actions = list_id_actions(job, system)
        #: Revises the report on logs that a run emits, if an id may have work left.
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
        machine = SlicedMachine(sliced)
        self.choices.attach(machine.machine)
        return machine

    def check(self, logs: Logs, skew: float | None, max_states: int | None) -> LogReport:
        """Return the report on logs that were read for this system."""
        timeline = Timeline(self.system, logs, skew)
        report = self.begin_report(timeline)
        return self.check_timeline(report, timeline, max_states) if any(timeline.ends) else report

    def check_timeline(
        self, report: LogReport, timeline: Timeline, max_states: int | None
    ) -> LogReport:
        """Add the verdict to a report. It is unknown if the clocks or a late start may be at fault."""
        result = self.decide(report, timeline, max_states)
        report = result.report
        if result.satisfying and self.finish and not self.partial:
            checker, run = result.satisfying
            with catch_stop() as caught:
                return self.finish(checker, report, timeline, run)
            return report.retract(caught.reason)
        if result.run:
            return report

        has_failed = not report.conforms and not isinstance(report.reason, Stop)
        if has_failed and timeline.skew is not None:
            with suppress(LimitReached, Stopped, MemoryError):
                if self.find_run(timeline.ignore_clocks()):
                    return blame_clocks(report)

        may_go_on = cause_of(report.reason) in (None, Cause.STATE_LIMIT)
        if report.unexplained and not self.complete and may_go_on:
            with catch_stop() as caught:
                self.offer_values(timeline)
                if reason := explain_late_start(self.machine, timeline, report, self.names):
                    return report.retract(reason)
            if caught.reason:
                return report.retract(caught.reason)
        return report

    def find_lost_lines(self, logs: Logs, skew: float | None) -> list[MissingLine]:
        """Return the lines that lost batches may have had."""
        timeline = Timeline(self.system, logs, skew)
        self.offer_values(timeline)
        return find_lost_lines(self.machine, timeline, find_lost_batches(logs))

    def offer_values(self, timeline: Timeline) -> None:
        """Let the wide choices take the values in some lines. Call it before a search for them."""
        self.choices.offer(timeline.list_values())

    def summarise(self, timeline: Timeline) -> Hashable:
        """Return a key that has all that the verdict on some lines depends on."""
        lines = timeline.list_lines()
        events = self.choices.normalise(self.system, [(line.event, line.values) for line in lines])
        cuts = tuple(line.cut for line in lines)
        return timeline.ends, events, cuts, timeline.list_precedences()

    def begin_report(self, timeline: Timeline) -> LogReport:
        """Return a report that describes only the input."""
        logs = timeline.logs
        lines = timeline.list_lines()
        logged = {line.event for line in lines}
        unseen = tuple(event.name for event in self.system.events if event.name not in logged)
        node_ids = {self.names[node]: name for node, name in sorted(logs.ids.items())}
        return LogReport(
            self.name,
            LogVerdict.UNKNOWN,
            "" if logged else NO_EVENTS,
            files=logs.files,
            skew=timeline.skew,
            has_times=any(line.time is not None for line in lines),
            nodes=node_ids,
            unseen_events=unseen,
        )

    def decide(
        self,
        report: LogReport,
        timeline: Timeline,
        max_states: int | None,
        *,
        explains: bool = True,
    ) -> Result:
        """Add the verdict to a report. Unless it `explains`, it has no traces, reasons or assumptions."""
        self.offer_values(timeline)
        decider = self._make_decider(timeline, max_states)
        given = report
        run = satisfying = None
        ends_early = False
        with catch_stop() as caught:
            outcome = decider.decide(self.advise(self, timeline))
            # A run may need a value of a wide choice that no line has.
            may_lack_values = not outcome.run and not self.choices.is_exact
            if may_lack_values and self.choices.can_offer_all:
                may_lack_values = False
                self.choices.offer_all()
                decider = self._make_decider(timeline, max_states)
                outcome = decider.decide()

            run = outcome.run
            needs_copies = run is not None and self._depends_on_merging(run)
            if run and not needs_copies:
                report = replace(report, verdict=LogVerdict.CONFORMS)
                if explains:
                    report, satisfying = self._judge_run(report, timeline, run, max_states)
                if satisfying:
                    checker, ended = satisfying
                    needs_copies = checker.end_rules.drops_copies(ended)

            if needs_copies:
                result = self._unmerged.decide(given, timeline, max_states, explains=explains)
                return result._replace(unmerged=self._unmerged)
            if not run:
                doubt = ""
                if may_lack_values:
                    doubt = _MAY_LACK_VALUES
                elif outcome.finding is Finding.NO_RUN:
                    doubt = self._describe_cut_numbers(timeline, max_states)
                report = self._describe_failure(
                    report, timeline, decider, outcome, explains=explains
                )
                if doubt:
                    report = report.retract(doubt)
                else:
                    ends_early = outcome.finding is Finding.ENDS_EARLY

        if caught.reason:
            stuck = self._list_stuck(timeline, decider.fronts)
            report = report.retract(caught.reason)
            report = replace(report, unexplained=tuple(map(self._cite, stuck)))
        return Result(
            replace(report, states=decider.states), run, ends_early, satisfying=satisfying
        )

    def _depends_on_merging(self, run: Replay) -> bool:
        """Return whether a run may be possible only because identical messages are merged."""
        if can_conclude(Conclusion.EVERY_RUN, self._program, self.system):
            return False
        steps = map(self.machine.decode_step, run.steps)
        story = [self.machine.starts[run.states[0]], *(step.events for step in steps)]
        return not is_real_run(self._program, self.system, story, may_lose=True)

    @cached_property
    def _unmerged(self) -> SystemChecker:
        """The same checker, for a system in which each send adds a message."""
        program = keep_copies_apart(self._program)
        return self._derive(program, lower_without_fairness(program))

    def _derive(self, program: Program, system: y.System) -> SystemChecker:
        lowered = self._source._replace(program=program, system=system)
        derived = SystemChecker(
            self.job, complete=self.complete, partial=self.partial, lowered=lowered
        )
        names = {self.system.actions[number].name for number in self.id_actions}
        derived.id_actions |= {n for n, action in enumerate(system.actions) if action.name in names}
        return derived

    def _make_decider(self, timeline: Timeline, max_states: int | None) -> Decider:
        can_count = not any(fault.name == "duplicate" for fault in self._program.faults)
        return Decider(
            self.machine,
            self.sliced,
            timeline,
            limit_states(timeline, max_states),
            can_count=can_count,
            complete=self.complete,
        )

    def _judge_run(
        self, report: LogReport, timeline: Timeline, run: Replay, max_states: int | None
    ) -> tuple[LogReport, tuple[SystemChecker, Replay] | None]:
        """Judge the properties, given a matching run. If the logs pass, return a run that shows it."""
        report = self._describe_run(report, timeline, run)
        if report.violations:
            report, observed = self._confirm_violations(report, timeline, max_states)
        else:
            observed = self.observe(run)
        if observed is None:
            return report, None

        checker, run = observed
        report, ended = judge_end(checker, report, timeline, run, max_states)
        return report, ended and (checker, ended)

    def _describe_run(self, report: LogReport, timeline: Timeline, run: Replay) -> LogReport:
        """Add to the report on a conforming run the properties that it violates, and its steps."""
        report = self.describe_steps(report, run.steps, timeline.ends)
        with overtime():
            violations = [
                self.draw_violation(timeline, run, prop, length)
                for prop, length in find_violations(self.machine, run)
            ]
            if self.judge:
                judgement = self.judge.judge(run)
                violations += (
                    self._observed.draw_violation(timeline, judgement.run, prop, length)
                    for prop, length in judgement.violations
                )
                report = replace(report, unchecked=(*judgement.unchecked, *report.unchecked))
        return replace(report, violations=tuple(violations))

    def draw_violation(
        self, timeline: Timeline, run: Replay, prop: y.Property, length: int
    ) -> Violation:
        """Return the violation of a property by the first `length` steps of a run."""
        trace = take_tail(draw(self.machine, timeline, run, prop, length), _DRAWN_STEPS)
        waivers = (
            stated.waiver
            for stated in self._source.readings
            if stated.promise and prop.name in stated.promise.list_names()
        )
        place = _find_last_line(timeline, run, length)
        return Violation(prop.name, place, trace, waiver=next(waivers, ""))

    @property
    def has_properties(self) -> bool:
        """Whether the spec states anything that a matching run can violate."""
        stated = (prop for prop in self.system.properties if prop.span.text)
        return self.judge is not None or any(not isinstance(prop, y.NoError) for prop in stated)

    def explain_bound(self, violated: Container[str]) -> str:
        """Return a doubt if a violated property only says that a bound of the spec is too low."""
        if any(limits_calls(prop) for prop in self.system.properties if prop.name in violated):
            return "it exceeds a bound of the spec, so raise `CALLS`"
        return ""

    def _confirm_violations(
        self, report: LogReport, timeline: Timeline, max_states: int | None
    ) -> tuple[LogReport, tuple[SystemChecker, Replay] | None]:
        """Given a matching run with violations, search for one without. Return it with its checker."""
        if doubt := self.explain_bound({violation.name for violation in report.violations}):
            return replace(report, doubt=doubt), None

        with catch_stop() as caught, enforce(SEARCH_SECONDS):
            checker = self._observed
            run, doubt = checker.find_satisfying_run(timeline, max_states)
            if run and checker._depends_on_merging(run):
                checker = checker._unmerged
                run, doubt = checker.find_satisfying_run(timeline, max_states)
            if run is None:
                return replace(report, doubt=doubt), None
            satisfied = replace(report, violations=())
            return checker.describe_steps(satisfied, run.steps, timeline.ends), (checker, run)
        return replace(report, doubt=caught.reason), None

    def observe(self, run: Replay) -> tuple[SystemChecker, Replay] | None:
        """Return a run with the observers of the guarantees, and its checker, if they hold on it."""
        if self.judge is None:
            return self, run
        judgement = self.judge.judge(run)
        if judgement.violations or judgement.unchecked:
            return None
        self._observed.choices.copy_offers(self.choices)
        return self._observed, judgement.run

    def is_satisfying(self, run: Replay, max_states: int) -> bool:
        """Return whether a run of a system with all observers is known to end without a violation."""
        if any(find_violations(self.machine, run)):
            return False
        ended = EndSearch(self.end_rules, max_states).continue_run(run)
        return ended is not None and not self.has_undecided_history(ended)

    def has_undecided_history(self, run: Replay) -> bool:
        """Return whether an observer has given up on a run."""
        values = self.machine.decode(run.states[-1])
        return any(values[observer.variable] == UNDECIDED for observer in self.system.observers)

    @cached_property
    def end_rules(self) -> EndRules:
        """The rules for an end with which the logs pass."""
        return EndRules(self.machine, self.choices, self.id_actions, is_final=not self.partial)

    @cached_property
    def _observed(self) -> SystemChecker:
        """The same checker, for a system that has the observers of the guarantees."""
        return self._derive(self.judge.program, self.judge.system) if self.judge else self

    def find_satisfying_run(self, timeline: Timeline, max_states: int | None) -> Avoidance:
        """Search for a matching run that violates no property of this system."""
        max_states = limit_states(timeline, max_states)
        self.offer_values(timeline)
        found = avoid_violations(self.machine, timeline, max_states)
        if not found.run and not self.choices.is_exact:
            if not self.choices.can_offer_all:
                return Avoidance(doubt=UNTRIED_VALUES)
            self.choices.offer_all()
            found = avoid_violations(self.machine, timeline, max_states)
        if found.run and self.has_undecided_history(found.run):
            return Avoidance(doubt=TOO_HARD)
        return found

    def describe_steps(
        self, report: LogReport, steps: Sequence[RawStep], ends: Positions
    ) -> LogReport:
        """Add what a conforming run leaves untested, and what it assumes. `ends` counts each node's lines."""
        # The steps that a standard component takes by itself are none of the user's code.
        of_library = {used.span for used in self._program.instances if used.is_standard}
        unexercised = tuple(
            f"{origin.role} {origin.title} ({place(origin.span, self.system.file)})".strip()
            for origin in list_unexercised(self.system, steps)
            if origin.span not in of_library
        )
        vacuous = list_vacuous(self._program, self._source.promises, self.machine, steps)
        return replace(
            report,
            verdict=LogVerdict.CONFORMS,
            steps=len(steps),
            unexercised=unexercised,
            unchecked=(*vacuous, *list_untested(self.machine, steps), *self._source.unchecked),
            assumptions=tuple(list_assumptions(self.system, steps, ends)),
        )

    def _describe_failure(
        self,
        report: LogReport,
        timeline: Timeline,
        decider: Decider,
        outcome: Outcome,
        *,
        explains: bool,
    ) -> LogReport:
        """Find the lines to blame, and explain them as far as the limits allow."""
        dead_end = outcome.dead_end
        if dead_end:
            fronts = dead_end.fronts
            blamed = dead_end.blamed
        else:
            fronts = decider.fronts
            blamed = self._find_blamed(timeline, decider.furthest)
        stuck = self._list_stuck(timeline, blamed)
        report = replace(report, unexplained=tuple(map(self._cite, stuck)))
        if outcome.finding is Finding.NO_RUN:
            report = replace(report, verdict=LogVerdict.DIVERGES)
        else:
            report = replace(report, reason=self._describe_unknown(timeline, fronts, outcome))
        if not explains or not stuck:
            return report

        with suppress(LimitReached, MemoryError), overtime():
            if dead_end:
                last = decider.find_prefix(dead_end.guide, _find_goal(timeline, fronts, stuck[0]))
            else:
                last = decider.furthest
            if last and (run := replay(self.machine, timeline, last)):
                unexplained = self._explain_lines(timeline, run, fronts, stuck)
                trace = self._draw_failure(timeline, run, unexplained[0], report.verdict)
                report = replace(report, unexplained=unexplained, trace=trace, steps=len(run.steps))
        return report

    def _describe_cut_numbers(self, timeline: Timeline, max_states: int | None) -> str:
        """Return a reason if the logs may only diverge because a file ends within a number."""
        cuts = [line.place for line in timeline.list_lines() if line.cut is not None]
        if not cuts:
            return ""
        timeline = timeline.allow_cuts()
        if self.choices.is_exact:
            self.offer_values(timeline)
        if self._make_decider(timeline, max_states).decide().finding is Finding.NO_RUN:
            return ""
        return f"a log may end early: the last number may lack digits at {' and '.join(cuts)}"

    def find_run(self, timeline: Timeline) -> Replay | None:
        """Search briefly for a run."""
        self.offer_values(timeline)
        run = self._make_decider(timeline, None).find_run(self.advise(self, timeline))
        return None if run and self._depends_on_merging(run) else run

    def find_guide(self, timeline: Timeline, *, interruptions: bool) -> Guide | None:
        """Follow each node alone to the end of its lines, briefly."""
        self.offer_values(timeline)
        return self._make_decider(timeline, None).find_guide(interruptions=interruptions)

    def _find_blamed(self, timeline: Timeline, last: Point | None) -> Positions:
        """Return the position of each node's first wrong line, given the furthest point of a search.

        A step may emit some right lines before it contradicts the log. Those are not to blame.
        """
        if last:
            positions = last.positions
            next_marks = [get_marks(step) for step in self.machine.list_raw_steps(last.state)]
        elif late := find_late_nodes(self.machine, timeline, self.system.roles):
            return tuple(0 if node in late else end for node, end in enumerate(timeline.ends))
        else:
            positions = timeline.beginning
            next_marks = [marks for _, marks in self.machine.raw_starts]

        blamed = list(positions)
        for marks in next_marks:
            if timeline.advance(positions, marks, is_start=True) is not None:
                continue  # it contradicts no line, if the clocks are ignored
            for node, position in enumerate(positions):
                reached = position + timeline.count_matching(node, position, marks)
                if reached < timeline.ends[node]:
                    blamed[node] = max(blamed[node], reached)
        return tuple(blamed)

    def _list_stuck(self, timeline: Timeline, positions: Positions) -> list[Entry]:
        """Return the next line of each node that has one, the earliest first."""
        nodes = [node for node, end in enumerate(timeline.ends) if positions[node] < end]
        nodes.sort(key=lambda node: timeline.ranks[node][positions[node]])
        return [timeline.lines[node][positions[node]] for node in nodes]

    def _cite(self, line: Entry) -> Unexplained:
        event = show_event(self.system, line.event, line.values)
        return Unexplained(line.file, line.line, self.names[line.node], event, line.text)

    def _describe_unknown(self, timeline: Timeline, fronts: Positions, outcome: Outcome) -> str:
        """Return why logs for which no run was found may still be right."""
        if outcome.finding is Finding.RANGE_ERROR:
            return f"a step of the spec has a range error ({outcome.error}), which may hide the run"
        roles = {role for event in self.system.events for role in event.roles}
        emitting = {node for role in roles for node in list_nodes(role)}
        ended = []
        for node, last in enumerate(timeline.last_lines):
            if node in emitting and fronts[node] == timeline.ends[node]:
                name = self.names[node]
                ended.append(
                    f"the log of {name} ends at {last.place}" if last else f"{name} has no log"
                )
        return f"a log may end early: {', and '.join(ended) or 'it stops in the middle of a step'}"

    def _explain_lines(
        self, timeline: Timeline, run: Replay, fronts: Positions, stuck: Sequence[Entry]
    ) -> tuple[Unexplained, ...]:
        """Say why each stuck line cannot follow a run. The most likely culprit comes first."""
        self.offer_values(timeline)
        explainer = Explainer(self.machine, self.choices.freeze_offers(self._relaxed), run)
        sort_keys: dict[Unexplained, tuple[float, bool]] = {}
        for line in stuck:
            reached = run.positions[-1][line.node]
            position = timeline.lines[line.node].index(line)
            cited = self._cite(line)
            distance = 0
            if fronts[line.node] <= reached <= position:
                lines_of_step = timeline.lines[line.node][reached : position + 1]
                distance, reasons = explainer.explain(lines_of_step)
                cited = replace(cited, reasons=tuple(reasons))
            moment = timeline.ranks[line.node][position] if timeline.has_times else 0
            # A node that only lacks a message may be the victim of another.
            sort_keys[cited] = (moment, distance <= NO_MESSAGE)
        return tuple(sorted(sort_keys, key=lambda cited: sort_keys[cited]))

    def _draw_failure(
        self, timeline: Timeline, run: Replay, first: Unexplained, verdict: LogVerdict
    ) -> Trace:
        """Return the end of a run as a trace, tagged with the line that cannot follow it."""
        lane = self.names.index(first.node)
        scenario = y.Scenario("next_line", (), False)
        trace = draw(self.machine, timeline, run, scenario, len(run.steps))
        return replace(
            take_tail(trace, _DRAWN_STEPS),
            verdict="impossible" if verdict is LogVerdict.DIVERGES else "unexplained",
            headline=f"{first.place}: {first.node} cannot emit {first.event} next",
            reasons=first.reasons,
            subject="the next log line",
            tags=(
                Tag(None, lane, f"line {first.line}", CULPRIT),
                Tag(None, lane, first.event, CULPRIT),
            ),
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
    """Return the place of the last line that the first `length` steps emit, or the empty string."""
    advances = list(pairwise([timeline.beginning, *run.positions[: length + 1]]))
    for before, after in reversed(advances):
        for node, lines in enumerate(timeline.lines):
            if before[node] < after[node]:
                return lines[after[node] - 1].place
    return ""
