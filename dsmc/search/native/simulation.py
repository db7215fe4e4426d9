"""Random simulation in generated C. For the same seed it takes the same runs as `engine.simulate`.

C records a run that decides a property as a list of choices, which the Python engine replays. For
example, [0, 2, 1] starts in the first initial state, takes its third enabled step, and then the second.

A simulation finds violations and witnesses. It never shows that there are none.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager
from typing import Any

from dsmc.backends.c.codegen.generate import generate
from dsmc.backends.c.codegen.layout import Layout
from dsmc.backends.c.toolchain import build
from dsmc.backends.c.toolchain.tier import Tier
from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import overtime
from dsmc.engine.growing import EnoughError, Growing
from dsmc.engine.lookout import Lookout
from dsmc.engine.machine import State
from dsmc.engine.outcome import Engine, Run
from dsmc.engine.progress import (
    ObservedMilestone,
    Progress,
    SliceProgress,
    Watcher,
    find_next_milestone,
)
from dsmc.engine.simulate import Bounds, Plan, Simulated
from dsmc.engine.stop import catch_stop
from dsmc.search.native.binding import HashSet, Walk, WalkCounts
from dsmc.search.native.code import NativeCode

#: The seconds of a time slice. The first slices are short, so that faster code takes over soon.
_FIRST_SLICE = 0.02
_SLICE = 0.1
#: After this many seconds in TinyCC's code, the system compiler is started.
_OPTIMISE_AFTER = 0.1


def simulate(
    machine: PythonMachine, wanted: frozenset[int], plan: Plan, watch: Watcher | None = None
) -> Simulated:
    """Take the random runs of a plan, and evaluate the `wanted` properties. Raises `CompileError`."""
    with closing(_Simulation(machine, wanted, plan, watch)) as simulation:
        try:
            with catch_stop() as caught:
                simulation.run()
        except EnoughError:
            pass  # a limit was reached among the initial states
        if caught.reason:
            simulation.stopped = caught.reason

        with overtime():  # the runs found so far are replayed even after the time limit
            return simulation.build_result()


@contextmanager
def count_distinct() -> Iterator[Callable[[bytes], int]]:
    """Count the distinct states of several simulations.

    Yields a function that adds one `Simulated.hashes` to a set, and returns the size of the set. The
    set is in C, unless no compiler works.
    """
    runtime = Tier(build.simulation_text(), build.SEARCH_FLAGS, shared=True)
    python_set: set[int] = set()

    def add_in_python(hashes: bytes) -> int:
        python_set.update(memoryview(hashes).cast("Q"))
        return len(python_set)

    add: Callable[[bytes], int]
    with ExitStack() as resources:
        try:
            runtime.begin()
            runtime.wait()
            native_set = resources.enter_context(HashSet(runtime))
            add = native_set.add
        except CompileError:
            add = add_in_python
        yield add


class _Simulation:
    """One simulation. Python evaluates the initial states, and C takes the runs."""

    def __init__(
        self, machine: PythonMachine, wanted: frozenset[int], plan: Plan, watch: Watcher | None
    ) -> None:
        # C's choices are indices among all initial states and all steps. To replay them, the machine
        # must list them all too, and not just a sample.
        self._machine = machine.exact
        self._wanted = wanted
        self._plan = plan
        self._watch = watch
        self._bounds = Bounds(plan)

        #: Evaluates the properties in the initial states.
        self._evaluator = Lookout(self._machine, wanted)
        self._initial_states: list[State] = []
        #: Both are missing if the simulation stops before the model is compiled.
        self._code: NativeCode | None = None
        self._walk: Walk | None = None
        self._next_milestone = find_next_milestone(0)
        #: Why the simulation ended early, if it did.
        self.stopped = ""

    def close(self) -> None:
        """Free the memory in C, and cancel a compilation that is still running."""
        if self._walk is not None:
            self._walk.close()
        if self._code is not None:
            self._code.close()

    def run(self) -> None:
        """Evaluate the initial states, compile the model, and take the runs."""
        system = self._machine.system
        bounds = self._bounds
        # The list checks the limits as it grows, since there may be very many initial states.
        limited_list = Growing(self._limit_initial_states)
        self._initial_states = self._evaluator.start(limited_list)

        source = generate(system, Layout(system), walked=True)
        self._code = NativeCode(source, runtime=build.simulation_text())
        self._walk = Walk(
            self._code,
            system,
            self._plan,
            shorter_than=self._list_known_lengths(),
            should_stop=lambda: bool(bounds.met()),
        )
        self._take_runs(self._code, self._walk)

    def _take_runs(self, code: NativeCode, walk: Walk) -> None:
        """Take runs in time slices, until all are done or a limit is reached."""
        is_done = False
        while not is_done and not self._has_reached_limit():
            has_run_long = self._bounds.seconds > _OPTIMISE_AFTER
            usual_seconds = _SLICE if has_run_long else _FIRST_SLICE
            seconds = min(usual_seconds, self._bounds.left)
            is_done = walk.advance(seconds, self._next_milestone)
            self._report_progress(walk)

            if has_run_long:
                code.optimise()
            walk.upgrade_code()

    def _list_known_lengths(self) -> dict[int, int | None]:
        """Map each property to evaluate to the length of the run that decides it so far, or to None.

        These runs come from the initial states alone. C records a run only if it is shorter.
        """
        evaluated = self._wanted | {self._machine.error}
        lengths: dict[int, int | None] = dict.fromkeys(evaluated)
        for prop, run in self._evaluator.decided.items():
            lengths[prop] = run.length
        return lengths

    def _has_reached_limit(self) -> bool:
        """Return whether time or memory is used up, and remember which."""
        self.stopped = self._bounds.met()
        return bool(self.stopped)

    def _limit_initial_states(self, states: list[State]) -> None:
        """Abort the enumeration of initial states at a limit."""
        if self._has_reached_limit():
            raise EnoughError

    def _report_progress(self, walk: Walk) -> None:
        """Show the watcher the counts after a time slice, as a milestone if one was passed.

        Milestones depend on the number of steps and not on the clock, so they are the same in every run.
        """
        counts = walk.counts()
        decided_in_c = frozenset(prop for prop in self._wanted if walk.list_choices(prop))
        fields: dict[str, Any] = {
            "states": counts.states,
            "transitions": counts.steps,
            "depth": self._plan.depth,
            "frontier": 0,
            "seconds": self._bounds.seconds,
            "decided": decided_in_c.union(self._evaluator.decided),
        }

        milestones: tuple[Progress, ...] = ()
        if counts.steps >= self._next_milestone:
            milestone = Progress(**fields)
            if self._machine.system.observers:
                milestone = ObservedMilestone(**fields, observer_calls=walk.observer_calls)
            milestones = (milestone,)
            self._next_milestone = find_next_milestone(counts.steps)

        if self._watch is not None:
            self._watch(SliceProgress(**fields, milestones=milestones))

    def build_result(self) -> Simulated:
        """Return the counts, and the shortest run found for each decided property."""
        walk = self._walk
        seconds = self._bounds.seconds
        decided = dict(self._evaluator.decided)
        hashes = b""

        if walk is None or self._code is None:  # it was stopped before the first run
            counts = WalkCounts(
                runs=0, steps=0, states=0, initial=0, longest=0, taken=Counter(), enabled=Counter()
            )
            engine = Engine()
        else:
            counts = walk.counts()
            decided.update(self._replay_recorded_runs(walk))
            engine = self._code.describe_engine(threads=1)
            if self._plan.keeps_hashes:
                hashes = walk.list_hashes()

        return Simulated(
            decided=decided,
            runs=counts.runs,
            steps=counts.steps,
            states=counts.states,
            initial=len(self._initial_states),
            longest=counts.longest,
            taken=counts.taken,
            enabled=counts.enabled,
            stopped=self.stopped,
            seconds=seconds,
            engine=engine,
            hashes=hashes,
        )

    def _replay_recorded_runs(self, walk: Walk) -> dict[int, Run]:
        """Return the run for each property that C has decided."""
        runs = {}
        for prop in range(len(self._machine.system.properties)):
            choices = walk.list_choices(prop)
            if choices:
                runs[prop] = self._replay(prop, choices)
        return runs

    def _replay(self, prop: int, choices: Sequence[int]) -> Run:
        """Make C's choices again in the Python engine, and return the run that decides a property."""
        initial_index, *step_indices = choices
        path = [self._initial_states[initial_index]]
        for index in step_indices:
            enabled_steps = self._machine.choices(path[-1])
            path.append(enabled_steps[index].target)

        # The hit may be in a step from the last state, or in a successor. `look` finds it and ends the
        # run.
        evaluator = Lookout(self._machine, frozenset({prop}))
        evaluator.look(path)
        return evaluator.decided[prop]
