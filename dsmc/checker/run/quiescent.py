"""Decides temporal properties by a safety check of the system that `reduce.quiescence` makes."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.base.limits import overtime
from dsmc.checker.findings import Outcome
from dsmc.checker.ledger import Ledger, Open, record_quiescence, record_runs, record_stop
from dsmc.checker.plan.policy import Purpose
from dsmc.checker.plan.query import Query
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
    temporal = ((n, p) for n, p in enumerate(system.properties) if isinstance(p, y.Temporal))
    refused = (
        n for n, prop in temporal if n in query.question.temporal and not can_restate(system, prop)
    )
    return record_stop(refused, _NOT_AT_END)


def check_quiescence(
    original: PythonMachine,
    query: Query,
    attempt: Attempt,
    decide: Callable[[PythonMachine, Query], Outcome],
) -> Outcome:
    """Run an attempt whose `part` has `quiescent` properties in place of the temporal ones.

    The result is in the numbers of the original. It has a doubt about each property that stays open.
    """
    assert attempt.part is not None
    machine = original.for_system(attempt.part.system)
    properties = machine.system.properties
    numbers = [query.facts.names.index(prop.name) for prop in properties]
    restated = {n for n, prop in enumerate(properties) if isinstance(prop, y.Quiescent)}
    probes = query.question.probes | query.question.temporal_probes
    aside = frozenset(n for n, number in enumerate(numbers) if number in probes)
    wanted = restated.union(n for n, number in enumerate(numbers) if number in attempt.properties)
    # The attempt asks for C, which would keep the symbolic engine out of the race.
    engine = query.config.engine if query.facts.width else attempt.config.engine
    question = replace(
        query.question,
        wanted=frozenset(wanted - {machine.error}),
        error=machine.error,
        stop_at_any=frozenset({machine.error}),
        probes=aside,
        untraced=aside,
        temporal=frozenset(),
        temporal_probes=frozenset(),
        shortest=frozenset(),
    )
    safety = replace(
        query.derive(Purpose.QUIESCENCE, *query.supervisors, *attempt.supervisors),
        question=question,
        config=replace(attempt.config, engine=engine),
        reductions=replace(query.reductions, after=0),
        facts=replace(query.facts, is_variant=True),
    )
    found = decide(machine, safety)
    s, runs = found.statistics, found.ledger.runs
    ledger = record_quiescence(found.ledger, machine.error, numbers)
    ledger += record_runs({numbers[n]: NOT_TOLD for n in aside - restated if n in runs})
    with blame(_SWITCH), overtime():  # the runs would be lost
        for n in restated.intersection(runs) - aside:
            if lasso := _find_lasso(original, numbers[n], machine, runs[n]):
                ledger += record_runs({numbers[n]: lasso}, found.ledger.get_run_note(n))
    asked, has_error = query.question.required_temporal, machine.error in runs
    unknown, stopped = asked - ledger.decided, "" if has_error else s.stopped
    if attempt.config.engine == "symbolic":  # no other search follows, so these reasons are final
        ledger += Ledger({numbers[n]: _explain(found, n, machine.error) for n in restated})
    names = ", ".join(query.facts.names[n] for n in sorted(asked - unknown))
    statistics = replace(
        s,
        complete=s.complete and not has_error,
        stopped=stopped,
        reductions=describe([attempt.part]).chain(s.reductions),
        applied=(_SWITCH, *s.applied),
    )
    doubt = Doubt(DoubtKind.SPURIOUS_RUN, (_SWITCH,), properties=unknown)
    return Outcome(
        ledger,
        statistics,
        notes=found.notes,
        graph_note=names and f"{names}: decided on the states in which a run can end",
        doubts=(doubt,) if unknown and not stopped else (),
    )


def _find_lasso(
    original: PythonMachine, number: int, sliced: PythonMachine, run: Run
) -> Run | None:
    """Return a counterexample along a run of the restated system. A state graph has no edge for a leap."""
    path, has_leaps = follow_to_end(original, sliced, run)
    if not has_leaps:
        return find_lasso_among(original, original.system.properties[number].name, set(path)).run
    with suppress(ReplayError):
        validate(original, number, lasso := Run(tuple(path), start=len(path) - 1))
        return lasso
    return None


def _explain(found: Outcome, number: int, error: int) -> Open:
    """Say why the check of a restated property may have left the temporal one undecided."""
    if error in found.ledger.runs:
        return Open(CUT_OFF)
    if number in found.ledger.runs:  # its last state fails, but the whole run is no counterexample
        return Open(_NOT_AT_END)
    return found.ledger.open.get(number, Open(found.statistics.stopped))
