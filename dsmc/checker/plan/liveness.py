"""The plan for temporal properties, which need the whole state graph and allow only a few reductions.

So safety is checked first, with all reductions. Liveness then takes the cheapest way that decides it:

1. If every run ends, check the states in which a run can end. That is a safety check ("quiescence").
2. Search a reduced graph for fair cycles.
3. Search the graph of the system itself.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.ledger import Ledger, record_stop
from dsmc.checker.plan import totals
from dsmc.checker.plan.attempts import CUT_SHORT, is_over_budget, search_with_tasks
from dsmc.checker.plan.auditing import audit_round
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import (
    BRIEF_SEARCH,
    Announcement,
    Attempt,
    Budget,
    Plan,
    Preparation,
    PreparedSystems,
    Reason,
    Steps,
)
from dsmc.checker.plan.retry import SearchRound, retry
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import Cause, cause_of, is_over

_OUT_OF_STATES = (Cause.STATE_BUDGET, Cause.STATE_LIMIT)


def check_separately(query: Query, scheduler: Scheduler) -> Plan:
    """Decide a query that has both safety and temporal properties.

    1. Search briefly without reductions, which decides everything about a small system.
    2. Decide the safety properties on their own, since they allow many more reductions.
    3. Decide the temporal properties that are still open.
    """
    question = query.question
    found = skip_search()
    if unreduced_states := query.reductions.after:
        # This decides a small system, and finds the lassos near the initial states of a large one.
        first = query.make_first_attempt(unreduced_states)
        found = yield from check_liveness(query, first, scheduler)
        if not is_over_budget(found):
            return found
    if found.statistics.engine.name == "c":  # the later searches are too large for Python as well
        query = replace(query, config=replace(query.config, engine="c"))

    # A lasso in a part of the graph need not be the shortest. If that is required, the property stays open.
    refuted = found.ledger.runs.keys() - question.shortest
    temporal = question.temporal - refuted
    wanted = question.wanted - found.ledger.decided
    open_safety = wanted - question.probes
    will_check_liveness = bool(temporal - question.temporal_probes)
    if will_check_liveness:
        open_safety -= {question.error}  # the liveness search finds range errors too

    if open_safety:
        reduce_now = replace(query.reductions, after=0)
        safety_query = replace(query.ask(wanted=wanted), reductions=reduce_now)
        safety = yield from check_safety(safety_query, scheduler)
        without_proofs = replace(found, ledger=found.ledger.retract())
        found = totals.join_attempts([without_proofs], safety)
        found = found.add(record_stop(question.temporal, safety.statistics.stopped))
        if found.statistics.cause not in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
            return found
    else:
        found = found.with_stop("")  # the brief search's budget has left no safety property open

    temporal -= scheduler.ledger.decided
    if temporal <= question.temporal_probes:
        return found
    yield from announce_safety(query, found)
    rest = query.ask(wanted=wanted - found.ledger.decided)
    return (yield from _check_after_safety(rest, temporal, found, scheduler))


def _check_after_safety(
    query: Query, temporal: frozenset[int], found: SearchOutcome, scheduler: Scheduler
) -> Plan:
    """Decide the open `temporal` properties: with reductions if possible, and otherwise without.

    `found` is the outcome for safety. A reduced liveness search finds no safety violations or shortest
    lassos, and gives up at a range error. So it is tried only if none of these is at stake.
    """
    question = query.question
    earlier = [found]
    is_safety_decided = question.required_safety <= {question.error}
    may_reduce = (
        is_safety_decided
        and question.error not in found.ledger.runs
        and query.config.engine != "python"
        and temporal.isdisjoint(question.shortest)
    )
    if may_reduce:
        wanted = (question.wanted | {question.error}) - found.ledger.proved
        rest = query.ask(wanted=wanted, temporal=temporal)
        reduced = yield from reduce_liveness(rest, scheduler)
        is_decided = rest.question.required_temporal <= reduced.ledger.decided
        if is_decided or reduced.statistics.cause in CUT_SHORT:
            return totals.join_liveness(found, reduced)
        found = found.add(reduced.ledger.select(temporal))
        earlier.append(reduced)

    attempt = Attempt(Reason.LIVENESS, question.wanted, query.config, supervisors=query.supervisors)
    unreduced = yield from _check_unreduced(query, attempt, scheduler, earlier)
    return totals.join_liveness(found, unreduced)


def _check_unreduced(
    query: Query, attempt: Attempt, scheduler: Scheduler, earlier: Sequence[SearchOutcome]
) -> Plan:
    """Check liveness without reductions, but only briefly if a channel is known to be unbounded.

    Only this search finds lassos in a part of the graph. It cannot end by itself then, and may need
    millions of states to notice the growth that a reduced search has already shown.
    """
    growing = next(filter(_shows_growth, earlier), None)
    if growing is None or query.is_patient:
        return (yield from check_liveness(query, attempt, scheduler))

    budget = Budget(2 * max(ENOUGH, growing.statistics.states))
    found = yield from check_liveness(query, replace(attempt, budget=budget), scheduler)
    if found.statistics.cause not in _OUT_OF_STATES:
        return found

    # Report the channel as the cause, since a larger budget would not help.
    stopped = growing.statistics.stopped
    out_of_states = [
        number
        for number, entry in found.ledger.open.items()
        if cause_of(entry.note) in _OUT_OF_STATES
    ]
    ledger = found.ledger.fill(record_stop(out_of_states, stopped))
    notes = (*found.notes, BRIEF_SEARCH)
    found = found.with_stop(stopped)
    return replace(found, ledger=ledger, pump=growing.pump, notes=notes, is_brief=True)


def _shows_growth(found: SearchOutcome) -> bool:
    """Return whether a search ended with a run (the `pump`) along which a channel grows without bound."""
    return found.statistics.cause is Cause.UNBOUNDED_CHANNEL and found.pump is not None


def announce_safety(query: Query, found: SearchOutcome) -> Steps[None]:
    """Announce the proofs so far. The liveness search cannot overturn them once range errors are excluded."""
    if query.question.error in found.ledger.proved:
        yield Announcement(found)


def reduce_liveness(query: Query, scheduler: Scheduler) -> Plan:
    """Check temporal properties with reductions, and weaken those whenever a lasso proves spurious.

    A property that they cannot decide stays unknown. The search is breadth-first and stores whole states,
    because only then can the C engine build the graph in which it looks for cycles.
    """
    engine = "symbolic" if query.config.engine == "symbolic" else "c"
    config = replace(query.config, engine=engine, depth_first=False, fingerprints=False)
    found, _ = yield from retry(
        replace(query, config=config),
        lambda rest: _search_for_lassos(rest, scheduler),
        skip_search(),
    )
    statistics = found.statistics
    used = statistics.reductions.attribute_to("liveness")
    found = replace(found, statistics=replace(statistics, reductions=used))
    return found.add(record_stop(query.question.temporal, statistics.stopped))


def _search_for_lassos(query: Query, scheduler: Scheduler) -> Steps[SearchRound]:
    """Try once to decide the temporal properties with the query's reductions, and audit any proof.

    If every run provably ends, it is enough to check the last states, which is a safety check. Otherwise the
    reduced state graph is searched for a lasso: a path to a fair cycle that violates a property.
    """
    question = query.question
    properties = question.wanted | question.temporal
    refusals = Ledger()

    if question.fair and query.reductions.quiescence:
        restated: PreparedSystems = yield Preparation(
            Reason.QUIESCENCE, properties, query.reductions
        )
        if restated.stopped or restated.doubts:
            return SearchRound(skip_search(restated.stopped, restated.doubts))
        refusals = restated.refusals
        if restated.parts:  # every run ends
            part = restated.parts[0]
            found = yield Attempt(Reason.QUIESCENCE, question.wanted, query.config, part=part)
            found = yield from audit_round(query, found.add(refusals), restated.parts)
            return SearchRound(found, restated.parts)

    if query.config.engine == "symbolic":  # it has no state graph
        return SearchRound(skip_search().add(refusals))

    prepared: PreparedSystems = yield Preparation(Reason.LIVENESS, properties, query.reductions)
    if not prepared.parts:
        return SearchRound(skip_search(prepared.stopped, prepared.doubts))

    attempt = Attempt(
        Reason.LIVENESS, question.wanted, query.config, liveness=True, supervisors=query.supervisors
    )
    found = yield from search_with_tasks(query, attempt, scheduler, prepared.parts)
    found = yield from audit_round(query, found, prepared.parts)
    return SearchRound(found, prepared.parts)


def check_liveness(query: Query, attempt: Attempt, scheduler: Scheduler) -> Plan:
    """Search the unreduced system, and decide the temporal properties on its state graph.

    Usually the engine does both at once. If it could not keep the graph, for example because it stored only
    fingerprints, a second attempt builds the graph in Python.
    """
    temporal = query.question.temporal
    found = yield from search_with_tasks(query, replace(attempt, liveness=True), scheduler)

    # A temporal property has an entry only if the search kept the graph, or side work decided it.
    checked = found.ledger.entries.keys()
    checked_by_search = temporal & (checked - scheduler.ledger.decided)
    if checked_by_search or query.question.required_temporal <= checked:
        return found

    statistics = found.statistics
    if is_over(statistics.stopped, statistics.depth):  # for example by Ctrl-C or lack of memory
        return found.add(record_stop(temporal, statistics.stopped))

    # The search did not keep the graph, so Python builds it.
    yield from announce_safety(query, found)
    python = replace(query.config, engine="python", depth_first=False)
    graph: SearchOutcome = yield Attempt(Reason.LIVENESS, temporal, python, after=statistics)
    ledger = found.ledger + record_stop(temporal, graph.statistics.stopped) + graph.ledger
    return replace(found, ledger=ledger, graph_note=graph.graph_note)
