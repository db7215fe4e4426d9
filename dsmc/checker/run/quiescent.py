"""Decides temporal properties by a safety check of the system that `reduce.quiescence` makes.

Example: if every run ends, `eventually always done` holds exactly if `done` is true in each state in which
a run can end. That needs no search for cycles, and so allows all reductions for safety.
"""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, Open, record_quiescence, record_runs, record_stop
from dsmc.checker.plan.policy import QueryPurpose
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import Attempt
from dsmc.checker.run.lassos import find_lasso_among
from dsmc.engine.doubts import Doubt, DoubtKind, blame
from dsmc.engine.outcome import NOT_TOLD, Run
from dsmc.engine.stop import CUT_OFF, Cause, Stop
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.reduce.interface import describe
from dsmc.reduce.quiescence import can_restate
from dsmc.traces.lifting.lasso import follow_to_end
from dsmc.traces.runs.steps import ReplayError
from dsmc.traces.runs.validate import validate

_SWITCH = "quiescence"
_CONSTRAINED = Stop(Cause.UNSUPPORTED, detail="liveness together with `explore while`")
_NOT_AT_END = Stop(
    Cause.UNSUPPORTED, detail="a formula that depends on more than the last state of a run"
)


def record_refusals(system: y.System, query: Query) -> Ledger:
    """Record which temporal properties the symbolic engine cannot decide, even if every run ends.

    The other engines go on to search for cycles.
    """
    if query.config.engine != "symbolic":
        return Ledger()
    if system.within != x.TRUE:
        return record_stop(query.question.temporal, _CONSTRAINED)
    refused = []
    for number in sorted(query.question.temporal):
        prop = system.properties[number]
        if isinstance(prop, y.Temporal) and not can_restate(system, prop):
            refused.append(number)
    return record_stop(refused, _NOT_AT_END)


def check_quiescence(
    original: PythonMachine,
    query: Query,
    attempt: Attempt,
    decide: Callable[[PythonMachine, Query], SearchOutcome],
) -> SearchOutcome:
    """Decide temporal properties by a safety check of the states in which a run can end.

    The attempt's `part` has a `quiescent` property in place of each temporal one, and every run of it ends.
    A proof therefore carries over. A violation counts once it is confirmed by a lasso of the original.
    The result is in the numbers of the original. It has a doubt about each property that stays open.
    """
    assert attempt.part is not None
    machine = original.for_system(attempt.part.system)
    properties = machine.system.properties
    # The restated system has its own numbers: `original_numbers[own]` is that of the original.
    original_numbers = [query.facts.names.index(prop.name) for prop in properties]
    restated = {own for own, prop in enumerate(properties) if isinstance(prop, y.Quiescent)}
    question = _restate_question(query.question, attempt, original_numbers, restated, machine.error)
    found = decide(machine, _make_safety_query(query, attempt, question))

    runs = found.ledger.runs
    ledger = record_quiescence(found.ledger, machine.error, original_numbers)
    # A probe tests for vacuity, and needs no trace (`NOT_TOLD`).
    reached_probes = (question.probes - restated).intersection(runs)
    ledger += record_runs({original_numbers[own]: NOT_TOLD for own in reached_probes})
    with blame(_SWITCH), overtime():  # the time limit must not discard runs that are already found
        for own in restated.intersection(runs) - question.probes:
            if lasso := _find_lasso(original, original_numbers[own], machine, runs[own]):
                ledger += record_runs(
                    {original_numbers[own]: lasso}, found.ledger.get_run_note(own)
                )

    asked = query.question.required_temporal
    unknown = asked - ledger.decided
    if attempt.config.engine == "symbolic":  # no other search follows, so these reasons are final
        ledger += Ledger(
            {
                original_numbers[own]: _explain_undecided(found, own, machine.error)
                for own in restated
            }
        )

    statistics = replace(
        found.statistics,
        reductions=describe([attempt.part]).chain(found.statistics.reductions),
        applied=(_SWITCH, *found.statistics.applied),
    )
    if machine.error in runs:  # it has ended this search, but must not end the plan
        statistics = replace(statistics, complete=False, stopped="")

    names = ", ".join(query.facts.names[number] for number in sorted(asked - unknown))
    note = f"{names}: decided on the states in which a run can end" if names else ""
    outcome = SearchOutcome(ledger, statistics, notes=found.notes, graph_note=note)
    if unknown and not statistics.stopped:
        return outcome.doubt(Doubt(DoubtKind.SPURIOUS_RUN, (_SWITCH,), properties=unknown))
    return outcome


def _restate_question(
    question: Question, attempt: Attempt, numbers: list[int], restated: set[int], error: int
) -> Question:
    """Translate a question to the system in which temporal properties have become `quiescent` ones.

    Its property `n` is the original's `numbers[n]`. `restated` has its numbers of the changed properties,
    and `error` that of `no_range_error`.
    """

    def renumber(originals: frozenset[int]) -> frozenset[int]:
        return frozenset(own for own, number in enumerate(numbers) if number in originals)

    probes = renumber(question.probes | question.temporal_probes)
    return replace(
        question,
        wanted=(renumber(attempt.properties) | restated) - {error},
        error=error,
        stop_at_any=frozenset({error}),  # nothing can be proved after a range error
        probes=probes,
        untraced=probes,
        temporal=frozenset(),
        temporal_probes=frozenset(),
        shortest=frozenset(),
    )


def _make_safety_query(query: Query, attempt: Attempt, question: Question) -> Query:
    """Return the nested query for the restated system. It uses reductions from its first state on."""
    # The attempt asks for C, which would keep the symbolic engine out of the race.
    engine = query.config.engine if query.facts.width else attempt.config.engine
    return replace(
        query.derive(QueryPurpose.QUIESCENCE, *query.supervisors, *attempt.supervisors),
        question=question,
        config=replace(attempt.config, engine=engine),
        reductions=replace(query.reductions, after=0),
        facts=replace(query.facts, is_variant=True),
    )


def _find_lasso(
    original: PythonMachine, number: int, sliced: PythonMachine, run: Run
) -> Run | None:
    """Turn a violating run of the restated (`sliced`) system into a lasso of the original, if possible.

    The original follows the run to its end, and the lasso is sought among the states on that path. A leap
    (many ticks in one step) is no edge of a state graph, so a path with one is validated directly.
    """
    path, has_leaps = follow_to_end(original, sliced, run)
    if not has_leaps:
        return find_lasso_among(original, original.system.properties[number].name, set(path)).run
    lasso = Run(tuple(path), start=len(path) - 1)  # it stutters in its last state
    with suppress(ReplayError):
        validate(original, number, lasso)
        return lasso
    return None


def _explain_undecided(found: SearchOutcome, number: int, error: int) -> Open:
    """Say why the check of a restated property may have left the temporal one undecided."""
    if error in found.ledger.runs:
        return Open(CUT_OFF)
    if number in found.ledger.runs:  # its last state fails, but the whole run is no counterexample
        return Open(_NOT_AT_END)
    return found.ledger.open.get(number, Open(found.statistics.stopped))
