"""Adds Z3's part in a check to its report.

The impossible sides come from a search of their own. The check's searches would not do: they may run in C,
which keeps no record, and a reduction may leave out the only state in which a side is possible.
"""

from __future__ import annotations

import time
from functools import partial

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.base.phases import phase
from dsmc.checker.details.pruning import Pruning
from dsmc.checker.explanations.pruning.conditions import ConditionLog, RecordingMachine
from dsmc.checker.explanations.pruning.facts import list_facts
from dsmc.checker.explanations.pruning.unfolding import has_same_code, lower_unfolded
from dsmc.checker.findings import skip_search
from dsmc.checker.limited import enforce_limits
from dsmc.checker.options import Options, Report
from dsmc.checker.run.context import RunState
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.progress import Watcher
from dsmc.engine.stop import INTERRUPTED, catch_stop
from dsmc.frontend.lower import lower
from dsmc.frontend.project import Job
from dsmc.frontend.variants import derive
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.build import apply
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.width import NARROW, list_wide_choices
from dsmc.reduce.delays.step import add_long_delays
from dsmc.search.goal import Goal
from dsmc.search.loop import explore
from dsmc.search.symbolic.space import SymbolicSpace
from dsmc.smt.translation import get_context
from dsmc.smt.workspace import was_called

#: The state limit of the search, unless the user gives one.
_STATES = 2_000


def add_proved_facts(report: Report, runner: RunState) -> Report:
    """Add what Z3 proved for the verdicts. Call this before other analyses use Z3."""
    tried_proof = any(attempt.reason == "invariant" for attempt in report.attempts)
    used_z3 = tried_proof or was_called(get_context)
    reduced_systems = list((runner.reduced or {}).values())
    facts = list_facts(report, reduced_systems) if used_z3 else ()
    return replace(report, pruning=Pruning(used_z3, facts))


def add_pruned_sides(report: Report, options: Options, watch: Watcher | None) -> Report:
    """Add to the report the outcomes of comparisons that the symbolic engine found impossible.

    They come from a short unreduced search of their own, because the check's searches keep no such record.
    A spec without wide values gets none.
    """
    assert report.pruning is not None
    if report.interrupted or options.engine not in ("auto", "symbolic"):
        return report

    log = ConditionLog(report.job)
    limits = replace(options.limits, states=options.limits.states or _STATES)
    with catch_stop() as caught, enforce_limits(limits), phase("listing pruned branches"):
        system = add_long_delays(report.system) or report.system
        if not list_wide_choices(system):
            return report
        statistics = record_conditions(system, log, limits, watch)
        if statistics.stopped != INTERRUPTED:
            program = derive(report.job, properties=options.properties or None).program
            stopped = record_folded_copies(report.job, program, log, limits, watch)
            if stopped:
                statistics = replace(statistics, complete=False, stopped=stopped)
    if caught.reason:
        statistics = skip_search(caught.reason).statistics

    pruning = replace(report.pruning, sides=log.list_sides(), statistics=statistics)
    return replace(report, pruning=pruning, interrupted=statistics.stopped == INTERRUPTED)


def record_conditions(
    system: y.System,
    log: ConditionLog,
    limits: Limits,
    watch: Watcher | None = None,
    narrow: int = NARROW,
) -> Statistics:
    """Search a system symbolically, and enter each evaluation of a comparison in the `log`.

    The search uses no reductions and goes on past violations, so that it misses no outcome. Tests lower
    `narrow`.
    """
    system = replace(system, properties=tuple(map(_keep_undecided, system.properties)))
    numbered = enumerate(system.properties)
    numbers = frozenset(number for number, prop in numbered if not isinstance(prop, y.APART))
    goal = Goal(numbers, untraced=numbers, exhaustive=True)
    space = SymbolicSpace(
        build_machine(system),
        goal,
        symmetric=(),
        requested=time.perf_counter(),
        narrow=narrow,
        make_machine=partial(RecordingMachine, log),
    )
    return explore(space, goal, limits, watch).statistics


def record_folded_copies(
    job: Job,
    program: Program,
    log: ConditionLog,
    limits: Limits,
    watch: Watcher | None = None,
    narrow: int = NARROW,
) -> str:
    """Check that the outcomes which the log has never seen are not just hidden by constant folding.

    Lowering may inline `book(9000)` and remove that copy of `if cents > 5000`. So the program is searched
    again with those comparisons kept. Return why that search stopped early, or "".
    """
    places = set()
    for side in log.list_sides():
        is_range_error = side.range and not side.outcome  # lowering never removes one
        if side.every_time and not is_range_error:
            places.add(side.span)
    if not places:
        return ""

    try:
        system = lower_unfolded(program, places)
    except Mistakes as mistakes:  # in code that folding removes
        return mistakes.diagnostics[0].message
    if has_same_code(system, lower(program)):
        return ""

    unfolded_log = ConditionLog(job)
    try:
        system = add_long_delays(system) or system
        return record_conditions(system, unfolded_log, limits, watch, narrow).stopped
    finally:
        log.add_possible(unfolded_log)


def _keep_undecided(prop: y.Property) -> y.Property:
    """Rewrite a property so that its condition is still evaluated, but never decides it, as in `p or true`.

    A search stops evaluating a property that it has decided, and would miss its comparisons in later states.
    """
    match prop:
        case y.Invariant() | y.Transition() | y.Quiescent():
            return replace(prop, expr=apply(Op.OR, prop.expr, x.TRUE))
        case y.NoDeadlock():
            return replace(prop, final=apply(Op.OR, prop.final, x.TRUE))
        case y.Reachable():
            return replace(prop, expr=apply(Op.AND, prop.expr, x.FALSE))
    return prop
