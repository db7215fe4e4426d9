"""The retry loop: search, keep what no doubt touches, weaken the reductions, and search for the rest.

It serves safety, monitors and liveness alike, and knows a reduction only by its record (see
`reduce.interface`). It is pure, like the rest of the plan. It ends because every round but the last
decides a property, turns a switch off, or moves on to one of finitely many monitors.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan import totals
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Incident, Reason, Steps
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.stop import Cause
from dsmc.reduce.interface import Disable, Fallback, KeepLengths, Reduced, RefineMonitor

#: Another round would stop at once.
_FINAL = (Cause.TIME_LIMIT, Cause.INTERRUPTED)


class Round(Frozen):
    """The result of searching for a query once, and the reduced systems that were searched last."""

    found: Outcome
    parts: tuple[Reduced, ...] = ()


def retry(
    query: Query, search: Callable[[Query], Steps[Round]], found: Outcome
) -> Steps[tuple[Outcome, Query]]:
    """Add rounds to what was `found` until no doubt is left. Also return the query of the last round."""
    notes: list[str] = []
    growth: Doubt | None = None
    proof: Outcome | None = None
    while True:
        query = _narrow(query, found)
        last = yield from search(query)
        doubts = last.found.doubts
        found = totals.join_attempts([found], last.found.retract_doubted(), notes)
        if last.found.statistics.complete and last.found.retract_doubted().ledger.proved:
            proof = last.found
        for doubt in doubts:
            if doubt.kind.is_defect:
                yield Incident(doubt)
        # A search with stubborn sets can end although the system is infinite.
        is_guided = any(part.hints.stubborn for part in last.parts)
        if growth and last.found.statistics.complete and not doubts and not is_guided:
            yield Incident(growth)  # only now is it known that the reduction caused it
        weaker = replace(query, reason=None)
        for doubt in doubts:
            fallback = _choose_fallback(query, doubt, last.parts)
            weaker = _apply(weaker, doubt, fallback)
            notes += filter(None, [fallback.note])
            if doubt.kind is DoubtKind.GROWTH and isinstance(fallback.change, Disable):
                off = tuple(s for s in doubt.suspects if s in fallback.change.switches)
                growth = replace(doubt, suspects=off)
        doubted = _list_doubted(query, doubts)
        weaker = _narrow(
            weaker.ask(wanted=weaker.question.wanted | doubted & {query.question.error}), found
        )
        is_enough = query.question.is_ended_by(found.ledger.runs)
        if not doubted or is_enough or found.statistics.cause in _FINAL:
            return totals.prefer_proof(found, proof), weaker
        if not _list_open(weaker):
            return totals.prefer_proof(found.with_stop(""), proof), weaker
        if replace(weaker, config=query.config, reason=query.reason) == query:
            assert found.statistics.stopped, "only a limit keeps a round from making progress"
            return found, weaker
        query = weaker


def _list_doubted(query: Query, doubts: tuple[Doubt, ...]) -> frozenset[int]:
    everything = query.question.wanted | query.question.temporal
    each = (everything if doubt.properties is None else doubt.properties for doubt in doubts)
    return frozenset[int]().union(*each)


def _list_open(query: Query) -> frozenset[int]:
    return (query.question.required_safety) | (query.question.required_temporal)


def _narrow(query: Query, found: Outcome) -> Query:
    """Remove the decided properties. A search that needed the C engine will need it again."""
    engine = "c" if found.statistics.engine.name == "c" else query.config.engine
    return replace(
        query.ask(
            wanted=query.question.wanted - found.ledger.decided,
            temporal=query.question.temporal - found.ledger.decided,
        ),
        config=replace(query.config, engine=engine),
    )


def _choose_fallback(query: Query, doubt: Doubt, parts: tuple[Reduced, ...]) -> Fallback:
    suspects = (r for part in parts for r in part.applied if {*r.switches} & {*doubt.suspects})
    offered = (fallback for record in suspects for fallback in record.fallbacks)
    useful = (f for f in offered if f.on is doubt.kind and _weaken(query, doubt, f) != query)
    last_resort = Fallback(doubt.kind, 0, Disable(doubt.suspects))
    return min(useful, key=lambda fallback: fallback.rank, default=last_resort)


def _apply(query: Query, doubt: Doubt, fallback: Fallback) -> Query:
    reason = Reason.RANGE_ERROR if doubt.kind is DoubtKind.RANGE_ERROR else query.reason
    return replace(_weaken(query, doubt, fallback), reason=reason)


def _weaken(query: Query, doubt: Doubt, fallback: Fallback) -> Query:
    match fallback.change:
        case Disable(switches):
            return replace(query, reductions=query.reductions.without(switches))
        case KeepLengths():
            return replace(query, reductions=replace(query.reductions, keep_lengths=True))
        case RefineMonitor(alarms):
            rung = alarms.intersection(
                query.facts.names[number] for number in doubt.properties or ()
            )
            return replace(query, false_alarms=(*query.false_alarms, *sorted(rung)))
