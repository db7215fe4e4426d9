"""Tests a program against a spec, and turns its misbehaviour into diagnostics."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import closing
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.escaping import show_controls
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import overtime
from dsmc.base.plurals import many
from dsmc.base.source import NOWHERE
from dsmc.checker.coverage.points import Point
from dsmc.checker.details.configuration import Configuration, evaluate_configuration
from dsmc.checker.results import Result
from dsmc.drive.adapter import AdapterError
from dsmc.drive.external import values
from dsmc.drive.external.process import ProgramError
from dsmc.drive.external.protocol import ProgramAdapter, Timeouts
from dsmc.drive.external.support import check_faults, check_processes, check_start_blocks
from dsmc.drive.external.tester import ProgramTester
from dsmc.drive.mismatches import Mismatch
from dsmc.drive.omissions import Omissions
from dsmc.drive.saved import SavedRun
from dsmc.drive.tester import Effort, Tester, list_faults
from dsmc.drive.vocabulary import TOP_LEVEL
from dsmc.engine.outcome import Verdict
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.simulate import Plan
from dsmc.engine.stop import Cause, catch_stop, cause_of
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import refuse_static_doubts
from dsmc.frontend.typecheck.program import check_spec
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
