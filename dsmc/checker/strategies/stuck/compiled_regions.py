"""The method for many symbolic states: C searches them, and finds most ways out by itself.

`search.handles.escapes` says why those are real. C has no widening and gives no suspects, so this method only
proves. It has no exemption from the conditions on a proof, and the same audit as the method in Python.
"""

from __future__ import annotations

import time
from contextlib import closing
from functools import partial

from dsmc.backends.c.toolchain.tinycc import CompileError
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.base.frozen import replace
from dsmc.checker.strategies.stuck.methods import Doubt, Findings, Loops, Method, Outcome, Task
from dsmc.checker.strategies.stuck.region_cases import (
    Case,
    claim_proof,
    list_questions,
    prepare_case,
    report_graph,
)
from dsmc.checker.strategies.stuck.region_graphs import search_within_budget
from dsmc.engine.liveness.properties import list_predicates
from dsmc.engine.outcome import SearchConfig
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.names import own
from dsmc.ir.width import NARROW
from dsmc.reduce.delays.step import find_delay
from dsmc.search.handles.escapes import MOST_GOALS, CompiledEscapes, open_graph
from dsmc.search.handles.space import HandleSpace


class CompiledRegions(Method):
    """The symbolic states in C, with the reductions that preserve stuck states."""

    name = "symbolic state graph in C"

    def __init__(self, narrow: int = NARROW) -> None:
        #: A choice among more integers than this becomes an unknown. Tests lower it.
        self._narrow = narrow

    def examine(self, task: Task) -> Findings | None:
        """See `Method`."""
        if task.check.options.engine == "python":
            return None
        case = prepare_case(task, self._narrow, reduces=True)
        if not _may_compile(case):
            return None
        try:
            return _examine(case)
        except (CompileError, UnsupportedError):
            return None


def _may_compile(case: Case) -> bool:
    """C tells work by the kind of an action, and records no edges for a bound or a delay step."""
    system = case.request.machine.system
    by_kind = [n for n, action in enumerate(system.actions) if action.origin.kind.is_work]
    if by_kind != case.request.list_work() or len(_list_conditions(case)) > MOST_GOALS:
        return False
    return system.within == x.TRUE and find_delay(system) is None


def _examine(case: Case) -> Findings:
    """Search the states, and judge each property if they are complete. Raises if C declines the system."""
    check = case.task.check
    machine = case.request.machine.for_system(_restate_goals(case))
    request = case.request._replace(machine=machine)
    space = HandleSpace(
        machine,
        request.make_goal(),
        SearchConfig(threads=check.options.threads, compiler=check.options.compiler),
        check.runner.restrict(check.options.limits),
        request.part.hints.symmetric,
        time.perf_counter(),
        request.narrow,
    )
    with closing(space):
        found = search_within_budget(request, space, case.task.work, space.measure_region_work)
        statistics = found.statistics
        if statistics.stopped:
            undecided = Outcome(doubt=statistics.stopped)
            return report_graph(case, statistics, found.pump, lambda _: undecided)
        with open_graph(space) as escapes:
            return report_graph(case, statistics, None, partial(_prove, case, escapes))


def _prove(case: Case, escapes: CompiledEscapes, prop: y.Temporal) -> Outcome:
    """A condition that work can make true for good is never stuck, so each goal needs only one question."""
    solutions = []
    for question in list_questions(prop, for_good=case.task.question.reports_loops):
        solution = escapes.solve(question)
        if solution is None or not solution.is_proof:
            return Outcome(doubt=Doubt.NO_WAY_OUT)
        if _must_follow_copies(case) and escapes.may_alternate(question.goal):
            return Outcome(doubt=Doubt.UNSETTLED)
        solutions.append(solution)
    return claim_proof(escapes.edges, solutions, Loops(can_fail_forever=escapes.may_loop()))


def _must_follow_copies(case: Case) -> bool:
    """Return whether the goals have to stay true, although merged copies may still arrive."""
    return case.task.question.reports_loops and bool(case.request.list_copies())


def _list_conditions(case: Case) -> list[x.Expr]:
    """Return the goals. C only finds where a condition may be false, so their negations may be needed too."""
    goals = list(list_predicates(case.request.machine.system))
    if _must_follow_copies(case):
        return goals + [x.negation(goal) for goal in goals]
    return goals


def _restate_goals(case: Case) -> y.System:
    """Return the system with an invariant for each condition, since C evaluates no temporal property."""
    system = case.request.machine.system
    numbered = enumerate(_list_conditions(case))
    goals = [y.Invariant(own(f"goal {number}"), condition) for number, condition in numbered]
    others = [prop for prop in system.properties if not isinstance(prop, y.Temporal)]
    return replace(system, properties=(*goals, *others))
