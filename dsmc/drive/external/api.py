"""Tests a program against a spec, and turns its misbehaviour into diagnostics."""

from __future__ import annotations

import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import closing
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes, Problems
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import overtime
from dsmc.base.plurals import many
from dsmc.base.source import NOWHERE
from dsmc.checker.coverage.points import Point
from dsmc.checker.details import Configuration, evaluate_configuration
from dsmc.checker.inputs.fault_lines import FaultLine
from dsmc.checker.results import Result
from dsmc.drive.adapter import AdapterError
from dsmc.drive.choose import PassingRun
from dsmc.drive.external import values
from dsmc.drive.external.process import ProgramError
from dsmc.drive.external.protocol import ProgramAdapter, Timeouts
from dsmc.drive.external.stops import is_blocking
from dsmc.drive.mismatches import Mismatch
from dsmc.drive.omissions import Omissions
from dsmc.drive.probes import UNNAMED_PROCESS
from dsmc.drive.saved import SavedRun
from dsmc.drive.tester import PERFORMABLE, Effort, Replay, Stops, Tester, list_faults
from dsmc.drive.vocabulary import TOP_LEVEL, Vocabulary, find_role
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.simulate import Plan
from dsmc.engine.stop import Cause, catch_stop, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import refuse_static_doubts
from dsmc.frontend.typecheck.program import check_spec
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.marks import list_message_kinds, told_kind
from dsmc.ir.protocol import Program
from dsmc.ir.system import Scenario, System
from dsmc.traces.model import Trace

#: The name of the files that `--out` writes.
_TRACE_NAME = "mismatch"


class Target(NamedTuple):
    """A program, the roles that it implements (all if none is named), and what is not compared."""

    command: tuple[str, ...]
    roles: tuple[str, ...]
    ignore: tuple[str, ...]
    timeouts: Timeouts


class Demands(NamedTuple):
    """What a test must do beyond its plan. With a `saved` run, it takes that one alone."""

    effort: Effort
    requires_coverage: bool
    saved: SavedRun | None
    #: Whether the user gave no depth, so that a run goes on until the spec has no work left.
    finishes_work: bool = False


class DriveReport(Frozen):
    """The outcome of a test. `runs`, `calls` and `compared` count what agreed with the spec."""

    job: Job
    system: System
    configuration: Configuration
    target: Target
    plan: Plan
    runs: int
    calls: int
    compared: Mapping[str, int]
    uncovered: tuple[Point, ...]
    #: The roles of which nothing was compared, and the waiting code that never reached its end.
    untested: tuple[str, ...]
    #: The run in whose last step the program differs from the spec.
    trace: Trace | None
    #: Why the test ended early or, if there is a trace, why its minimisation did.
    stopped: str
    seconds: float
    demands: Demands
    #: The run of the trace for a later replay, and whether a second attempt had the same mismatch.
    saved: SavedRun | None
    is_confirmed: bool | None
    omissions: Omissions
    #: How many of the runs ended while the spec had work left.
    cut_off: int = 0
    needs_more_runs: bool = False
    #: Whether the mismatch may only mean that the program does not handle `resume`.
    may_lack_resume: bool = False

    @property
    def lacks_coverage(self) -> bool:
        """Whether the program conforms, but in runs that cover less than is required."""
        omissions = self.omissions
        has_gaps = bool(self.uncovered or self.untested or omissions.components or omissions.order)
        return self.demands.requires_coverage and has_gaps and self.verdict is Verdict.HOLDS

    @property
    def verdict(self) -> Verdict:
        """Whether the program followed the spec in all runs of the plan."""
        if self.trace:
            return Verdict.VIOLATED
        return Verdict.UNKNOWN if self.stopped else Verdict.HOLDS

    @property
    def results(self) -> tuple[Result]:
        """The outcome in the form that the writers of traces and pages take."""
        return (Result(Scenario(_TRACE_NAME, (), False), self.verdict, trace=self.trace),)

    @property
    def interrupted(self) -> bool:
        """Whether Ctrl-C was pressed."""
        return cause_of(self.stopped) is Cause.INTERRUPTED


def drive(job: Job, target: Target, plan: Plan, watch: Watcher, demands: Demands) -> DriveReport:
    """Take a program through the runs of a spec. Raises `Mistakes` for a bad spec or program."""
    began = time.monotonic()
    refuse_static_doubts(job)
    roles = target.roles or [role.name for role in unchosen(job).roles] or [TOP_LEVEL]
    target = target._replace(roles=tuple(dict.fromkeys(roles)))
    tester = _prepare_tester(job, target, plan, demands)
    configuration = evaluate_configuration(job)
    with catch_stop() as caught:
        problem = _test_program(job, tester, target, demands, watch)

    trace = saved = None
    if tester.failure:
        if not isinstance(tester.failure.error, Mismatch):
            raise tester.failure.error  # dsmc's own, since the program runs in another process
        with overtime():
            trace = replace(tester.explain_failure(), name=_TRACE_NAME)
            saved = tester.save_failure(job.name)
    elif not caught.reason:
        _require_comparisons(tester)

    return DriveReport(
        job=job,
        system=tester.system,
        configuration=configuration,
        target=target,
        plan=plan,
        runs=tester.runs,
        calls=tester.calls,
        compared=tester.compared,
        uncovered=tester.list_uncovered(),
        untested=tester.list_untested(),
        trace=trace,
        stopped=caught.reason or problem or tester.stopped,
        seconds=time.monotonic() - began,
        demands=demands,
        saved=saved,
        is_confirmed=tester.is_confirmed,
        omissions=tester.list_omissions(),
        cut_off=tester.cut_off,
        needs_more_runs=tester.needs_more_runs,
        may_lack_resume=tester.may_lack_resume,
    )


def _prepare_tester(job: Job, target: Target, plan: Plan, demands: Demands) -> ProgramTester:
    """Build the tester. Raises `Mistakes` if a program cannot be driven through this spec."""
    faults = list_faults(job)
    check_faults(faults)
    try:
        tester = ProgramTester(
            job,
            faults,
            plan,
            target.roles,
            target.ignore,
            finishes_work=demands.finishes_work,
            saved=demands.saved,
        )
    except AdapterError as error:
        raise _reject_setup(error) from None
    check_start_blocks(unchosen(job), tester.system, tester.names)
    check_processes(unchosen(job), tester.system, tester.names)
    return tester


def _reject_setup(error: AdapterError) -> Mistakes:
    return Mistakes((Diagnostic("D790", show_controls(str(error)), NOWHERE),))


def _test_program(
    job: Job, tester: ProgramTester, target: Target, demands: Demands, watch: Watcher
) -> str:
    """Start the program, and take it through the runs. Raises `Mistakes` if it breaks the protocol.

    If that happens while a mismatch is minimised, the mismatch stands, and the error is returned.
    """

    def show_progress() -> None:
        note = f"run {tester.runs + 1:,}, {many(tester.calls, 'call')}"
        if tester.failure:
            note = f"minimising a mismatch in step {len(tester.failure.run.steps)}"
        watch(Progress(states=0, transitions=0, depth=0, frontier=0, seconds=0, note=note))

    constants = check_spec(job.files, job.instance).constants
    encoded = {name: values.encode(constant.type, constant.value) for name, constant in constants}
    place: str | None = ""  # for an error message; None during the runs, where the tester knows it
    adapter = ProgramAdapter(tester.names, target.command, target.timeouts)
    try:
        with closing(adapter):
            adapter.process.open()
            place = "at `hello`"
            adapter.greet(tester.system.title, encoded)
            place = None
            tester.run(adapter, demands.effort, show_progress)
            if not tester.failure:
                place = "after the last run"
                adapter.request = {}
                adapter.process.finish()
    except ProgramError as error:
        if tester.failure:
            return show_controls(f"{error.code}: {error}")
        diagnostic = adapter.abort(error, tester.place if place is None else place)
        raise Mistakes((diagnostic,)) from None
    except AdapterError as error:
        raise _reject_setup(error) from None
    return ""


def _require_comparisons(tester: Tester) -> None:
    """Raise `Mistakes` for a test that says nothing about the program's steps."""
    runs = many(tester.runs, "run")
    has_outputs = any(tester.compared[kind] for kind in ("messages", "events", "operations"))
    if not (tester.calls or has_outputs):
        message = f"nothing was tested: in {runs}, the program had no step to perform"
        help = "check `--role`, and that the spec passes `dsmc check`: a run violates no property"
    elif not tester.compared:
        message = f"nothing was compared in {runs}"
        help = "these steps have no message or event to compare, so report `state` in the answers"
    else:
        return
    raise Mistakes((Diagnostic("D795", message, NOWHERE, help=help),))


# ---------------------------------------------------------------- support
# Finds what a spec has that a program cannot be driven through, before the program starts.


def check_faults(lines: Sequence[FaultLine]) -> None:
    """Raise `Mistakes` for the faults that act inside the code of a step."""
    problems = Problems()
    for line in lines:
        if line.kind not in PERFORMABLE:
            message = f"`{line.kind}` acts inside a step, so dsmc cannot do it to a program"
            help = 'list the other faults with `--faults`, or give `--faults ""` for none'
            problems.add("D790", line.clause.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def check_start_blocks(program: Program, system: y.System, names: Vocabulary) -> None:
    """Raise `Mistakes` for each message that a node with code would handle within the initial state."""
    received = list_message_kinds(system.init, "receive")
    problems = Problems()
    for code in program.codes:
        patterns = [handler.pattern for handler in code.handlers]
        patterns += [handler.pattern for handler in code.quorum_handlers]
        for pattern in patterns:
            if pattern.kind in received and code.role.name in names.roles:
                message = f"`{pattern.kind}` is handled before the program's nodes are created"
                help = "send a synchronous message in `on start`, not in a `start` block"
                problems.add("D790", pattern.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def check_processes(program: Program, system: y.System, names: Vocabulary) -> None:
    """Raise `Mistakes` for each step of a process that sends or emits, and has no name for a request.

    An `on start` or `on restart` that waits is a process too. One that makes operations can have a request.
    """
    counters = _list_undriven_counters(program, system, names)
    problems = Problems()
    for action in system.actions:
        origin = action.origin
        is_nameless = origin.kind is y.Kind.STEP and not (origin.labels or origin.receives)
        if is_nameless and origin.role in names.roles and counters & set(s.assigned(action.body)):
            for name in _list_compared(action, names):
                message = f"no request can make the program produce `{name}`: this step has no name"
                help = (
                    f"label the statement, as in `announce: …`, give `--ignore {name}`,"
                    f" or choose roles other than `{origin.role}` with `--role`"
                )
                problems.add("D790", origin.span, message, help=help)
    if problems:
        raise Mistakes(problems.sorted())


def _list_undriven_counters(program: Program, system: y.System, names: Vocabulary) -> set[str]:
    """Return the program counters of the spec's own processes and hooks that are no routines."""
    hooks = {
        (code.role, process.name)
        for code in program.codes
        for process in code.processes
        if process.is_due != x.FALSE
    }
    routines = {(routine.role, routine.name) for routine in names.routines}
    undriven = set()
    for name, counter in y.Purpose.COUNTER.select(system.variables).items():
        is_process = not counter.is_hidden or (counter.owner, counter.subject) in hooks
        is_routine = (find_role(counter), counter.subject or UNNAMED_PROCESS) in routines
        if is_process and not is_routine and not names.find_instance(name):
            undriven.add(name)
    return undriven


def _list_compared(action: y.Action, names: Vocabulary) -> Iterator[str]:
    """Yield the messages and events that a step without a request would leave unmatched."""
    marks = list(s.find_all(action.body, s.Mark))
    if any(mark.text in names.probes and names.probes[mark.text].waits for mark in marks):
        return  # it ends a labelled statement
    for mark in marks:
        is_event = mark.kind == s.EMIT and mark.text in names.events
        name = mark.text if is_event else told_kind(mark, "send")
        if name and name not in names.ignore and not names.find_instance(name):
            yield name


# ---------------------------------------------------------------- tester
# The tester for a program, which stops handlers in their operations if the program can do that.

#: How many further runs may show that a program cannot stop, before a suspect failure is reported.
_RUNS_AFTER_SUSPECT = 20


class ProgramTester(Tester):
    """A `Tester` for a `ProgramAdapter`. `stops.py` explains why it stops handlers."""

    _adapter: ProgramAdapter
    _is_blocking = False
    #: The first replay that failed only with stops, if its trial did not show whether the program can stop.
    _suspect: Replay | None = None
    #: Whether the failure came after a stop, and the program has never gone on from one.
    may_lack_resume = False

    @property
    def place(self) -> str:
        """Where the test is, for an error message."""
        step = f"in step {self.step}" if self.step else "at the start"
        return f"{step} of run {self.runs + 1}"

    def list_omissions(self) -> Omissions:
        """Return what was not compared. That includes the order if the program cannot stop."""
        omissions = super().list_omissions()
        if not (self._is_blocking and self._driven.can_wait):
            return omissions
        probes = self.names.probes.values()
        waiting = {
            (probe.role, probe.port.group) for probe in probes if probe.port and probe.port.waits
        }
        roles = {role for role, _ in waiting.intersection(self._driven.played)}
        return omissions._replace(order=tuple(sorted(roles)))

    def _replay_all(self, effort: Effort) -> Iterator[Replay]:
        """Yield the replay of each run. A suspect failure is held back while later runs may explain it."""
        self._is_blocking = self._adapter.can_stop is False
        runs_left = 0 if self._saved else _RUNS_AFTER_SUSPECT
        for run, is_new in self._list_runs(effort):
            replay = self._test(run, is_new=is_new)
            if self._is_blocking:
                self._suspect = None
            if self._suspect:
                if self._adapter.can_stop or not runs_left:
                    break
                runs_left -= 1
            yield replay

        if self._suspect:
            self.may_lack_resume = not self._adapter.can_stop
            self._machine.admit([self._suspect.run.first])  # each run samples other initial states
            yield self._suspect

    def _test(self, run: PassingRun, *, is_new: bool) -> Replay:
        """Replay a run. Stops cost a request each, so only a run that covers something new has all."""
        if self._is_blocking:
            return self._replay_whole(run)

        if (is_new or self._suspect) and self._driven.can_wait:
            replay = self._replay_or_fall_back(run, Stops.ALL)
            if replay.failure or replay.stops is Stops.NEEDED or not self._saved:
                return replay
            # A saved run may have failed with fewer stops, so it is replayed in that way too.
        return self._replay_or_fall_back(run, Stops.FINAL)

    def _replay_or_fall_back(self, run: PassingRun, stops: Stops) -> Replay:
        """Replay a run. If it fails only because the program cannot stop, do without those stops."""
        adapter = self._adapter
        try:
            stopped = self._replay(run, stops)
        except ProgramError as error:
            if not adapter.is_stop_in_doubt:
                raise
            diagnostic = adapter.abort(error, self.place)
            adapter.restart()
            whole = self._replay_whole(run)
            if whole.failure or self._detect_blocking(run):
                return whole
            raise Mistakes((diagnostic,)) from None

        if stopped.failure and adapter.is_stop_in_doubt:
            return self._review_failure(run, stopped)
        return stopped

    def _review_failure(self, run: PassingRun, stopped: Replay) -> Replay:
        """Return a replay without optional stops, if those may have caused the failure."""
        assert stopped.failure is not None
        whole = self._replay_or_restart(run)
        if whole is None or self._adapter.can_stop:
            return stopped
        if whole.failure:
            # The code differs in any case, but the first report may only show that it cannot stop.
            is_same = whole.failure.error.args == stopped.failure.error.args
            return stopped if is_same or whole.failure.doubt else whole
        if self._detect_blocking(run):
            return whole
        if self._adapter.can_stop or stopped.failure.doubt:
            return stopped

        # If the operation fails in this run anyway, a blocking program looks like one that acts too early.
        self._suspect = self._suspect or stopped
        return whole

    def _detect_blocking(self, run: PassingRun) -> bool:
        """Make a trial with a run that passes without optional stops, and keep its result."""
        with self._adapter.split_calls() as calls:
            trial = self._replay_or_restart(run)
        has_passed = trial is not None and trial.failure is None
        self._is_blocking = not self._adapter.can_stop and is_blocking(calls, has_passed=has_passed)
        return self._is_blocking

    def _replay_whole(self, run: PassingRun) -> Replay:
        """Replay a run without optional stops."""
        replay = self._replay(run, Stops.NEEDED)
        self.may_lack_resume = replay.failure is not None and self._adapter.is_stop_in_doubt
        return replay

    def _replay_or_restart(self, run: PassingRun) -> Replay | None:
        """Like `_replay_whole`, but return None if the program had to be started again."""
        try:
            return self._replay_whole(run)
        except ProgramError:
            self._adapter.restart()
            return None
