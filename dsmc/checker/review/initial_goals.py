"""Finds the properties that hold only because every initial state already satisfies their goal.

Example: `eventually { not Client.waiting }` is true before the client has asked, so it holds even if no
request is ever answered. Likewise, a `reachable` property that is true at the start shows nothing of the
design's steps.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import assert_never

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.frozen import replace
from dsmc.checker.coverage.vacuity import Vacuity
from dsmc.checker.nested import CheckContext, CheckPurpose, run_nested
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Vacuous
from dsmc.checker.strategies.instrumented import Instrumentation
from dsmc.checker.strategies.probes import Probes
from dsmc.checker.verdicts import add_details, add_vacuity, add_vacuity_doubts
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import temporal as f
from dsmc.ir.build import disj
from dsmc.ir.simplify import simplify

_AT_START = "it is already true in every initial state"
_USE_LEADS_TO = f"{_AT_START}; say when the wait begins, as in `asked leads to answered`"


def list_initial_conditions(report: Report) -> dict[str, x.Expr]:
    """Return, by the name of a property that holds, a condition on the first state that makes it hold."""
    conditions = {}
    for result in report.results:
        if result.verdict is Verdict.HOLDS and result.vacuous is not Vacuous.YES:
            condition = _find_initial_condition(result)
            if condition != x.FALSE:
                conditions[result.name] = condition
    return conditions


def _find_initial_condition(result: Result) -> x.Expr:
    match result.prop:
        case y.Reachable(_, goal):
            needs_steps = result.shortest and result.steps
            return x.FALSE if needs_steps or _starts_without(result, goal) else goal
        case y.Temporal(_, _, formula):
            return simplify(_decide_by_first_state(formula, True))
        case _:
            return x.FALSE


def _starts_without(result: Result, goal: x.Expr) -> bool:
    """Return whether the run of a result begins in a state in which its goal is false."""
    from dsmc.backends.python.worlds import make_world
    from dsmc.traces.explanation.why import decide

    trace = result.trace
    if trace is None or trace.execution is None:
        return False
    return decide(goal, make_world(trace.execution.system, trace.states[0]), {}) is False


def _decide_by_first_state(formula: f.Formula, value: bool) -> x.Expr:
    """Return a condition on the first state of a run that gives a formula this value, whatever follows."""
    match formula:
        case f.Now(condition):
            return condition if value else x.negation(condition)
        case f.Not(operand):
            return _decide_by_first_state(operand, not value)
        case f.Both(left, right) | f.Either(left, right):
            sides = [_decide_by_first_state(side, value) for side in (left, right)]
            needs_both = isinstance(formula, f.Both) == value
            return x.conjunction(sides) if needs_both else disj(*sides)
        case f.Until(waiting, goal) if not value:
            return x.conjunction([_decide_by_first_state(side, False) for side in (waiting, goal)])
        case f.Until(f.Now(x.FALSE), _):
            return x.FALSE  # `false until p` is the way to make a claim about the start on purpose
        case f.Eventually(goal) | f.Until(_, goal):
            return _decide_by_first_state(goal, True) if value else x.FALSE
        case f.Always(operand):
            return x.FALSE if value else _decide_by_first_state(operand, False)
        case f.Next():
            return x.FALSE
        case _:
            assert_never(formula)


def add_initial_vacuity(check: CheckContext, report: Report) -> Report:
    """Mark the properties as vacuous that every initial state decides."""
    vacuous, doubts = find_initial_vacuity(check, report)
    return add_details(report, add_vacuity_doubts(add_vacuity(report.results, vacuous), doubts))


def find_initial_vacuity(
    check: CheckContext, report: Report
) -> tuple[dict[str, Vacuity], dict[str, str]]:
    """Return the properties that every initial state decides, and those for which a limit left that open.

    The initial states may be too many to list, so an ordinary search examines them.
    """
    conditions = list_initial_conditions(report)
    if not conditions:
        return {}, {}
    probed = _probe_initial_states(report.system, conditions)
    program = unchosen(report.job)
    # Without actions no messages pile up, so no variant of the program is searched.
    probes = Probes(build_machine(probed.system), probed.probes, program, lambda _: probed)
    outcome = run_nested(replace(check, shortcut=None), probes, CheckPurpose.ANTECEDENTS)

    vacuous = {}
    doubts = {}
    for name, number in probed.probes.items():
        if number in outcome.ledger.without_run:
            is_goal = isinstance(report.result(name).prop, y.Reachable)
            reason = _AT_START if is_goal else _USE_LEADS_TO
            vacuous[name] = Vacuity((reason,), whole=True, misses_goal=True)
        elif number not in outcome.ledger.with_run:
            doubts[name] = outcome.statistics.stopped or "its initial states were not all examined"
    return vacuous, doubts


def _probe_initial_states(system: y.System, conditions: Mapping[str, x.Expr]) -> Instrumentation:
    """Return a system that takes no step, and has each condition as an invariant."""
    invariants = [y.Invariant(name, condition) for name, condition in conditions.items()]
    # The code of `init` refers to its assertions.
    kept = [prop for prop in system.properties if isinstance(prop, y.NoError | y.Assertion)]
    still = replace(system, actions=(), within=x.TRUE, properties=(*kept, *invariants))
    return Instrumentation(still, {name: n for n, name in enumerate(conditions, len(kept))})
