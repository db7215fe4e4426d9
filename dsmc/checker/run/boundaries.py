"""Runs a hunt in a system whose wide choices are cut to boundary values (see `cutting`).

A run counts only if the validator accepts it for the system itself. That rejects a state which is at rest
only because the values that move it were cut.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.choices import TooManyChoices
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import record_runs, record_stop
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Budget, Cut, Hunt, Reason
from dsmc.checker.plan.supervisors import Deadline
from dsmc.checker.run.cutting import (
    Boundaries,
    choose_boundaries,
    cut_choices,
    list_picked,
    mark_picks,
    measure_step,
)
from dsmc.checker.run.shrinking import shrink_choices
from dsmc.engine.outcome import Run, SearchConfig
from dsmc.ir.system import AT_REST, System
from dsmc.ir.width import has_wide_integer
from dsmc.traces.runs.steps import ReplayError, steps_of
from dsmc.traces.runs.validate import validate

FOUND = "found by trying boundary values; may not be the shortest"
#: The states that C stores in one unit of work.
_STATES_PER_WORK = 1_000_000
#: The choices that it tries in one unit, if they give no state.
_CHOICES_PER_WORK = 100_000_000
#: The choices that are covered by the counted work of one random step.
_CHOICES_PER_STEP = 64
#: The values that may replace those of a run, if no step then has more than `_SHORT_STEP` choices.
_SMALL = (-1, 0, 1, 2)
_SHORT_STEP = 1_000


def hunt_boundaries(
    original: PythonMachine,
    query: Query,
    hunt: Hunt,
    explore: Callable[[PythonMachine, Query, Attempt], SearchOutcome],
) -> SearchOutcome:
    """Look for runs while each wide choice takes only a few values, such as the ends of its range.

    A run counts once it replays in the original. A property for which more work would be in vain gets an
    open entry, so that the plan stops hunting for it.
    """
    system = original.system
    hopeless = record_stop(hunt.properties, "")
    kept = choose_boundaries(system, has_constants=hunt.cut is Cut.CONSTANTS)
    if kept is None:
        return skip_search().add(hopeless)

    at_rest = {n for n, prop in enumerate(system.properties) if isinstance(prop, AT_REST)}
    # A state may be at rest only because of the cut, so such a hit must not end the hunt.
    stop_at_any = query.question.stop_at_any - at_rest
    question = replace(query.question, stop_at_any=stop_at_any, exhaustive=False)
    query = replace(query, question=question)
    try:
        attempt = _plan_attempt(hunt, measure_step(system, kept))
        found = explore(LeapingMachine(cut_choices(system, kept)), query, attempt)
    except TooManyChoices:  # of a kind that is not cut, such as subsets
        return skip_search().add(hopeless)

    hits = found.ledger.select(hunt.properties | {query.question.error}).runs
    # A longer hunt would only repeat a complete search, or find the same rejected hit again.
    ledger = hopeless if found.statistics.complete else hopeless.select(hits)
    with overtime():  # the time limit must not discard runs that are already found
        machines = _build_replay_machines(system, kept) if hits else []
        candidates = {n: _list_smaller_runs(original, machines, n, hit) for n, hit in hits.items()}
        for number, runs in candidates.items():
            for run in runs:  # keep the smallest that replays
                with suppress(ReplayError):
                    validate(original, number, run)
                    ledger += record_runs({number: run}, FOUND)
                    break
    return SearchOutcome(ledger, found.statistics)


def _build_replay_machines(system: System, kept: Boundaries) -> list[PythonMachine]:
    """Build the machines in which the values of a hunted run are replayed and made smaller.

    Both report the value of each `pick`. The first has the hunt's values. The second adds small ones such
    as 0 and 1, and is left out if its steps would have too many choices.
    """
    wider = kept._replace(constants=(*kept.constants, *_SMALL))
    options = (kept, wider) if measure_step(system, wider) <= _SHORT_STEP else (kept,)
    marked = mark_picks(system)
    return [LeapingMachine(cut_choices(marked, values)) for values in options]


def _list_smaller_runs(
    original: PythonMachine, machines: list[PythonMachine], number: int, hit: Run
) -> list[Run]:
    """Return a hunted run and versions of it with smaller values, the smallest first.

    The `original` machine only samples wide choices. So it is given the values of each run, for the replay.
    """
    _share_chosen_values(original, machines[0], number, hit)
    runs = [hit]
    for marked in machines:
        with suppress(ReplayError):  # a range error at an added value may hide a step of the run
            validate(marked, number, runs[0])
            runs.insert(0, shrink_choices(marked, number, runs[0]))
            _share_chosen_values(original, marked, number, runs[0])
    return list(dict.fromkeys(runs))


def _plan_attempt(hunt: Hunt, choices: int) -> Attempt:
    """Return the search of a hunt in a system whose widest step has a number of `choices`."""
    is_random = hunt.reason is Reason.RANDOM
    # Counted work does not show the choices that a step tries, so wider steps get fewer transitions.
    if is_random:
        work = hunt.work * min(1, _CHOICES_PER_STEP / choices)
        budget = Budget()
    else:
        work = hunt.work
        states = int(work * min(_STATES_PER_WORK, _CHOICES_PER_WORK / choices))
        budget = Budget(max(choices + 1, states), is_exact=True)  # at least one whole step
    config = SearchConfig(threads=1, engine="c", depth_first=is_random)
    return Attempt(
        hunt.reason, hunt.properties, config, budget, supervisors=(Deadline(work),), seed=hunt.seed
    )


def _share_chosen_values(
    original: PythonMachine, marked: PythonMachine, number: int, run: Run
) -> None:
    """Add the wide values that a run has chosen to those that the `original` machine tries.

    It only samples wide choices, and cannot solve for a value that passes an unsupported operation.
    """
    steps = steps_of(marked, marked.system.properties[number], run)
    start = marked.starts[run.states[0]] if run.states else ()
    original.offer(list_picked(start))
    for step in steps:
        wide = {param.name for param in step.action.params if has_wide_integer(param.type)}
        arguments = [(name, value, of) for name, value, of in step.labels if name in wide]
        original.offer((*arguments, *list_picked(step.events)))
