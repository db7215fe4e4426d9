"""Takes an adapter through the runs of a spec, and minimises the first run in which the code differs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Sequence
from typing import NamedTuple

from dsmc.analyses.testgen.adapter import Adapter, AdapterError, Mismatch
from dsmc.analyses.testgen.choose import PassingRun, Walker
from dsmc.analyses.testgen.cluster import Cluster
from dsmc.analyses.testgen.probes import Prober, Routine
from dsmc.analyses.testgen.steps import CHOICE
from dsmc.analyses.testgen.vocabulary import Vocabulary
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.checker.coverage.points import Point
from dsmc.checker.fault_lines import FaultLine, list_fault_lines, list_loss_lines
from dsmc.engine.machine import State
from dsmc.engine.simulate import Plan
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import derive, make_reliable
from dsmc.ir.faults import FAULTS, MISCONFIGURE, MUTATE, OMIT_SEND, THROWING
from dsmc.ir.protocol import Program
from dsmc.ir.system import Scenario
from dsmc.traces.model import Trace
from dsmc.traces.replay import trace_path

#: The faults that a test can perform. The others act inside the code of a step.
PERFORMABLE = [name for name in FAULTS if name not in (*THROWING, MISCONFIGURE, MUTATE, OMIT_SEND)]
_BETWEEN_STEPS = "between steps"


class Failure(NamedTuple):
    """A run that ends with the step in which the code fails."""

    run: PassingRun
    error: Exception
    #: How many routines were still running. A shorter run may not leave more of them unfinished.
    running: int
    #: Why correct code could fail in this way too, if it could.
    doubt: str


class Tester:
    """The test of some roles of a spec. Its attributes say how far it got, also after an exception.

    Raises `Mistakes` for a bad spec, and `AdapterError` for names that the spec lacks.
    """

    def __init__(
        self,
        job: Job,
        faults: Sequence[FaultLine],
        plan: Plan,
        roles: Collection[str],
        ignore: Collection[str],
    ) -> None:
        program = _keep_faults(job, faults)
        prober = Prober(program)
        self._walker = Walker(prober.program, plan)
        self._machine = self._walker.machine
        self._driven: set[Routine] = set()
        self.system = self._machine.system
        self.names = Vocabulary(program, self.system, prober.probes, roles, ignore)
        #: The runs that have passed, and the calls and comparisons in them.
        self.runs = self.calls = 0
        self.compared: Counter[str] = Counter()
        self._tested: set[str | Routine] = set()
        self._unfinished: set[Routine] = set()
        #: The number of the step that the code is in; 0 while the nodes are created.
        self.step = 0
        #: The shortest failing run so far.
        self.failure: Failure | None = None

    def run(self, adapter: Adapter, watch: Callable[[], object] = lambda: None) -> None:
        """Replay runs until one fails, and minimise that one. `watch` is called before each replay.

        Raises `AdapterError`, also if the only failures are those that correct code could have too.
        """
        if any(probe.routine for probe in self.names.probes.values()):
            self._driven = Cluster(self._machine, self.names, adapter).select_driven()
        doubt = ""
        for run, _ in self._walker.generate_runs(self.names.probes, self._driven):
            watch()
            cluster = Cluster(self._machine, self.names, adapter, self._driven)
            failure = self._replay(cluster, run)
            if failure is None:
                self.runs += 1
                self.calls = adapter.calls
                self.compared += cluster.compared
                self._tested |= cluster.tested
                self._unfinished.update(one.routine for one in cluster.tracker.running)
            elif failure.doubt:
                doubt = failure.doubt
            else:
                self.failure = failure
                self._minimise(adapter, watch)
                return
        if doubt:
            raise AdapterError(f"the code cannot be compared with the spec: {doubt}")

    def list_untested(self) -> tuple[str, ...]:
        """Return the roles of which nothing was compared, and the routines that began but never ended."""
        routines = (f"{one.role}.{one.name}" for one in self._unfinished - self._tested)
        return (*(role for role in self.names.roles if role not in self._tested), *sorted(routines))

    def list_uncovered(self) -> tuple[Point, ...]:
        """Return the code and the faults of the spec that no run has covered."""
        return tuple(one for one in self._walker.list_uncovered() if one.span.source.name)

    def explain_failure(self) -> Trace:
        """Return the failing run, with the difference as its reason."""
        assert self.failure is not None
        (first, probed), error, *_ = self.failure
        probes = self.names.probes
        steps = [
            replace(step, events=tuple(event for event in step.events if event.text not in probes))
            for step in probed
        ]
        reason = str(error) if isinstance(error, Mismatch) else f"the code raises {error!r}"
        return replace(
            trace_path(self._machine, Scenario("", (), False), first, steps),
            headline=f"the code differs from the spec in step {len(steps)}",
            subject="the code",
            verdict="different",
            reasons=tuple(reason.split("\n")),
        )

    def _replay(self, cluster: Cluster, run: PassingRun) -> Failure | None:
        state, self.step = run.first, 0
        try:
            cluster.start(state)
            for step in run.steps:
                poll()
                self.step += 1
                cluster.perform(state, step)
                state = step.target
        except AdapterError:
            raise
        except Exception as error:  # noqa: BLE001 - whatever the code under test raises
            failed = PassingRun(run.first, run.steps[: self.step])
            return Failure(failed, error, len(cluster.tracker.running), cluster.doubt)
        return None

    def _minimise(self, adapter: Adapter, watch: Callable[[], object]) -> None:
        """Remove steps, with those that depend on them, until the failure needs each one that is left."""
        assert self.failure is not None
        machine = self._machine
        for step in self.failure.run.steps:
            machine.offer(step.labels)
        while True:
            length = len(self.failure.run.steps)
            for number in reversed(range(length)):
                first, steps = self.failure.run
                if number < len(steps):
                    watch()
                    state = steps[number - 1].target if number else first
                    shorter = [*steps[:number], *_follow(machine, state, steps[number + 1 :])]
                    cluster = Cluster(machine, self.names, adapter, self._driven)
                    found = self._replay(cluster, PassingRun(first, shorter))
                    if found and not found.doubt and found.running <= self.failure.running:
                        self.failure = found
            if len(self.failure.run.steps) == length:
                return


def list_faults(job: Job) -> list[FaultLine]:
    """Return the job's fault lines, and a `lose` line for each `lossy` message. Raises `Mistakes`."""
    return [*list_fault_lines(job), *list_loss_lines(job)]


def _keep_faults(job: Job, lines: Sequence[FaultLine]) -> Program:
    """Keep only these faults. Code under test cannot be interrupted, so nodes stop between steps."""
    faults = []
    for line in lines:
        can_interrupt = _BETWEEN_STEPS in FAULTS[line.kind].words
        words = map(ast.Word, _BETWEEN_STEPS.split() if can_interrupt else ())
        faults.append(replace(line.clause, parts=(*line.clause.parts, *words)))
    return derive(job, faults=faults, rewrite=make_reliable).program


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
