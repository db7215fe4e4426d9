"""Divides the random runs of one model among workers. The result is that of a serial simulation."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import PythonMachine
from dsmc.backends.renumbering import Renumbering
from dsmc.base.executor import WorkerLost, open_executor
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, overtime
from dsmc.checker.options import Options
from dsmc.checker.parallel import share_machine
from dsmc.engine.progress import Progress, Watcher
from dsmc.engine.simulate import Bounds, Plan, Simulated
from dsmc.engine.stop import Cause, catch_stop, cause_of, time_limit
from dsmc.ir.system import System
from dsmc.search.api import SAMPLING, choose_sampling, choose_walker, walk
from dsmc.search.native.simulation import count_distinct

#: The most steps in one task, by engine: a few seconds of work, which Ctrl-C loses.
_TASK_STEPS = {"c": 10_000_000, "python": 100_000, SAMPLING: 5_000}
_NOTHING = Simulated(
    decided={}, runs=0, steps=0, states=0, initial=0, longest=0, taken=Counter(), enabled=Counter()
)


def walk_on_workers(
    machine: PythonMachine,
    wanted: frozenset[int],
    plan: Plan,
    options: Options,
    watch: Watcher | None,
) -> Simulated:
    """See `search.api.walk`. Each task takes a range of runs.

    PCT adapts to earlier runs, and the hash of an observer's state differs between processes, so
    with either of them all runs stay together.
    """
    engine = choose_sampling(machine.system, options.engine)
    is_divisible = plan.scheduler != "pct" and not machine.system.observers
    if not (is_divisible or options.cluster):
        return walk(machine, wanted, plan, engine, watch)

    engine = choose_walker(plan, engine)
    bounds = Bounds(plan)
    total = _NOTHING
    with (
        catch_stop() as caught,
        overtime(),
        open_executor(options.workers, options.cluster) as executor,
        count_distinct() as add_hashes,
    ):
        size = _choose_task_size(plan, engine, executor.workers) if is_divisible else plan.runs
        tasks = _divide(plan, size, bounds)
        memory = options.limits.memory
        if not memory:
            _, memory = share_machine(options, executor.workers)
        run_task = partial(_walk_task, machine.system, wanted, engine, memory)
        with closing(executor.map(run_task, tasks)) as replies:
            for reply in replies:
                part = _receive(machine, reply)
                total = _merge(total, part, add_hashes(part.hashes))
                if part.stopped and cause_of(part.stopped) is not Cause.TIME_LIMIT:
                    return replace(total, stopped=part.stopped, seconds=bounds.seconds)
                if not (part.initial or part.stopped):
                    return total  # the spec has no initial state
                if watch:
                    watch(Progress(total.states, total.steps, plan.depth, 0, bounds.seconds))

    stopped = caught.reason
    if not stopped and total.runs < plan.runs:
        stopped = time_limit(plan.seconds or 0)
    return replace(total, stopped=stopped, seconds=bounds.seconds)


def _choose_task_size(plan: Plan, engine: str, workers: int) -> int:
    """Return the runs in one task: an equal share for each worker, unless that takes too long."""
    equal_share = (plan.runs + workers - 1) // workers
    most_runs = max(1, _TASK_STEPS[engine] // plan.depth)
    return min(equal_share, most_runs)


def _divide(plan: Plan, size: int, bounds: Bounds) -> Iterator[Plan]:
    """Yield plans of `size` runs each, until the runs or the time are used up."""
    for first in range(0, plan.runs, size):
        if bounds.met():
            return
        runs = min(size, plan.runs - first)
        seconds = bounds.left if plan.seconds else plan.seconds
        yield replace(plan, first=plan.first + first, runs=runs, seconds=seconds, keeps_hashes=True)


def _walk_task(
    system: System, wanted: frozenset[int], engine: str, memory: int | None, plan: Plan
) -> tuple[Simulated, Renumbering]:
    """Take a task's runs in a worker. The renumbering lets another process read their states."""
    machine = LeapingMachine(system)
    with catch_stop() as caught, enforce(plan.seconds, memory):
        part = walk(machine, wanted, plan, engine)
    if caught.reason:
        part = replace(_NOTHING, stopped=caught.reason)
    return part, Renumbering(machine, part.decided.values())


def _receive(
    machine: PythonMachine, reply: tuple[Simulated, Renumbering] | WorkerLost
) -> Simulated:
    """Return a worker's result, with its runs translated into the states of this process."""
    if isinstance(reply, WorkerLost):
        return replace(_NOTHING, stopped=reply.reason)
    part, renumbering = reply
    renumbering.adopt(machine)
    decided = {n: renumbering.translate(machine, run) for n, run in part.decided.items()}
    return replace(part, decided=decided)


def _merge(total: Simulated, part: Simulated, states: int) -> Simulated:
    """Add a task's result. Of two equally short runs the earlier stays, as in a serial simulation."""
    decided = dict(total.decided)
    found_in = dict(total.found_in)
    for number, run in part.decided.items():
        if number not in decided or run.length < decided[number].length:
            decided[number] = run
            if number in part.found_in:
                found_in[number] = part.found_in[number]
    engine = total.engine if total.runs and not part.runs else part.engine
    return Simulated(
        decided=decided,
        runs=total.runs + part.runs,
        steps=total.steps + part.steps,
        states=states,
        initial=total.initial or part.initial,
        longest=max(total.longest, part.longest),
        taken=total.taken + part.taken,
        enabled=total.enabled + part.enabled,
        engine=engine,
        found_in=found_in,
    )
