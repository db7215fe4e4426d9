"""Choose the engine for a search or a simulation. Python takes over where C cannot run.

`open_space` returns the `StateSpace` of an engine, which `loop.explore` then drives. The other engines and
Ray are imported on first use, because most checks are small and need none of them.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import AbstractContextManager, ExitStack, closing, contextmanager

from dsmc.backends.accelerated.forms import forms
from dsmc.backends.choices import check_actions
from dsmc.backends.python.enumeration import is_too_wide
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.engine.outcome import Limits, Precision, SearchConfig
from dsmc.engine.progress import Watcher
from dsmc.engine.simulate import Plan, Simulated, simulate
from dsmc.engine.stop import catch_stop, raise_stop
from dsmc.ir.system import System
from dsmc.reduce.symmetry.permute import Symmetric
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.python import PythonSpace
from dsmc.search.result import SearchResult
from dsmc.search.space import Control, Event, StateSpace

#: Python finishes a simulation of up to this many steps before C would be compiled.
FEW_STEPS = 1_000
#: The engine of random runs whose wide choices take only some of their values.
SAMPLING = "sampling"
_SAMPLING_NOTE = "wide ranges are sampled: their ends, the spec's thresholds, and random values"


def search(
    machine: PythonMachine,
    goal: Goal,
    config: SearchConfig,
    limits: Limits,
    watch: Watcher | None = None,
    symmetric: tuple[Symmetric, ...] = (),
) -> SearchResult:
    """Run one search and free its states. To check liveness on them, use `open_space` instead."""
    with open_space(machine, goal, config, limits, symmetric) as space:
        return explore(space, goal, limits, watch)


@contextmanager
def open_space(
    machine: PythonMachine,
    goal: Goal,
    config: SearchConfig,
    limits: Limits,
    symmetric: tuple[Symmetric, ...] = (),
) -> Iterator[StateSpace]:
    """Yield the empty state space of the configured engine, and free it after the block.

    States that differ only by a permutation of the `symmetric` types count as one.
    """
    requested = time.perf_counter()  # the time limit includes compilation
    if config.engine == "symbolic":
        with _open_symbolic(machine, goal, config, limits, symmetric, requested) as symbolic:
            yield symbolic
        return

    machine = machine.exact
    with ExitStack() as stack:
        space: StateSpace | None = None
        fallback_note = ""
        if config.engine != "python":
            from dsmc.backends.c.toolchain.tinycc import CompileError

            check_actions(machine.system)  # rejects choices that are too wide to enumerate
            try:
                with catch_stop() as caught:
                    compiled = _open_compiled(machine, goal, config, limits, symmetric, requested)
                    space = stack.enter_context(compiled)
            except CompileError as error:
                fallback_note = _describe_fallback(error, config)
            if caught.reason:  # a limit or Ctrl-C came during compilation
                space = _AbortedSpace(machine, goal, requested, caught.reason)

        if space is None:  # Python was chosen, or C cannot run
            machine.prepare()
            canonical = forms(machine, symmetric)
            space = PythonSpace(machine, goal, canonical, requested, fallback_note)
            stack.enter_context(machine.report_choices(space.count_values))
        yield space


@contextmanager
def _open_symbolic(
    machine: PythonMachine,
    goal: Goal,
    config: SearchConfig,
    limits: Limits,
    symmetric: tuple[Symmetric, ...],
    requested: float,
) -> Iterator[StateSpace]:
    """Yield a space of the symbolic engine, and close it after the block.

    If the search may be paused, `config.paused` owns the space instead, and a later call continues with it.
    """
    open_spaces = config.paused.spaces if config.paused else {}
    key = (machine.system, goal, symmetric)
    if key not in open_spaces:
        arguments = (machine, goal, config, limits, symmetric, requested)
        if config.precision is Precision.EXACT:
            from dsmc.search.handles.turns import TurnSpace

            open_spaces[key] = TurnSpace(*arguments)
        else:
            from dsmc.search.handles.approximate import ApproximateSpace, stop_if_declined

            with stop_if_declined():
                open_spaces[key] = ApproximateSpace(*arguments)

    space = open_spaces[key]
    space.requested = requested  # the time limit of a continued search runs from now
    if config.paused:
        yield space
    else:
        with closing(space):
            yield space


def _open_compiled(
    machine: PythonMachine,
    goal: Goal,
    config: SearchConfig,
    limits: Limits,
    symmetric: tuple[Symmetric, ...],
    requested: float,
) -> AbstractContextManager[StateSpace]:
    """Open a space of the C engine, here or on a cluster. Raises `CompileError`."""
    if config.cluster:
        from dsmc.search.cluster.space import open_cluster_space

        return open_cluster_space(machine, goal, config, limits, symmetric, requested)
    from dsmc.search.native.space import NativeSpace

    return closing(NativeSpace(machine, goal, config, limits, symmetric, requested))


class _AbortedSpace(PythonSpace):
    """Stands in for a space whose compilation was interrupted, so that its search ends at once."""

    def __init__(self, machine: PythonMachine, goal: Goal, requested: float, stop: str) -> None:
        super().__init__(machine, goal, requested=requested)
        self._stop = stop

    def begin(self, control: Control) -> Event:
        """Raise the interruption again, inside the loop."""
        raise_stop(self._stop)


def _describe_fallback(error: Exception, config: SearchConfig = SearchConfig()) -> str:  # noqa: B008
    """Say that Python ran in place of C, and which settings it therefore ignored."""
    from dsmc.backends.c.codegen.support import UnrepresentableError

    if isinstance(error, UnrepresentableError):
        cause = "the C engine cannot run this spec"
    else:
        cause = "no C compiler works here"
    note = f"{cause} ({error}): the slower Python engine ran"
    if config.checkpoint:
        note += "; it writes no checkpoint"
    if config.fingerprints or config.depth_first:
        note += "; it stores whole states and searches breadth-first"
    return note


# ---------------------------------------------------------------- random runs


def choose_sampling(system: System, engine: str) -> str:
    """Return `SAMPLING` if a simulation should sample wide choices, and otherwise the `engine` option.

    Raises `Mistakes` if the engine that the user chose cannot enumerate them.
    """
    if engine == "auto":
        return SAMPLING if is_too_wide(system) else engine
    if engine == "c":  # compiled code does not count the values of a choice
        check_actions(system)
    return engine


def choose_walker(plan: Plan, engine: str) -> str:
    """Resolve the `engine` option for a random simulation to `python`, `c` or `SAMPLING`."""
    if engine in (SAMPLING, "python"):
        return engine
    is_small = plan.runs * plan.depth <= FEW_STEPS
    if engine == "auto" and is_small:
        return "python"
    return "c"


def walk(
    machine: PythonMachine,
    wanted: frozenset[int],
    plan: Plan,
    engine: str,
    watch: Watcher | None = None,
) -> Simulated:
    """Simulate random runs, and evaluate the `wanted` properties. Where C cannot run, use Python."""
    if engine == SAMPLING:
        from dsmc.backends.symbolic.randomised import RandomisedMachine

        sampled = RandomisedMachine(machine.system, plan.seed)
        result = simulate(sampled, wanted, plan, watch, sampled.begin_run)
        return _set_engine_note(result, _SAMPLING_NOTE)
    if choose_walker(plan, engine) == "python":
        return simulate(machine, wanted, plan, watch)

    from dsmc.backends.c.toolchain.tinycc import CompileError
    from dsmc.search.native.simulation import simulate as simulate_in_c

    try:
        return simulate_in_c(machine, wanted, plan, watch)
    except CompileError as error:
        result = simulate(machine, wanted, plan, watch)
        return _set_engine_note(result, _describe_fallback(error))


def _set_engine_note(result: Simulated, note: str) -> Simulated:
    """Return the result of a simulation with a remark on its engine, for the report."""
    return replace(result, engine=replace(result.engine, note=note))
