"""The stored form of `Findings`, for the cache and for checkpoints. It holds states, not traces."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, TypeAlias

from dsmc.backends.python.machine import TracedStep
from dsmc.checker.findings import FaultlessRun, Findings, SearchOutcome
from dsmc.checker.ledger import Bounded, CaseFound, Entry, Ledger, Open, Proved, RunFound
from dsmc.engine.machine import State
from dsmc.engine.outcome import NOT_TOLD, Engine, Pump, ReductionList, Run, Statistics, WorkEdges
from dsmc.engine.stop import Cause, Stop
from dsmc.search.loop import restore_certificate
from dsmc.search.result import Exhausted
from dsmc.traces.record.data import Need
from dsmc.traces.scenarios.enact import Enacted

#: All steps from a state, in their order.
Steps: TypeAlias = Callable[[State], list[TracedStep]]
#: Gives a stored run the numbers that this process has for the states of observers.
Renumber: TypeAlias = Callable[[Run], Run]


def list_stored_runs(found: Findings) -> list[Run]:
    """Return every run whose states `as_data` stores. Of a scenario, that is only the first state."""
    faultless = [one.run for one in found.faultless.values()]
    scenarios = [Run((scenario.first,)) for scenario in found.enacted.values()]
    return [*found.outcome.list_runs(), *faultless, *scenarios]


def as_data(found: Findings, steps_from: Steps) -> dict[str, Any]:
    """Findings as dictionaries, lists, strings and numbers."""
    outcome, pump = found.outcome, found.outcome.pump
    return {
        "statistics": _statistics_data(outcome.statistics),
        "ledger": [[n, *_dump_entry(entry)] for n, entry in outcome.ledger.entries.items()],
        "pump": [pump.start, *_run_data(pump.run)] if pump is not None else None,
        "graph_note": outcome.graph_note,
        "enacted": [[n, *_enacted_data(e, steps_from)] for n, e in found.enacted.items()],
        "needs": [[n, *map(_need_data, needs)] for n, needs in found.needs.items()],
        "unminimised": sorted(found.unminimised),
        "faultless": [
            [n, _run_data(one.run), *map(_need_data, one.needs)]
            for n, one in found.faultless.items()
        ],
    }


def from_data(
    data: Any, steps_from: Steps, renumber: Renumber = lambda run: run
) -> Findings | None:
    """The findings again; None if the data are no such."""
    try:
        return _findings(data, steps_from, renumber)
    except (ValueError, TypeError, KeyError, IndexError):
        return None


def _findings(data: Any, steps_from: Steps, renumber: Renumber) -> Findings:
    pump = data["pump"]
    outcome = SearchOutcome(
        Ledger({n: _load_entry(entry) for n, *entry in data["ledger"]}),
        _statistics(**data["statistics"]),
        Pump(_run(*pump[1:]), pump[0]) if pump is not None else None,
        graph_note=data["graph_note"],
    ).map_runs(renumber)
    enacted = {n: _enacted(steps_from, renumber, *rest) for n, *rest in data["enacted"]}
    needs = {n: tuple(_need(*need) for need in needs) for n, *needs in data["needs"]}
    faultless = {
        n: FaultlessRun(renumber(_run(*run)), tuple(_need(*need) for need in said))
        for n, run, *said in data.get("faultless", ())
    }
    return Findings(outcome, enacted, needs, frozenset(data["unminimised"]), faultless)


def _dump_entry(entry: Entry) -> list[Any]:
    if isinstance(entry, Open):  # a search gives it no doubt
        return ["Open", entry.note, *entry.scopes]
    return [type(entry).__name__, *(_dump_field(getattr(entry, name)) for name in entry._fields)]


def _dump_field(value: object) -> object:
    if isinstance(value, Exhausted):
        return [sorted(value.evaluated), value.store.value, value.is_bounded]
    return _run_data(value) if isinstance(value, Run) else value


def _load_entry(data: list[Any]) -> Entry:
    match data:
        case ["Proved", reductions, note] | ["Proved", reductions, note, None, _]:
            return Proved(tuple(reductions), note)
        case ["Proved", reductions, note, [evaluated, store, is_bounded], shortcuts]:
            certificate = restore_certificate(evaluated, store, is_bounded=is_bounded)
            return Proved(tuple(reductions), note, certificate, tuple(shortcuts))
        case ["RunFound", run, shortest, note]:
            return RunFound(_run(*run), shortest, note)
        case ["CaseFound", note]:
            return CaseFound(note)
        case ["Bounded", scopes]:
            return Bounded(tuple(scopes))
        case ["Open", note, *scopes]:
            return Open(note, tuple(scopes))
    raise ValueError(data)


def _statistics_data(statistics: Statistics) -> dict[str, Any]:
    """Which engine it was is kept, but not what kept a faster one from running."""
    engine = statistics.engine
    plain = {field: getattr(statistics, field) for field in statistics._fields}
    return plain | {
        "stopped": statistics.cause and statistics.cause.name,
        "engine": [engine.name, engine.compiler, engine.threads, "", engine.is_mixed],
        "reductions": statistics.reductions.items,
        "brief": statistics.reductions.brief,
        "work_edges": statistics.work_edges.value,
    }


def _statistics(
    engine: Any,
    stopped: Any,
    reductions: Any,
    applied: Any,
    brief: Any = (),
    false_alarms: Any = (),
    work_edges: Any = WorkEdges.UNKNOWN,
    **plain: Any,
) -> Statistics:
    return Statistics(
        **plain,
        stopped=Stop(Cause[stopped]) if stopped else "",
        engine=Engine(*engine),
        reductions=ReductionList(reductions, brief),
        applied=tuple(applied),
        false_alarms=tuple(false_alarms),
        work_edges=WorkEdges(work_edges),
    )


def _run_data(run: Run) -> list[Any]:
    target = _state_data(run.target) if run.target is not None else None
    fairness = [step and [step[0], *map(_state_data, step[1:])] for step in run.owed]
    return [list(map(_state_data, run.states)), run.in_step, target, run.start, fairness]


def _run(states: Any, in_step: Any, target: Any, start: Any, fairness: Any) -> Run:
    owed = tuple(None if step is None else (step[0], *map(_state, step[1:])) for step in fairness)
    end = None if target is None else _state(target)
    run = Run(tuple(map(_state, states)), in_step, end, start, owed)
    return NOT_TOLD if run == NOT_TOLD else run


def _enacted_data(enacted: Enacted, steps_from: Steps) -> list[Any]:
    """Steps are kept as numbers among all steps from their states."""
    states = [enacted.first, *(step.target for step in enacted.steps)]
    numbers = [
        steps_from(state).index(step) for state, step in zip(states, enacted.steps, strict=False)
    ]
    return [_state_data(enacted.first), numbers, enacted.stuck, enacted.vacuous]


def _enacted(
    steps_from: Steps, renumber: Renumber, first: Any, numbers: Any, stuck: Any, vacuous: Any
) -> Enacted:
    (start,) = renumber(Run((_state(first),))).states
    state, steps = start, []
    for number in numbers:
        steps.append(steps_from(state)[number])
        state = steps[-1].target
    return Enacted(start, tuple(steps), stuck, complete=True, vacuous=vacuous)


def _need_data(need: Need) -> list[Any]:
    return [need.fault, list(need.steps), need.most, need.verdict, need.text, need.restriction]


def _need(fault: Any, steps: Any, *rest: Any) -> Need:
    return Need(fault, tuple(steps), *rest)


def _state_data(state: Any) -> Any:
    """Numbers are written to the base of 16, in which they may be as long as they like."""
    return [_state_data(part) for part in state] if isinstance(state, tuple) else f"{state:x}"


def _state(data: Any) -> State:
    return tuple(map(_state, data)) if isinstance(data, list) else int(data, 16)
