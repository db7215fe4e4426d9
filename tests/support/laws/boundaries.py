"""The law that a hunt among boundary values finds only what the full search finds."""

from __future__ import annotations

from functools import partial
from unittest.mock import patch

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import compile_job
from dsmc.checker.findings import summarise
from dsmc.checker.ledger import record_search
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Cut, Hunt, Reason
from dsmc.checker.run import cutting
from dsmc.checker.run.boundaries import hunt_boundaries
from dsmc.engine.outcome import SearchConfig
from dsmc.ir import width
from dsmc.ir.system import APART, AT_REST
from dsmc.search.api import search
from dsmc.search.goal import Goal
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import PLAIN
from tests.support.symbolic.compare import has_integer_choice

_TESTS_OF_WIDTH = ("has_wide_integer", "is_wide_domain", "is_wide_integer")


def _search(machine, properties):
    goal = Goal(properties, exhaustive=True)
    return search(machine, goal, SearchConfig(engine="python"), PLAIN.limits)


def check_boundary_values(subject, rng):
    """Any choice among several integers counts as wide, so that the reference engine can try them all.

    Before validation too, only a state at rest may be an artefact of the cut.
    """
    system = compile_job(subject.job)
    if not has_integer_choice(system):
        return
    machine = PythonMachine(system)
    wanted = frozenset(n for n, prop in enumerate(system.properties) if not isinstance(prop, APART))
    full = _search(machine, wanted)
    if not full.statistics.complete:
        yield skip("the full search is too large")
        return
    hits = set()

    def explore(cut, _, attempt):
        found = _search(cut, attempt.properties)
        hits.update(n for n in found.hit if not isinstance(system.properties[n], AT_REST))
        return summarise(found, record_search(found))

    hunt = Hunt(Reason.BREADTH_FIRST, wanted, 1.0, cut=rng.choice(list(Cut)))
    lowered = {name: partial(getattr(width, name), narrow=1) for name in _TESTS_OF_WIDTH}
    with patch.multiple(cutting, **lowered):
        ledger = hunt_boundaries(
            machine, Query(Question(wanted, machine.error)), hunt, explore
        ).ledger
    if ledger.proved:
        yield differ("a hunt proves a property", hunt.cut.value)
    for number in sorted(wanted):
        prop, run = system.properties[number], ledger.runs.get(number)
        # A range error hides the later choices of its action from the full search.
        is_hit = run or (number in hits and machine.error not in full.hit - {number})
        if is_hit and number not in full.hit:
            yield differ(f"only the hunt hits {type(prop).__name__}", prop.name)
        elif is_hit and not run and machine.error not in full.hit:
            yield differ(f"the hunt's run for {type(prop).__name__} does not replay", prop.name)
        elif run and run.length < full.runs[number].length:
            yield differ("the hunt's run is shorter than the shortest", prop.name)
        else:
            yield AGREES


LAWS = (
    Law(
        "boundary-values",
        "A hunt among boundary values finds only what the full search finds.",
        check_boundary_values,
        max_skipped=0.3,
        rate=4.0,
    ),
)
