"""Divides the random runs of one model among workers. The result is that of a serial simulation."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from contextlib import closing
from functools import partial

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
_NOTHING = Simulated({}, 0, 0, 0, 0, 0, Counter(), Counter())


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
    engine, bounds, total = choose_walker(plan, engine), Bounds(plan), _NOTHING
    with (
        catch_stop() as caught,
        overtime(),
        open_executor(options.workers, options.cluster) as executor,
        count_distinct() as add_hashes,
    ):
        size = min(-(-plan.runs // executor.workers), _TASK_STEPS[engine] // plan.depth or 1)
        tasks = _divide(plan, size if is_divisible else plan.runs, bounds)
        memory = options.limits.memory or share_machine(options, executor.workers)[1]
        run_task = partial(_walk_task, machine.system, wanted, engine, memory)
        with closing(executor.map(run_task, tasks)) as replies:
            for reply in replies:
                part = _receive(machine, reply)
                total = _merge(total, part, add_hashes(part.hashes))
                if part.stopped and cause_of(part.stopped) is not Cause.TIME_LIMIT:
                    return replace(total, stopped=part.stopped, seconds=bounds.seconds)
                if not (part.initial or part.stopped):
                    return total
                if watch:
                    watch(Progress(total.states, total.steps, plan.depth, 0, bounds.seconds))
    stopped = caught.reason or (time_limit(plan.seconds or 0) if total.runs < plan.runs else "")
    return replace(total, stopped=stopped, seconds=bounds.seconds)


def _divide(plan: Plan, size: int, bounds: Bounds) -> Iterator[Plan]:
    for first in range(0, plan.runs, size):
        if bounds.met():
            return
        runs, seconds = min(size, plan.runs - first), plan.seconds and bounds.left
        yield replace(plan, first=plan.first + first, runs=runs, seconds=seconds, keeps_hashes=True)


def _walk_task(
    system: System, wanted: frozenset[int], engine: str, memory: int | None, plan: Plan
) -> tuple[Simulated, Renumbering]:
    machine = PythonMachine(system)
    with catch_stop() as caught, enforce(plan.seconds, memory):
        part = walk(machine, wanted, plan, engine)
    if caught.reason:
        part = replace(_NOTHING, stopped=caught.reason)
    return part, Renumbering(machine, part.decided.values())


def _receive(
    machine: PythonMachine, reply: tuple[Simulated, Renumbering] | WorkerLost
) -> Simulated:
    if isinstance(reply, WorkerLost):
        return replace(_NOTHING, stopped=reply.reason)
    part, renumbering = reply
    renumbering.adopt(machine)
    decided = {n: renumbering.translate(machine, run) for n, run in part.decided.items()}
    return replace(part, decided=decided)


def _merge(total: Simulated, part: Simulated, states: int) -> Simulated:
    """Of two equally short runs the earlier one stays, as in a serial simulation."""
    known = total.decided
    shorter = {
        n: r for n, r in part.decided.items() if n not in known or r.length < known[n].length
    }
    return Simulated(
        known | shorter,
        total.runs + part.runs,
        total.steps + part.steps,
        states,
        total.initial or part.initial,
        max(total.longest, part.longest),
        total.taken + part.taken,
        total.enabled + part.enabled,
        engine=part.engine if part.runs or not total.runs else total.engine,
        found_in={**total.found_in, **{n: run for n, run in part.found_in.items() if n in shorter}},
    )
