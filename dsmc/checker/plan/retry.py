"""The retry loop: search, keep what no doubt touches, weaken the reductions, and search for the rest.

Example: a reduced system proves `a`, but its counterexample to `b` is no run of the original. The outcome
then has a *doubt* about `b`, which names the suspect reductions. The proof of `a` stays, and the next
round searches for `b` with a *fallback* that one of the suspects offers, such as being turned off.

The loop serves safety, monitors and liveness alike, and knows a reduction only by its record (see
`reduce.interface`). It ends because every round but the last decides a property, turns a switch off, or
moves on to one of finitely many monitors.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.caveats import MethodNote
from dsmc.base.frozen import Frozen, replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan import totals
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Incident, Reason, Steps
from dsmc.engine.doubts import Doubt, DoubtKind
from dsmc.engine.stop import Cause
from dsmc.reduce.interface import (
    Disable,
    Fallback,
    KeepFairness,
    KeepLengths,
    Reduced,
    UseFinerMonitor,
)

#: Another round would stop at once.
_FINAL = (Cause.TIME_LIMIT, Cause.INTERRUPTED)


class SearchRound(Frozen):
    """The result of searching for a query once, and the reduced systems that were searched last."""

    found: SearchOutcome
    parts: tuple[Reduced, ...] = ()


def retry(
    query: Query, search: Callable[[Query], Steps[SearchRound]], found: SearchOutcome
) -> Steps[tuple[SearchOutcome, Query]]:
    """Repeat a `search` with ever weaker reductions, until its outcome has no doubts.

    A doubt says that a reduction may have falsified the result, as when a counterexample does not replay.
    Each round keeps the verdicts that no doubt touches, and leaves the rest to the next.
    Return all verdicts, with those `found` before, and the query with the reductions that are left.
    """
    notes: list[str] = []
    # The reductions that were turned off because they may have made the state space infinite.
    growth_doubt: Doubt | None = None
    # The last complete search that proved a property. The report shows its counts.
    proving_search: SearchOutcome | None = None
    while True:
        query = _drop_decided(query, found)
        last = yield from search(query)
        doubts = last.found.doubts
        trusted = last.found.retract_doubted()
        found = totals.join_attempts([found], trusted, notes)
        if last.found.statistics.complete and trusted.ledger.proved:
            proving_search = last.found
        yield from _report_incidents(last, growth_doubt)

        weaker = replace(query, reason=None)
        for doubt in doubts:
            fallback = _choose_fallback(query, doubt, last.parts)
            weaker = _weaken(weaker, doubt, fallback)
            if fallback.note:
                notes.append(MethodNote(fallback.note))
            if doubt.kind is DoubtKind.RANGE_ERROR:  # the log names the purpose of the next round
                weaker = replace(weaker, reason=Reason.RANGE_ERROR)
            if doubt.kind is DoubtKind.GROWTH and isinstance(fallback.change, Disable):
                disabled = tuple(
                    name for name in doubt.suspects if name in fallback.change.switches
                )
                growth_doubt = replace(doubt, suspects=disabled)

        question = query.question
        doubted = _list_doubted(query, doubts)
        if question.error in doubted:  # it must be resolved even if it was not asked for
            weaker = weaker.ask(wanted=question.wanted | {question.error})
        weaker = _drop_decided(weaker, found)

        must_end = question.is_ended_by(found.ledger.runs) or found.statistics.cause in _FINAL
        if must_end or not doubted:
            return totals.prefer_proof(found, proving_search), weaker
        if not weaker.question.required:
            # All is decided, so it does not matter why the search ended.
            return totals.prefer_proof(found.with_stop(""), proving_search), weaker
        would_repeat = replace(weaker, config=query.config, reason=query.reason) == query
        if would_repeat:
            assert found.statistics.stopped, "only a limit keeps a round from making progress"
            return found, weaker
        query = weaker


def _report_incidents(last: SearchRound, growth: Doubt | None) -> Steps[None]:
    """Request a warning for each bug in a reduction that the last round has revealed.

    `growth` names the reductions that were turned off because a search with them grew without bound. If the
    search without them has now ended, they were the cause, and get a warning too.
    """
    for doubt in last.found.doubts:
        if doubt.kind.is_defect:
            yield Incident(doubt)

    # A search with stubborn sets can end although the system is infinite.
    has_stubborn_sets = any(part.hints.stubborn for part in last.parts)
    is_finite = last.found.statistics.complete and not (last.found.doubts or has_stubborn_sets)
    if growth and is_finite:
        yield Incident(growth)


def _list_doubted(query: Query, doubts: tuple[Doubt, ...]) -> frozenset[int]:
    """Return the properties that some doubt touches. A doubt that names none (None) touches all."""
    everything = query.question.wanted | query.question.temporal
    doubted = frozenset[int]()
    for doubt in doubts:
        doubted |= everything if doubt.properties is None else doubt.properties
    return doubted


def _drop_decided(query: Query, found: SearchOutcome) -> Query:
    """Return the query for the properties that are still open."""
    if found.statistics.engine.name == "c":  # the next search will be too large for Python as well
        query = replace(query, config=replace(query.config, engine="c"))
    question = query.question
    decided = found.ledger.decided
    return query.ask(wanted=question.wanted - decided, temporal=question.temporal - decided)


def _choose_fallback(query: Query, doubt: Doubt, parts: tuple[Reduced, ...]) -> Fallback:
    """Choose how to weaken the reductions after a doubt.

    Each suspect reduction offers fallbacks, such as "keep the order of loops". The one with the lowest rank
    is taken, unless it would leave the query as it is. If none is left, all suspects are turned off.
    """
    records = [record for part in parts for record in part.applied]
    useful = []
    for record in records:
        if set(record.switches).isdisjoint(doubt.suspects):
            continue
        for fallback in record.fallbacks:
            if fallback.on is doubt.kind and _weaken(query, doubt, fallback) != query:
                useful.append(fallback)
    last_resort = Fallback(doubt.kind, 0, Disable(doubt.suspects))
    return min(useful, key=lambda fallback: fallback.rank, default=last_resort)


def _weaken(query: Query, doubt: Doubt, fallback: Fallback) -> Query:
    """Apply a fallback to a query, so that its next search is more exact.

    `UseFinerMonitor` counts a false alarm for each doubted guarantee, which then gets a finer monitor.
    """
    match fallback.change:
        case Disable(switches):
            return replace(query, reductions=query.reductions.without(switches))
        case KeepLengths():
            return replace(query, reductions=replace(query.reductions, keep_lengths=True))
        case KeepFairness():
            return replace(query, reductions=replace(query.reductions, keep_fairness=True))
        case UseFinerMonitor(alarms):
            doubted = {query.facts.names[number] for number in doubt.properties or ()}
            return replace(query, false_alarms=(*query.false_alarms, *sorted(alarms & doubted)))
