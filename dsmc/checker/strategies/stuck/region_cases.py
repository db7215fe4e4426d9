"""What the methods for wide ranges share: the systems that they search, and the form of their findings."""

from __future__ import annotations

from collections.abc import Callable, Iterable
from functools import partial
from typing import NamedTuple

from dsmc.base.work import is_out_of_work, limit_work
from dsmc.checker.run.proved import PendingClaims
from dsmc.checker.strategies.stuck.counterexamples import list_goals, make_subject
from dsmc.checker.strategies.stuck.methods import (
    SOLVER_WORK,
    Audit,
    Findings,
    Loops,
    Outcome,
    Refinement,
    Task,
)
from dsmc.checker.strategies.stuck.proofs import reduce_labelled
from dsmc.checker.strategies.stuck.region_graphs import GraphRequest
from dsmc.checker.strategies.stuck.state_graph import add_guessed_kinds
from dsmc.checker.subject import Subject
from dsmc.engine.outcome import Pump, Statistics
from dsmc.engine.stop import GROWS
from dsmc.frontend.lower.work_steps import StepClass, label_steps
from dsmc.ir import system as y
from dsmc.ir.temporal import conditions
from dsmc.reduce.interface import Reduced, list_switches
from dsmc.search.symbolic.escapes.audit import audit_solution
from dsmc.search.symbolic.escapes.edges import WorkEdges
from dsmc.search.symbolic.escapes.solving import Question, Solution


class Case(NamedTuple):
    """The systems for one run of a method."""

    task: Task
    #: The system of the abstraction, the same with labels, and that after the reductions.
    subject: Subject
    labelled: y.System
    request: GraphRequest
    audit: Audit


def prepare_case(task: Task, narrow: int, *, reduces: bool) -> Case:
    """Label the steps of a task's system, and reduce it. Raises `ReductionError`."""
    subject = make_subject(task.check.job, task.setting.abstraction.system, task.names)
    labelled, classes = label_steps(subject.system, list_goals(subject.system))

    part = Reduced(labelled)
    claims = PendingClaims()
    if reduces:
        with claims.collect(), limit_work(min(SOLVER_WORK, task.work)):
            part = reduce_labelled(labelled, task.setting.reductions)
    audit = Audit(labelled, list_switches(part.applied), claims, (part,))

    machine = subject.machine.for_system(part.system)
    work_names = {name for name, kind in classes.items() if kind is StepClass.WORK}
    copy_names = {name for name, kind in classes.items() if kind is StepClass.COPY}
    request = GraphRequest(task.check, part, machine, work_names, copy_names, narrow)
    return Case(task, subject, labelled, request, audit)


def report_graph(
    case: Case, graph: Statistics, pump: Pump | None, judge: Callable[[y.Temporal], Outcome]
) -> Findings:
    """Judge each property on a graph, unless a `pump` shows that some messages must be merged first."""
    growing: frozenset[str] = frozenset()
    if pump:
        from dsmc.traces.wording import growth

        growing = add_guessed_kinds(case.task, growth.kinds(case.request.machine, pump))

    outcomes = {}
    is_short_turn = case.task.work < SOLVER_WORK
    is_cut_short = False
    for prop in case.request.part.system.properties:
        if not isinstance(prop, y.Temporal):
            continue
        if growing:
            outcomes[prop.name] = Outcome(refinement=Refinement(growing), doubt=GROWS)
            continue
        with limit_work(min(SOLVER_WORK, case.task.work)):
            outcomes[prop.name] = judge(prop)
            if is_short_turn and is_out_of_work():
                is_cut_short = True

    return Findings(
        outcomes,
        graph=graph,
        is_growing=bool(growing),
        is_analysis_cut_short=is_cut_short,
        audits=(case.audit,),
    )


def list_questions(prop: y.Temporal, *, for_good: bool) -> list[Question]:
    """Return the question for each goal of a labelled property."""
    return [Question(goal, for_good) for goal in conditions(prop.formula)]


def are_proofs(solutions: Iterable[Solution]) -> bool:
    """Return whether each of some solutions has only good values."""
    return all(solution.is_proof for solution in solutions)


def claim_proof(edges: WorkEdges, solutions: Iterable[Solution], loops: Loops) -> Outcome:
    """Return a proof with the audits of its solutions. The driver tests whether its graph is complete."""
    tests = [partial(audit_solution, edges, solution) for solution in solutions]
    return Outcome(is_proved=True, loops=loops, tests=tests)
