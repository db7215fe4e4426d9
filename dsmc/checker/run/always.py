"""Decide a formula such as `always p` as an invariant, for the symbolic engine, which finds no cycles.

If `p` is true in every reachable state, the formula holds on every run, fair or not. Otherwise the run to
a state without `p` is continued to a fair lasso, which is what a counterexample to a formula must be.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import record_runs, record_stop
from dsmc.checker.plan.policy import QueryPurpose
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt
from dsmc.engine.outcome import Run
from dsmc.engine.stop import Cause, Stop
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.reduce.quiescence import find_invariant
from dsmc.traces.lifting.fair_endings import propose_lassos
from dsmc.traces.record.choices import share_choices
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate

_NO_LASSO = Stop(
    Cause.UNSUPPORTED,
    detail="the endless rest of a run in which this condition becomes false; write it as an `invariant`",
)


def check_as_invariants(
    original: PythonMachine,
    query: Query,
    attempt: Attempt,
    decide: Callable[[PythonMachine, Query], SearchOutcome],
) -> SearchOutcome:
    """Decide each formula of the form `always p` by a search for the invariant `p`.

    A proof of the invariant proves the formula. A run to a state without `p` refutes it only if the run can
    go on fairly forever, so it is extended to a lasso. Range errors must have been excluded.
    """
    invariants = _restate(original.system, attempt.properties)
    if not invariants:
        return skip_search()

    # Each invariant takes the place of its formula, so all properties keep their numbers.
    properties = dict(enumerate(original.system.properties)) | invariants
    machine = original.for_system(replace(original.system, properties=tuple(properties.values())))
    safety = replace(
        query.derive(QueryPurpose.QUIESCENCE, *query.supervisors, *attempt.supervisors),
        question=Question(frozenset(invariants), machine.error),
        config=attempt.config,
        facts=replace(query.facts, is_variant=True),
    )
    found = decide(machine, safety)

    ledger = found.ledger.select(invariants.keys() - found.ledger.runs.keys())
    with overtime():  # the time limit must not discard runs that are already found
        for number, run in found.ledger.select(invariants.keys()).runs.items():
            share_choices(machine, run.path)
            if lasso := _find_lasso(original, number, run, fair=query.question.fair):
                ledger += record_runs({number: lasso})
            else:
                ledger += record_stop([number], _NO_LASSO)
    return SearchOutcome(ledger, found.statistics, notes=found.notes)


def _restate(system: y.System, numbers: frozenset[int]) -> dict[int, y.Invariant]:
    """Return the equivalent invariant for each of these temporal properties that has one, by number."""
    if system.within != x.TRUE:
        return {}  # a formula also judges the runs that leave `explore while`
    invariants = {}
    for number in sorted(numbers):
        prop = system.properties[number]
        if isinstance(prop, y.Temporal) and (condition := find_invariant(prop.formula)):
            invariants[number] = y.Invariant(prop.name, condition).at(prop.span)
    return invariants


def _find_lasso(machine: PythonMachine, number: int, run: Run, *, fair: bool) -> Run | None:
    """Extend a finite run to an infinite one that violates the temporal property `number`, if possible.

    Without fairness, the run may simply stay in its last state. Each candidate is checked by a replay.
    """
    stuttering = Run(run.states, start=len(run.states) - 1)
    lassos = propose_lassos(machine, run) if fair else [stuttering]
    for lasso in lassos:
        with suppress(ReplayError):
            validate(machine, number, lasso, fair=fair)
            return lasso
    return None
