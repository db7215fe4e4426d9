"""`check_code`: tests Python objects against the runs of a spec. docs/drive.md describes its use."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from contextlib import closing, suppress
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any

from dsmc.base.frozen import Frozen
from dsmc.base.interpreter import raised_limits
from dsmc.checker.api import load
from dsmc.checker.inputs.fault_lines import FaultLine
from dsmc.drive.adapter import AdapterError
from dsmc.drive.length import MOST_STEPS
from dsmc.drive.mismatches import Mismatch
from dsmc.drive.objects import Member, Node, ObjectAdapter, open_event_loop
from dsmc.drive.saved import read_runs, write_runs
from dsmc.drive.tester import PERFORMABLE, Effort, Tester, list_faults
from dsmc.engine.simulate import Plan
from dsmc.frontend.project import Job
from dsmc.frontend.static_warnings import refuse_static_doubts
from dsmc.traces.model import Trace


class CodeReport(Frozen):
    """The runs and method calls that passed, and the code and faults of the spec that none covers."""

    runs: int
    calls: int
    uncovered: tuple[str, ...]
    #: The components and guards that were not compared.
    not_compared: tuple[str, ...] = ()
    #: The conditions that were skipped in the other guards.
    skipped_conditions: tuple[str, ...] = ()
    #: How many of the runs ended while the spec had work left.
    cut_off: int = 0


class CodeMismatch(AssertionError):
    """The code differs from the spec in the last step of `trace`, which the file `diagram` draws."""

    def __init__(self, trace: Trace, diagram: Path | None) -> None:
        super().__init__(trace, diagram)
        self.trace = trace
        self.diagram = diagram

    def __str__(self) -> str:
        return f"{self.trace}\ndiagram: {self.diagram or 'could not be written'}"


@raised_limits()
def check_code(
    spec: Job | Path | str,
    roles: Mapping[str, Callable[[Node], Any]],
    *,
    steps: Mapping[str, Member] | None = None,
    state: Mapping[str, Member] | None = None,
    faults: Collection[str] | None = None,
    ignore: Collection[str] = (),
    compare: Collection[str] = (),
    unguarded: Collection[str] = (),
    seed: int = 0,
    runs: int = 300,
    depth: int | None = None,
    out: Path | str | None = None,
    min_runs: int = 0,
    minimise_runs: int = Effort().minimise_runs,
    require_coverage: bool = False,
    save: Path | str | None = None,
    replay: Path | str | None = None,
) -> CodeReport:
    """Replay runs of a spec on Python objects. Raises `CodeMismatch` if they behave differently.

    `roles` builds the object of each node; the spec plays the other roles. `steps` gives the methods of
    actions, messages, callbacks and labels, and `state` the attributes that equal variables. Runs have
    the spec's faults, or those that `faults` names. The messages and events in `ignore` are not compared.
    `compare` may have "operations", which the code makes through `Node.stub`, and "guards", except those
    of the steps that are `unguarded`.
    A run has at most `depth` steps; by default it goes on while the spec has work left, for up to 1,000.
    The diagram of a failure goes to the folder `out`, or to the temporary folder.
    There are at least `min_runs` runs, and at most `minimise_runs` more to shorten a failing one. That one
    is written to the file `save`; `replay` takes only the run in such a file. With `require_coverage`,
    uncovered code raises `AssertionError`.
    Raises `SpecError` for a bad spec or saved run, and `ValueError` for arguments that do not fit it.
    """
    __tracebackhide__ = True  # for pytest
    job = spec if isinstance(spec, Job) else _load_only_job(spec)
    refuse_static_doubts(job)
    if min_runs < 0 or minimise_runs < 0:
        raise AdapterError("`min_runs` and `minimise_runs` cannot be negative")
    if replay and (min_runs or require_coverage):
        raise AdapterError(
            "`replay` takes one run, so it excludes `min_runs` and `require_coverage`"
        )

    saved = read_runs(Path(replay), [job.name])[job.name] if replay else None
    plan = Plan(runs, MOST_STEPS if depth is None else depth, seed)
    lines = _select_faults(job, faults)
    tester = Tester(job, lines, plan, roles, ignore, finishes_work=depth is None, saved=saved)
    with open_event_loop() as wait:
        adapter = ObjectAdapter(
            tester.names, roles, steps or {}, state or {}, wait, compare, unguarded
        )
        with closing(adapter):
            tester.run(adapter, Effort(min_runs, minimise_runs))

    if tester.failure:
        error = tester.failure.error
        cause = None if isinstance(error, Mismatch) else error
        raise _report_failure(tester, job, out, save) from cause
    if not tester.calls:
        raise AdapterError("nothing was tested: no run has a step that calls the code")
    return _report_success(tester, require_coverage=require_coverage)


def _load_only_job(spec: Path | str) -> Job:
    __tracebackhide__ = True  # for pytest
    jobs = load(spec)
    if len(jobs) > 1:
        raise AdapterError(
            f"`{spec}` has {len(jobs)} models; pass one of those that `load` returns"
        )
    return jobs[0]


def _report_success(tester: Tester, *, require_coverage: bool) -> CodeReport:
    """Summarise a test without a mismatch. Raises `AssertionError` if it lacks required coverage."""
    __tracebackhide__ = True  # for pytest
    uncovered = tuple(f"{point.span}: {point.name}" for point in tester.list_uncovered())
    omissions = tester.list_omissions()
    untested = (*tester.list_untested(), *omissions.components)
    if require_coverage and (uncovered or untested):
        gaps = [f"not covered: {point}" for point in uncovered]
        gaps += [f"nothing was compared for `{name}`" for name in untested]
        raise AssertionError("\n".join(gaps))

    return CodeReport(
        runs=tester.runs,
        calls=tester.calls,
        uncovered=uncovered,
        not_compared=tuple(omissions.describe()),
        skipped_conditions=tuple(map(str, omissions.conditions)),
        cut_off=tester.cut_off,
    )


def _report_failure(
    tester: Tester, job: Job, out: Path | str | None, save: Path | str | None
) -> CodeMismatch:
    """Write the files of a failure. One that cannot be written does not hide the failure."""
    trace = tester.explain_failure()
    mismatch = CodeMismatch(trace, _write_diagram(trace, out))
    if tester.stopped:
        mismatch.add_note(f"not fully minimised: {tester.stopped}")
    if save:
        try:
            write_runs(Path(save), [tester.save_failure(job.name)])
        except OSError as error:
            mismatch.add_note(f"the run could not be saved: {error}")
    return mismatch


def _select_faults(job: Job, names: Collection[str] | None) -> list[FaultLine]:
    """Return the job's faults of the named kinds, or all. Raises `AdapterError` if a test cannot do one."""
    lines = list_faults(job)
    declared = {line.kind for line in lines}
    available = [name for name in PERFORMABLE if name in declared]
    if names is None:
        if inner := sorted(declared.difference(available)):
            raise AdapterError(
                f"`{inner[0]}` acts inside a step, so a test cannot perform it;"
                f" write `faults={available}`"
            )
        return lines
    for name in names:
        if name not in available:
            choices = ", ".join(available) or "none"
            raise AdapterError(
                f"`{name}` is not a fault of the spec that a test can perform: {choices}"
            )
    return [line for line in lines if line.kind in names]


def _write_diagram(trace: Trace, folder: Path | str | None) -> Path | None:
    """Write the diagram to the folder or, if that fails, to the temporary folder."""
    for place in dict.fromkeys((folder, None)):
        with suppress(OSError):
            if place:
                Path(place).mkdir(parents=True, exist_ok=True)
            with NamedTemporaryFile(prefix="dsmc-", suffix=".svg", dir=place, delete=False) as file:
                file.write(trace.render("svg").encode())
            return Path(file.name)
    return None
