"""Looks for a run that comes to rest and violates a temporal property, whether or not every run ends.

A run may stutter forever in a state that enables no fair step, so a safety search can find such a lasso.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, record_runs, record_stop
from dsmc.checker.plan.query import Query, Question, SystemFacts
from dsmc.engine.outcome import Run
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import AFTER
from dsmc.reduce.quiescence import restate_as_stalls
from dsmc.traces.record.choices import share_choices
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate


def find_stalls(
    original: PythonMachine, query: Query, decide: Callable[[PythonMachine, Query], SearchOutcome]
) -> SearchOutcome:
    """Look for runs that violate the query's temporal properties by coming to rest too early.

    Example: `eventually done` fails if a run stops before `done`, in a state that enables no fair step.
    Unless the search was abandoned, a property without such a run gets an open entry. The search begins
    without reductions, because Z3 more often leaves the queries of a reduced system open.
    """
    numbers = sorted(query.question.wanted)
    names = [query.facts.names[number] for number in numbers]
    machine = original.for_system(
        restate_as_stalls(original.system, names, fair=query.question.fair)
    )
    safety = replace(
        query,
        question=Question(wanted=frozenset(range(len(numbers))), error=machine.error),
        reductions=replace(query.reductions, after=AFTER),
        facts=SystemFacts(is_variant=True),
    )
    found = decide(machine, safety)
    is_abandoned = found.statistics.cause is Cause.ABANDONED
    ledger = Ledger()
    for restated_number, number in enumerate(numbers):
        if run := found.ledger.runs.get(restated_number):
            with suppress(ReplayError), overtime():
                lasso = _make_lasso(original, machine, run)
                validate(original, number, lasso, fair=query.question.fair)
                ledger += record_runs({number: lasso}, found.ledger.get_run_note(restated_number))
        if run or not is_abandoned:
            # More work would only repeat this result.
            ledger += record_stop([number], "")
    return SearchOutcome(ledger, found.statistics)


def _make_lasso(original: PythonMachine, restated: PythonMachine, run: Run) -> Run:
    """Turn a run of the `restated` system into an infinite run of the original, which stutters at its end.

    The ghost variables that the restatement has added are dropped.
    """
    share_choices(restated, run.path)
    names = [variable.name for variable in original.system.variables]
    states = map(restated.decode, run.states)
    path = tuple(original.encode({name: values[name] for name in names}) for values in states)
    return Run(path, start=len(path) - 1)
