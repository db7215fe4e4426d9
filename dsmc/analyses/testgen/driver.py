"""Tests Python code against the runs of a spec. docs/logs.md describes its use."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Container, Coroutine, Iterator, Mapping, Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager, nullcontext, suppress
from functools import partial
from pathlib import Path
from tempfile import NamedTemporaryFile
from typing import Any, NamedTuple

from dsmc.analyses.testgen.adapter import (
    Adapter,
    AdapterError,
    Cluster,
    Member,
    Mismatch,
    Node,
    check_names,
)
from dsmc.analyses.testgen.choose import PassingRun, Walker
from dsmc.analyses.testgen.probes import Prober
from dsmc.analyses.testgen.steps import CHOICE
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import Frozen, replace
from dsmc.base.interpreter import raised_limits
from dsmc.checker.api import load
from dsmc.checker.fault_lines import list_fault_lines, list_loss_lines
from dsmc.engine.machine import State
from dsmc.engine.simulate import Plan
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import derive, make_reliable
from dsmc.ir.faults import FAULTS, MISCONFIGURE, MUTATE, OMIT_SEND, THROWING
from dsmc.ir.names import DUE
from dsmc.ir.protocol import Program
from dsmc.ir.system import Scenario
from dsmc.traces.model import Trace
from dsmc.traces.replay import trace_path

#: The others act inside the code of a step.
_PERFORMABLE = [name for name in FAULTS if name not in (*THROWING, MISCONFIGURE, MUTATE, OMIT_SEND)]
_BETWEEN_STEPS = "between steps"


class CodeReport(Frozen):
    """The runs and method calls that passed, and the code and faults of the spec that none covers."""

    runs: int
    calls: int
    uncovered: tuple[str, ...]


class CodeMismatch(AssertionError):
    """The code differs from the spec in the last step of `trace`, which the file `diagram` draws."""

    def __init__(self, trace: Trace, diagram: Path | None) -> None:
        super().__init__(trace, diagram)
        self.trace, self.diagram = trace, diagram

    def __str__(self) -> str:
        return f"{self.trace}\ndiagram: {self.diagram or 'could not be written'}"


class _Failure(NamedTuple):
    """A run that ends with the step in which the code fails."""

    run: PassingRun
    error: Exception
    #: How many routines were still running. A shorter run may not leave more of them unfinished.
    running: int


@raised_limits()
def check_code(
    spec: Job | Path | str,
    roles: Mapping[str, Callable[[Node], Any]],
    *,
    steps: Mapping[str, Member] | None = None,
    state: Mapping[str, Member] | None = None,
    faults: Collection[str] = (),
    ignore: Collection[str] = (),
    seed: int = 0,
    runs: int = 300,
    depth: int = 60,
    out: Path | str | None = None,
) -> CodeReport:
    """Replay runs of a spec on Python objects. Raises `CodeMismatch` if they behave differently.

    `roles` builds the object of each node; the spec plays the other roles. `steps` gives the methods of
    actions, messages, callbacks and labels, and `state` the attributes that equal variables. Runs have
    only the spec's `faults` of the given names. The messages and events in `ignore` are not compared.
    The diagram of a failure goes to the folder `out`, or to the temporary folder.
    Raises `SpecError` for a bad spec, and `ValueError` for arguments that do not fit it.
    """
    __tracebackhide__ = True  # for pytest
    jobs = [spec] if isinstance(spec, Job) else load(spec)
    if len(jobs) > 1:
        raise AdapterError(
            f"`{spec}` has {len(jobs)} models; pass one of those that `load` returns"
        )
    program = _keep_faults(jobs[0], faults)
    prober = Prober(program)
    walker, count = Walker(prober.program, Plan(runs, depth, seed)), 0
    kinds = (message.kind for message in program.messages)
    messages = {kind.name: [name for name, _ in kind.fields if name != DUE] for kind in kinds}
    machine, instances = walker.machine, [instance.name for instance in program.instances]
    adapter = Adapter(roles, steps or {}, state or {}, ignore, messages, instances, prober.probes)
    check_names(machine.system, adapter)
    with _open_event_loop() as wait:
        has_routines = any(probe.routine for probe in prober.probes.values())
        driven = Cluster(machine, adapter, wait).select_driven() if has_routines else set()
        make_cluster = partial(Cluster, machine, adapter, wait, driven)
        for run, _ in walker.generate_runs(prober.probes, driven):
            cluster = make_cluster()
            if failure := _replay(cluster, run):
                failure = _minimise(machine, failure, make_cluster)
                cause = None if isinstance(failure.error, Mismatch) else failure.error
                trace = _explain(machine, failure, prober.probes)
                raise CodeMismatch(trace, _write_diagram(trace, out)) from cause
            count += cluster.calls
    if not count:
        raise AdapterError("nothing was tested: no run has a step that calls the code")
    written = (point for point in walker.list_uncovered() if point.span.source.name)  # no probes
    uncovered = (f"{point.span}: {point.name}" for point in written)
    return CodeReport(walker.tried, count, tuple(uncovered))


@contextmanager
def _open_event_loop() -> Iterator[Callable[[Coroutine[Any, Any, Any]], object]]:
    """Yield a function that runs a coroutine. The loop is created when it is first needed.

    If the caller's thread already runs a loop, this one gets a thread of its own.
    """
    runner = asyncio.Runner()
    try:
        asyncio.get_running_loop()
    except RuntimeError:
        thread = None
    else:
        thread = ThreadPoolExecutor(1)

    def call(function: Callable[..., object], *arguments: object) -> object:
        return thread.submit(function, *arguments).result() if thread else function(*arguments)

    with thread or nullcontext():
        try:
            yield partial(call, runner.run)
        finally:
            call(runner.close)


def _keep_faults(job: Job, names: Collection[str]) -> Program:
    """Keep the faults of some names. A method cannot be interrupted, so nodes stop between steps."""
    lines = (*list_fault_lines(job), *list_loss_lines(job))
    declared = [name for name in _PERFORMABLE if any(line.kind == name for line in lines)]
    for name in (name for name in names if name not in declared):
        choices = ", ".join(declared) or "none"
        raise AdapterError(
            f"`{name}` is not a fault of the spec that a test can perform: {choices}"
        )
    faults = []
    for line in lines:
        if line.kind in names:
            can_interrupt = _BETWEEN_STEPS in FAULTS[line.kind].words
            words = map(ast.Word, _BETWEEN_STEPS.split() if can_interrupt else ())
            faults.append(replace(line.clause, parts=(*line.clause.parts, *words)))
    return derive(job, faults=faults, rewrite=make_reliable).program


def _replay(cluster: Cluster, run: PassingRun) -> _Failure | None:
    state, done = run.first, []
    try:
        cluster.start(state)
        for step in run.steps:
            done.append(step)
            cluster.perform(state, step)
            state = step.target
    except AdapterError:
        raise
    except Exception as error:  # noqa: BLE001 - whatever the code under test raises
        return _Failure(PassingRun(run.first, done), error, len(cluster.tracker.running))
    return None


def _minimise(
    machine: PythonMachine, failure: _Failure, make_cluster: Callable[[], Cluster]
) -> _Failure:
    """Remove steps, with those that depend on them, until the failure needs each one that is left."""
    for _, value, of in (label for step in failure.run.steps for label in step.labels):
        machine.offer(of, value)
    while True:
        length = len(failure.run.steps)
        for number in reversed(range(length)):
            first, steps = failure.run
            if number < len(steps):
                state = steps[number - 1].target if number else first
                shorter = [*steps[:number], *_follow(machine, state, steps[number + 1 :])]
                found = _replay(make_cluster(), PassingRun(first, shorter))
                failure = found if found and found.running <= failure.running else failure
        if len(failure.run.steps) == length:
            return failure


def _follow(machine: PythonMachine, state: State, steps: Sequence[TracedStep]) -> list[TracedStep]:
    """Take those of the steps that are still possible, with the same choices if possible."""
    taken = []
    for old in steps:
        options = [new for new in machine.follow_key(state, old.key) if new.target is not None]
        choices = [event for event in old.events if event.kind == CHOICE]
        if options:
            taken.append(max(options, key=lambda new: sum(one in new.events for one in choices)))
            state = taken[-1].target
    return taken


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


def _explain(machine: PythonMachine, failure: _Failure, probes: Container[str]) -> Trace:
    (first, probed), error, _ = failure
    steps = [
        replace(step, events=tuple(event for event in step.events if event.text not in probes))
        for step in probed
    ]
    reason = str(error) if isinstance(error, Mismatch) else f"the code raises {error!r}"
    return replace(
        trace_path(machine, Scenario("", (), False), first, steps),
        headline=f"the code differs from the spec in step {len(steps)}",
        subject="the code",
        verdict="different",
        reasons=tuple(reason.split("\n")),
    )
