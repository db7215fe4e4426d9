"""Takes an adapter through the runs of a spec, and minimises the first run in which the code differs."""

from __future__ import annotations

import enum
from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from dsmc.backends.python.events import INTERNAL_CHOICE, Event
from dsmc.backends.python.machine import PythonMachine, TracedStep
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.base.plurals import many
from dsmc.checker.coverage.points import Point
from dsmc.checker.inputs.endless_calls import infer_endless_calls
from dsmc.checker.inputs.fault_lines import FaultLine, list_fault_lines, list_loss_lines
from dsmc.drive.activations import NOTHING_DRIVEN, ActivationTracker
from dsmc.drive.adapter import GUARDS, Adapter, AdapterError, CallKind, NodeCall, RunAbandoned
from dsmc.drive.choose import PassingRun, Walker
from dsmc.drive.cluster import Cluster
from dsmc.drive.entries import Describer
from dsmc.drive.guards import Guards, Refusal
from dsmc.drive.mismatches import CodeFailure, Mismatch
from dsmc.drive.omissions import Omissions, list_omissions
from dsmc.drive.operations import render_arguments
from dsmc.drive.probes import Prober, Routine
from dsmc.drive.saved import SavedRun, describe_run, find_runs
from dsmc.drive.steps import describe_events, list_arguments
from dsmc.drive.vocabulary import Vocabulary
from dsmc.engine.machine import State
from dsmc.engine.simulate import Plan
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.variants import derive, make_reliable
from dsmc.ir import types as t
from dsmc.ir.faults import FAULTS, MISCONFIGURE, MUTATE, OMIT_SEND, THROWING
from dsmc.ir.protocol import Program
from dsmc.ir.system import Scenario
from dsmc.traces.model import Trace
from dsmc.traces.replay import trace_path

#: The faults that a test can perform. The others act inside the code of a step.
PERFORMABLE = [name for name in FAULTS if name not in (*THROWING, MISCONFIGURE, MUTATE, OMIT_SEND)]
_BETWEEN_STEPS = "between steps"
#: Each round of minimisation divides the size of the groups of steps that it removes by this.
_SHRINKING = 4
_ADVICE = "The code keeps state from an earlier run, or is not deterministic."


class Effort(NamedTuple):
    """The least number of runs of a test, and the most that may try to shorten a failing one."""

    min_runs: int = 0
    minimise_runs: int = 300


class Stops(enum.Enum):
    """The operations in which a replay stops a handler, and compares what it has done so far."""

    NEEDED = enum.auto()  # only those during which its node does something else, or crashes
    FINAL = enum.auto()  # also the one in which it waits when the run ends
    ALL = enum.auto()


class Failure(NamedTuple):
    """A run that ends with the step in which the code fails."""

    run: PassingRun
    error: Exception
    #: How many routines were still running. A shorter run may not leave more of them unfinished.
    running: int
    #: Why correct code could fail in this way too, if it could.
    doubt: str
    stops: Stops

    @property
    def is_exception(self) -> bool:
        """Whether the code has failed by itself, and not in a comparison."""
        return isinstance(self.error, CodeFailure) or not isinstance(self.error, Mismatch)

    def can_replace(self, longer: Failure) -> bool:
        """Can this failure of a shortened run be reported instead of the original one?"""
        if self.doubt or self.running > longer.running:
            return False
        # A shortened run may end inside a handler, and code that cannot stop there raises an exception.
        return longer.is_exception or not self.is_exception

    def is_like(self, other: Failure | None) -> bool:
        """Does another attempt fail in the same step and way? The text of an exception may vary."""
        if other is None or len(other.run.steps) != len(self.run.steps):
            return False
        if type(other.error) is not type(self.error):
            return False
        return type(self.error) is not Mismatch or other.error.args == self.error.args


class Replay(NamedTuple):
    """The result of taking the code through one run."""

    run: PassingRun
    cluster: Cluster
    stops: Stops
    calls: int
    failure: Failure | None


class _Passed(NamedTuple):
    run: PassingRun
    stops: Stops


class _Controls:
    """Keeps a few runs that have passed. If one fails later, the code keeps state between runs."""

    def __init__(self) -> None:
        self._first_and_last: list[_Passed] = []
        self._first_by_action: dict[str, _Passed] = {}

    def add(self, passed: _Passed) -> None:
        self._first_and_last = [*self._first_and_last[:1], passed]
        for step in passed.run.steps:
            self._first_by_action.setdefault(step.action.name, passed)

    def select(self, failure: Failure) -> list[_Passed]:
        """Return the runs to repeat after a failure."""
        selected = list(self._first_and_last)
        if failure.run.steps:
            # State that survives a reset may show only in the action that has failed.
            similar = self._first_by_action.get(failure.run.steps[-1].action.name)
            if similar and similar not in selected:
                selected.append(similar)
        return selected


class Tester:
    """The test of some roles of a spec. Its attributes say how far it got, also after an exception.

    With a `saved` run, it takes only those that fit it. Raises `Mistakes` for a bad spec or one without
    such a run, and `AdapterError` for names that the spec lacks.
    """

    def __init__(
        self,
        job: Job,
        faults: Sequence[FaultLine],
        plan: Plan,
        roles: Collection[str],
        ignore: Collection[str],
        *,
        finishes_work: bool = False,
        saved: SavedRun | None = None,
    ) -> None:
        errors = []
        for program in _list_programs(job, faults):
            prober = Prober(program, roles)
            self._walker = Walker(prober.program, plan, finishes_work=finishes_work)
            try:
                self._saved = find_runs(self._walker.cued, prober.probes, saved) if saved else []
                break
            except Mistakes as error:
                errors.append(error)
        else:
            raise errors[0]

        self._machine = self._walker.machine
        self._driven = NOTHING_DRIVEN
        self._cancelling = prober.cancelling
        self._guards: Guards | None = None
        self.system = self._machine.system
        self.names = Vocabulary(program, self.system, prober.probes, roles, ignore)

        #: The runs that have passed, those of them that left work undone, and their calls and comparisons.
        self.runs = self.cut_off = self.calls = 0
        self.compared: Counter[str] = Counter()
        self._tested: set[str | Routine | tuple[str, str]] = set()
        self._unfinished: set[Routine] = set()
        #: The number of the step that the code is in; 0 while the nodes are created.
        self.step = 0
        #: The shortest failing run so far.
        self.failure: Failure | None = None
        #: Whether it failed in the same way when it was repeated; None until that is known.
        self.is_confirmed: bool | None = None
        #: Why the failure is not confirmed, and why it is not fully minimised.
        self._warning = self.stopped = ""

    def run(
        self,
        adapter: Adapter,
        effort: Effort,
        watch: Callable[[], object] = lambda: None,
    ) -> None:
        """Replay runs, or only the saved one, until one fails. Then confirm and minimise that one.

        `watch` is called before each replay. Raises `AdapterError`, also if the only failures are those
        that correct code could have too.
        """
        if any(probe.routine or probe.port for probe in self.names.probes.values()):
            self._driven = Cluster(self._machine, self.names, adapter).select_driven()
        if GUARDS in adapter.compares:
            self._guards = Guards(self.names, adapter.unguarded)
        self._adapter = adapter
        self._watch = watch

        doubt = ""
        controls = _Controls()
        for number, replay in enumerate(self._replay_all(effort)):
            failure = replay.failure
            if failure is None:
                controls.add(_Passed(replay.run, replay.stops))
                self._count_passed(replay, is_cut_off=number in self._walker.cut_off)
            elif failure.doubt:
                doubt = failure.doubt
            else:
                self.failure = failure
                budget = 0 if self._saved else effort.minimise_runs
                self._investigate(failure, controls.select(failure), budget)
                return
        if doubt:
            raise AdapterError(f"the code cannot be compared with the spec: {doubt}")

    def _count_passed(self, replay: Replay, *, is_cut_off: bool) -> None:
        """Add a run that has passed to the totals."""
        cluster = replay.cluster
        self.runs += 1
        if is_cut_off:
            self.cut_off += 1
        self.calls += replay.calls
        self.compared += cluster.compared
        self._tested |= cluster.tested
        self._unfinished.update(activation.routine for activation in cluster.tracker.running)

    @property
    def needs_more_runs(self) -> bool:
        """Whether the runs were used up while they still covered something new."""
        return self._walker.needs_more_runs

    def save_failure(self, model: str) -> SavedRun:
        """Return the failing run in a form that a later test can replay."""
        assert self.failure is not None
        return describe_run(Describer(self._machine, self.names.probes), self.failure.run, model)

    def list_untested(self) -> tuple[str, ...]:
        """Return the roles of which nothing was compared, and the routines that began but never ended."""
        roles = [role for role in self.names.roles if role not in self._tested]
        routines = [f"{routine.role}.{routine.name}" for routine in self._unfinished - self._tested]
        return (*roles, *sorted(routines))

    def list_omissions(self) -> Omissions:
        """Return the components and guards that were not compared."""
        return list_omissions(
            self.names, self._driven, self._tested, self._cancelling, self._guards
        )

    def list_uncovered(self) -> tuple[Point, ...]:
        """Return the code and the faults of the spec that no run has covered. A replay aims at none."""
        points = () if self._saved else self._walker.list_uncovered()
        return tuple(point for point in points if point.span.source.name)

    def explain_failure(self) -> Trace:
        """Return the failing run, with the difference as its reason."""
        assert self.failure is not None
        run = self.failure.run
        error = self.failure.error

        def is_added(event: Event) -> bool:
            return event.text in self.names.probes or event.kind == INTERNAL_CHOICE

        steps = [
            replace(step, events=tuple(event for event in step.events if not is_added(event)))
            for step in run.steps
        ]
        difference = str(error) if isinstance(error, Mismatch) else f"the code raises {error!r}"
        reasons = difference.split("\n")
        if self._warning:
            reasons.append(self._warning)
        return replace(
            trace_path(self._machine, Scenario("", (), impossible=False), run.first, steps),
            headline=f"the code differs from the spec in step {len(steps)}",
            subject="the code",
            verdict="different",
            reasons=tuple(reasons),
        )

    def _list_runs(self, effort: Effort) -> Iterable[tuple[PassingRun, bool]]:
        """Return the runs of the test, and whether each covers something that no earlier one has."""
        if self._saved:
            for first in {run.first for run in self._saved}:
                self._machine.admit([first])
            return [(run, True) for run in self._saved]
        return self._walker.generate_runs(self.names.probes, self._driven, effort.min_runs)

    def _replay_all(self, effort: Effort) -> Iterator[Replay]:
        for run, _ in self._list_runs(effort):
            yield self._replay(run, Stops.FINAL)

    def _replay(self, run: PassingRun, stops: Stops) -> Replay:
        """Take the code through a run, and catch the way in which it fails, if it does."""
        self._watch()
        earlier_calls = self._adapter.calls
        failure = None
        cluster = Cluster(self._machine, self.names, self._adapter, self._driven)
        try:
            self._perform_steps(cluster, run, stops)
        except RunAbandoned:
            return self._replay(run, stops)
        except AdapterError:
            raise
        except Exception as error:  # noqa: BLE001 - whatever the code under test raises
            failed = PassingRun(run.first, run.steps[: self.step])
            failure = Failure(failed, error, len(cluster.tracker.busy), cluster.doubt, stops)
        return Replay(run, cluster, stops, self._adapter.calls - earlier_calls, failure)

    def _perform_steps(self, cluster: Cluster, run: PassingRun, stops: Stops) -> None:
        """Perform the steps of a run, and compare the handlers that wait as often as `stops` says."""
        offers = Offers(cluster, self._guards, self._machine, self.names, self._adapter)
        state = run.first
        self.step = 0
        offers.start(state)
        for step in run.steps:
            poll()
            self.step += 1
            offers.perform(state, step)
            state = step.target
            running = cluster.tracker.running
            if stops is Stops.ALL and any(activation.is_ahead for activation in running):
                cluster.catch_up(state)
        if stops is not Stops.NEEDED:
            cluster.catch_up(state, is_final=True)

    def _investigate(self, failure: Failure, passed: Sequence[_Passed], budget: int) -> None:
        """Confirm a failure, and minimise it if it depends on nothing but its own run."""
        if not self._is_repeatable(failure):
            self._warning = f"This run had another result when it was repeated. {_ADVICE}"
        elif any(map(self._fails_again, passed)):
            self._warning = f"A run that had passed failed when it was repeated. {_ADVICE}"
        self.is_confirmed = not self._warning
        if self.is_confirmed and budget:
            shortest = self._minimise(failure, budget)
            if shortest is not failure and not self._is_repeatable(shortest):
                self.failure = failure
                self.stopped = "a shorter run failed only once"

    def _is_repeatable(self, failure: Failure) -> bool:
        return failure.is_like(self._replay(failure.run, failure.stops).failure)

    def _fails_again(self, passed: _Passed) -> bool:
        self._machine.admit([passed.run.first])  # each run samples other initial states
        return self._replay(passed.run, passed.stops).failure is not None

    def _minimise(self, failure: Failure, budget: int) -> Failure:
        """Remove ever fewer steps at a time, until the failure needs each one or the budget is spent."""
        group_size = len(failure.run.steps)
        replays = 0
        while True:
            group_size = max(group_size // _SHRINKING, 1)
            length = len(failure.run.steps)
            for start in reversed(range(0, length, group_size)):
                if start >= len(failure.run.steps):
                    continue  # the run has become shorter in this round
                if replays == budget:
                    self.stopped = f"limit of {many(budget, 'run')}"
                    return failure
                replays += 1
                shorter = self._replay_without(failure, range(start, start + group_size))
                if shorter and shorter.can_replace(failure):
                    failure = shorter
                    self.failure = shorter
            if group_size == 1 and len(failure.run.steps) == length:
                return failure

    def _replay_without(self, failure: Failure, omitted: range) -> Failure | None:
        tracker = ActivationTracker(self._machine, self.names.probes, self._driven)
        run = self._walker.omit_steps(failure.run, omitted, tracker)
        return self._replay(run, failure.stops).failure


def list_faults(job: Job) -> list[FaultLine]:
    """Return the job's fault lines, and a `lose` line for each `lossy` message. Raises `Mistakes`."""
    return [*list_fault_lines(job), *list_loss_lines(job)]


def _list_programs(job: Job, faults: Sequence[FaultLine]) -> Iterator[Program]:
    """Yield the program to test, and then the one without inferred `ENDLESS`, which a saved run may need."""
    endless = infer_endless_calls(job)
    if endless is not job:
        yield _keep_faults(endless, faults)
    yield _keep_faults(job, faults)


def _keep_faults(job: Job, lines: Sequence[FaultLine]) -> Program:
    """Keep only these faults. Code under test cannot be interrupted, so nodes stop between steps."""
    faults = []
    for line in lines:
        clause = line.clause
        if _BETWEEN_STEPS in FAULTS[line.kind].words:
            words = map(ast.Word, _BETWEEN_STEPS.split())
            clause = replace(clause, parts=(*clause.parts, *words))
        faults.append(clause)
    program = derive(job, faults=faults, rewrite=make_reliable).program
    # The code of a `shared` step that emits an event can be called only through a running node.
    return replace(program, drives_code=True)


# ---------------------------------------------------------------- offers
# Offers the code the messages and actions that the spec refuses, between the steps of one run.

#: How many values of one message or action a node is offered after one step.
_MOST_VALUES = 3
#: How many earlier offers a mismatch names.
_MOST_RECALLED = 3


class Offers:
    """Takes a cluster through a run. Each refusal is offered once for each value of its node's variables.

    Without `guards`, it offers nothing. Its methods raise what those of the cluster raise.
    """

    def __init__(
        self,
        cluster: Cluster,
        guards: Guards | None,
        machine: PythonMachine,
        names: Vocabulary,
        adapter: Adapter,
    ) -> None:
        self._cluster = cluster
        self._guards = guards
        self._machine = machine
        self._names = names
        self._adapter = adapter
        #: The title of each offer so far, with the values that its node's variables had.
        self._offered: set[tuple[str, tuple[t.Value, ...]]] = set()
        #: The offers that showed no effect. One may still be the cause of a later mismatch.
        self._passed: list[str] = []
        self._steps = 0

    def start(self, state: State) -> None:
        """Start the cluster, and offer what is refused in the initial state."""
        self._cluster.start(state)
        self._offer(state)

    def perform(self, before: State, step: TracedStep) -> None:
        """Perform a step, and offer what is refused after it."""
        self._steps += 1
        try:
            self._cluster.perform(before, step)
        except Mismatch as error:
            if not self._passed:
                raise
            recalled = "; ".join(self._passed[-_MOST_RECALLED:])
            raise type(error)(
                f"{error}\nthe code was last offered, and had to refuse: {recalled}"
            ) from None
        self._offer(step.target)

    def _offer(self, state: State) -> None:
        """Offer the code what the spec refuses in a state. Raises `Mismatch` if that has an effect."""
        for call, title in self._select(state):
            self._cluster.catch_up(state, call.node)
            try:
                self._cluster.offer(state, call)
            except Mismatch as error:
                raise Mismatch(f"after this step, the spec refuses {title}\n{error}") from None
            self._passed.append(f"{title} after step {self._steps}")

    def _select(self, state: State) -> Iterator[tuple[NodeCall, str]]:
        """Yield the calls that idle nodes must refuse and have not been offered, each with its title."""
        if self._guards is None:
            return
        values = self._machine.decode(state)
        idle = self._cluster.list_idle()
        groups: dict[tuple[int, str], list[Refusal]] = defaultdict(list)
        for refusal in self._guards.list_refusals(self._machine.system, values):
            if self._names.nodes[refusal.node] in idle:
                groups[refusal.node, refusal.name].append(refusal)
        for (node, _), group in groups.items():
            new_offers = self._list_new(group, self._read_local_state(node, values))
            yield from islice(new_offers, _MOST_VALUES)

    def _list_new(
        self, refusals: list[Refusal], local_state: tuple[t.Value, ...]
    ) -> Iterator[tuple[NodeCall, str]]:
        """Yield the refusals of one message or action that are new for the state of their node."""
        # Only the first few are offered, so each step begins at another one.
        first = self._steps * _MOST_VALUES % len(refusals)
        for refusal in refusals[first:] + refusals[:first]:
            call = self._build_call(refusal)
            title = self._render(call)
            if (title, local_state) not in self._offered:
                self._offered.add((title, local_state))
                yield call, title

    def _read_local_state(self, node: int, values: dict[str, t.Value]) -> tuple[t.Value, ...]:
        """Return the values of a node's own variables."""
        local_state = []
        for variable in self._names.list_variables(self._names.nodes[node].role).values():
            value = values[variable.name]
            local_state.append(value[node - variable.owner.first] if variable.owner else value)
        return tuple(local_state)

    def _build_call(self, refusal: Refusal) -> NodeCall:
        node = self._names.nodes[refusal.node]
        encode = self._adapter.encode
        if not refusal.is_message:
            return NodeCall(
                CallKind.ACTION, node, refusal.name, list_arguments(refusal.step, encode)
            )
        described = describe_events(refusal.step.events, self._machine.system, encode)
        receipt = next(event for event in described if event["kind"] == "receive")
        return NodeCall(
            CallKind.DELIVER, node, refusal.name, receipt["fields"], sender=receipt["from"]
        )

    def _render(self, call: NodeCall) -> str:
        arguments = render_arguments(call.arguments, self._adapter.show)
        source = f" from {call.sender}" if call.sender else ""
        return f"{call.name}({arguments}){source} at {call.node.name}"
