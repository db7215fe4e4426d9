"""The ingredients of bug hunts: random runs and minimisation."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import is_witness
from dsmc.checker.plan.requests import Attempt
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.progress import Progress, Watcher, list_milestones
from dsmc.engine.simulate import Plan, Simulated
from dsmc.engine.stop import Abandoned, Cause, Stop, catch_stop, cause_of, time_limit
from dsmc.ir import expr as x
from dsmc.ir.system import Kind
from dsmc.reduce.delays.leaping import add_leaps, has_long_waits
from dsmc.reduce.interface import Reduced, list_switches
from dsmc.search.api import walk
from dsmc.search.goal import Goal
from dsmc.search.result import SearchResult, Unfinished

#: The length of the random runs, by the hunt's seed. Some bugs need very long runs, but most do not.
_RUN_LENGTHS = (100, 100, 600)
#: Work is counted in steps, so only this ends a hunt in a slice that has none.
_MOST_RUNS = 2_000_000


def choose_hunted(part: Reduced) -> Reduced | None:
    """Return the system to hunt in while a search explores `part`. None stands for the unreduced one."""
    if has_long_waits(part.system):
        # Random runs leap over such waits, and a leap of a reduced system does not lift.
        return None
    if "saturation" in list_switches(part.applied):
        part = part.without_saturation()  # its runs do not lift
    part = part.without_partial_order()  # it pays only in a complete search
    # A search may leave a state to another interleaving, but a random run would end there.
    part = replace(part, system=replace(part.system, expanded=x.TRUE))
    return part if part.applied else None


def run_randomly(
    machine: PythonMachine, goal: Goal, attempt: Attempt, limits: Limits, watch: Watcher
) -> SearchResult:
    """Take random runs until they reach the goal, or the watcher or the time limit ends them."""

    def stop_at_goal(now: Progress) -> None:
        for passed in list_milestones(now):
            has_all = goal.properties - goal.probes <= passed.decided
            if has_all or not goal.stop_at_any.isdisjoint(passed.decided):
                raise Abandoned
        watch(now)

    kinds = [action.origin.kind for action in machine.system.actions]
    faults = kinds.index(Kind.FAULT) if Kind.FAULT in kinds else None
    seed = attempt.seed
    depth = attempt.run_length or _RUN_LENGTHS[seed % len(_RUN_LENGTHS)]
    plan = Plan(_MOST_RUNS, depth, seed, "swarm", limits.seconds, postpone_from=faults)
    runs = _walk_with_leaps(machine, goal, plan, stop_at_goal)

    stopped = runs.stopped or Stop(Cause.ABANDONED)
    if cause_of(stopped) is Cause.TIME_LIMIT:
        stopped = time_limit(limits.all_seconds)  # the user's limit, and not what was left of it

    statistics = Statistics(
        states=runs.states,
        transitions=runs.steps,
        initial=runs.initial,
        depth=runs.longest,
        complete_depth=0,
        seconds=runs.seconds,
        complete=False,
        stopped=stopped,
        engine=runs.engine,
    )
    return SearchResult(Unfinished(stopped), frozenset(runs.decided), runs.decided, statistics)


def _walk_with_leaps(machine: PythonMachine, goal: Goal, plan: Plan, watch: Watcher) -> Simulated:
    if not has_long_waits(machine.system):
        return walk(machine, goal.properties, plan, "c", watch)
    from dsmc.traces.lifting.delays import restore_ticks

    runs = walk(machine.for_system(add_leaps(machine.system)), goal.properties, plan, "c", watch)
    with overtime():  # the runs would be lost
        decided = {number: restore_ticks(machine, run) for number, run in runs.decided.items()}
    return replace(runs, decided=decided)


def minimise_runs(
    machine: PythonMachine, found: SearchOutcome, notice: Callable[[str], None]
) -> SearchOutcome:
    """Minimise the counterexamples of a hunt. `notice` receives a stop, which leaves a run as it is."""
    runs = found.ledger.runs
    for number, run in runs.items():
        if not is_witness(machine.system.properties[number]):
            with catch_stop(notice):
                from dsmc.checker.run.shrinking import lower_magnitudes
                from dsmc.traces.minimal import minimal

                with_small_numbers = lower_magnitudes(machine, number, run)
                runs[number] = minimal(machine, number, with_small_numbers).run
    return replace(found, ledger=found.ledger.with_runs(runs))
