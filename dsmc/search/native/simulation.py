"""Random simulation in generated C. For the same seed it takes the same runs as `engine.simulate`.

C records a run that decides a property as a list of choices, which the Python engine replays.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import ExitStack, closing, contextmanager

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
from dsmc.engine.progress import Progress, SliceProgress, Watcher, find_next_milestone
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
        simulation.stopped = caught.reason or simulation.stopped
        with overtime():
            return simulation.build_result()


@contextmanager
def count_distinct() -> Iterator[Callable[[bytes], int]]:
    """Yield a function that adds `Simulated.hashes` to a set and returns the size of the set."""
    runtime, seen = Tier(build.simulation_text(), build.SEARCH_FLAGS, shared=True), set[int]()

    def add_in_python(hashes: bytes) -> int:
        seen.update(memoryview(hashes).cast("Q"))
        return len(seen)

    with ExitStack() as resources:
        try:
            runtime.begin()
            runtime.wait()
            add: Callable[[bytes], int] = resources.enter_context(HashSet(runtime)).add
        except CompileError:
            add = add_in_python
        yield add


class _Simulation:
    """One simulation. Python evaluates the initial states, and C takes the runs."""

    def __init__(
        self, machine: PythonMachine, wanted: frozenset[int], plan: Plan, watch: Watcher | None
    ) -> None:
        #: C numbers all initial states and all steps. A machine that samples wide choices has fewer.
        self._machine = machine.exact
        self._wanted, self._plan, self._watch = wanted, plan, watch
        self._bounds = Bounds(plan)
        self._evaluator = Lookout(self._machine, wanted)
        self._initial: list[State] = []
        #: Both are missing if the simulation stops before the model is compiled.
        self._code: NativeCode | None = None
        self._walk: Walk | None = None
        self._milestone = find_next_milestone(0)
        self.stopped = ""

    def close(self) -> None:
        """Free the memory in C, and cancel a compilation that is still running."""
        if self._walk is not None:
            self._walk.close()
        if self._code is not None:
            self._code.close()

    def run(self) -> None:
        """Take runs in time slices, until all are done or a limit is reached."""
        system, bounds = self._machine.system, self._bounds
        self._initial = self._evaluator.start(Growing(self._limit_initial_states))
        model = generate(system, Layout(system), walked=True)
        code = self._code = NativeCode(model, runtime=build.simulation_text())
        walk = self._walk = Walk(
            code, system, self._plan, self._list_known_lengths(), lambda: bool(bounds.met())
        )
        is_done = False
        while not is_done and not self._has_reached_limit():
            is_long = bounds.seconds > _OPTIMISE_AFTER
            seconds = min(_SLICE if is_long else _FIRST_SLICE, bounds.left)
            is_done = walk.advance(seconds, self._milestone)
            self._report_progress(walk)
            if is_long:
                code.optimise()
            walk.upgrade_code()

    def _list_known_lengths(self) -> dict[int, int | None]:
        """Return, for each property to evaluate, the length of the run that decides it so far."""
        undecided = dict.fromkeys(self._wanted | {self._machine.error})
        return undecided | {prop: run.length for prop, run in self._evaluator.decided.items()}

    def _has_reached_limit(self) -> bool:
        """Return whether time or memory is used up, and remember which."""
        self.stopped = self._bounds.met()
        return bool(self.stopped)

    def _limit_initial_states(self, states: list[State]) -> None:
        """Abort the enumeration of initial states at a limit."""
        if self._has_reached_limit():
            raise EnoughError

    def _report_progress(self, walk: Walk) -> None:
        """Show the watcher the counts after a time slice, as a milestone if one was passed."""
        counts, seconds = walk.counts(), self._bounds.seconds
        decided = frozenset(filter(walk.list_choices, self._wanted)).union(self._evaluator.decided)
        progress = (counts.states, counts.steps, self._plan.depth, 0, seconds, "", decided)
        milestones: tuple[Progress, ...] = ()
        if counts.steps >= self._milestone:
            milestones, self._milestone = (Progress(*progress),), find_next_milestone(counts.steps)
        if self._watch is not None:
            self._watch(SliceProgress(*progress, milestones=milestones))

    def build_result(self) -> Simulated:
        """Return the counts, and the shortest run that decides each property."""
        walk, seconds = self._walk, self._bounds.seconds
        counts = walk.counts() if walk else WalkCounts(0, 0, 0, 0, 0, Counter(), Counter())
        decided = dict(self._evaluator.decided)
        for prop in range(len(self._machine.system.properties)):
            if walk and (choices := walk.list_choices(prop)):
                decided[prop] = self._replay(prop, choices)
        return Simulated(
            decided,
            counts.runs,
            counts.steps,
            counts.states,
            len(self._initial),
            counts.longest,
            counts.taken,
            counts.enabled,
            self.stopped,
            seconds,
            self._code.describe_engine(threads=1) if self._code and walk else Engine(),
            walk.list_hashes() if walk and self._plan.keeps_hashes else b"",
        )

    def _replay(self, prop: int, choices: Sequence[int]) -> Run:
        """Make C's choices again in the Python engine, and return the run that decides a property."""
        path = [self._initial[choices[0]]]
        for choice in choices[1:]:
            path.append(self._machine.choices(path[-1])[choice].target)
        evaluator = Lookout(self._machine, frozenset({prop}))
        evaluator.look(path)
        return evaluator.decided[prop]
