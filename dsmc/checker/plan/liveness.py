"""The plan for temporal properties: after safety, as quiescence or on a reduced graph if possible."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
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
    Prepared,
    Reason,
    Steps,
)
from dsmc.checker.plan.retry import Round, retry
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import Cause, cause_of, is_over

_OUT_OF_STATES = (Cause.STATE_BUDGET, Cause.STATE_LIMIT)


def check_separately(query: Query, scheduler: Scheduler) -> Plan:
    """Check safety with all reductions, then liveness. A small system needs only the first search,
    which also finds the lassos near the initial states of a large one.
    """
    found, after = skip_search(), query.reductions.after
    if after:
        found = yield from check_liveness(query, query.make_first_attempt(after), scheduler)
        if not is_over_budget(found):
            return found
    if found.statistics.engine.name == "c":
        query = replace(query, config=replace(query.config, engine="c"))
    wanted = query.question.wanted - found.ledger.decided
    temporal = query.question.temporal - (found.ledger.runs.keys() - query.question.shortest)
    needs_liveness = bool(temporal - query.question.temporal_probes)
    if wanted - query.question.probes - ({query.question.error} if needs_liveness else set()):
        reductions = replace(query.reductions, after=0)
        safety = yield from check_safety(
            replace(query.ask(wanted=wanted), reductions=reductions), scheduler
        )
        found = totals.join_attempts([replace(found, ledger=found.ledger.retract())], safety)
        found = found.add(record_stop(query.question.temporal, safety.statistics.stopped))
        if found.statistics.cause not in (None, Cause.STATE_LIMIT, Cause.UNBOUNDED_CHANNEL):
            return found
    else:
        found = found.with_stop("")
    temporal -= scheduler.ledger.decided
    if not temporal - query.question.temporal_probes:
        return found
    yield from announce_safety(query, found)
    wanted -= found.ledger.decided
    is_safety_decided = wanted <= query.question.probes | {query.question.error}
    may_reduce = is_safety_decided and query.question.error not in found.ledger.runs
    earlier = [found]
    if (
        may_reduce
        and query.config.engine != "python"
        and temporal.isdisjoint(query.question.shortest)
    ):
        reduced = yield from reduce_liveness(
            query.ask(
                wanted=(wanted | {query.question.error}) - found.ledger.proved, temporal=temporal
            ),
            scheduler,
        )
        is_decided = temporal - query.question.temporal_probes <= reduced.ledger.decided
        if is_decided or reduced.statistics.cause in CUT_SHORT:
            return totals.join_liveness(found, reduced)
        found = found.add(reduced.ledger.select(temporal))
        earlier.append(reduced)
    attempt = Attempt(Reason.LIVENESS, wanted, query.config, supervisors=query.supervisors)
    unreduced = yield from _check_unreduced(query, attempt, scheduler, earlier)
    return totals.join_liveness(found, unreduced)


def _check_unreduced(
    query: Query, attempt: Attempt, scheduler: Scheduler, earlier: Sequence[Outcome]
) -> Plan:
    """Check liveness without reductions, but only briefly if a channel is known to be unbounded.

    Only this search finds lassos in a part of the graph. It cannot end by itself then, and may need
    millions of states to notice the growth that a reduced search has already shown.
    """
    unbounded = (one for one in earlier if one.statistics.cause is Cause.UNBOUNDED_CHANNEL)
    growing = next((one for one in unbounded if one.pump), None)
    if growing is None or query.is_patient:
        return (yield from check_liveness(query, attempt, scheduler))
    budget = Budget(2 * max(ENOUGH, growing.statistics.states))
    found = yield from check_liveness(query, replace(attempt, budget=budget), scheduler)
    if found.statistics.cause not in _OUT_OF_STATES:
        return found
    stopped = growing.statistics.stopped
    cut = [n for n, entry in found.ledger.open.items() if cause_of(entry.note) in _OUT_OF_STATES]
    ledger = found.ledger.fill(record_stop(cut, stopped))
    notes = (*found.notes, BRIEF_SEARCH)
    return replace(found.with_stop(stopped), ledger=ledger, pump=growing.pump, notes=notes)


def announce_safety(query: Query, found: Outcome) -> Steps[None]:
    """Announce the proofs so far. The liveness search cannot overturn them once range errors are excluded."""
    if query.question.error in found.ledger.proved:
        yield Announcement(found)


def reduce_liveness(query: Query, scheduler: Scheduler) -> Plan:
    """Check temporal properties with reductions. Those that they cannot decide stay unknown."""
    engine = "symbolic" if query.config.engine == "symbolic" else "c"
    config = replace(query.config, engine=engine, depth_first=False, fingerprints=False)
    found, _ = yield from retry(
        replace(query, config=config),
        lambda rest: _search_for_lassos(rest, scheduler),
        skip_search(),
    )
    s = found.statistics
    used = s.reductions.attribute_to("liveness")
    found = replace(found, statistics=replace(s, reductions=used))
    return found.add(record_stop(query.question.temporal, s.stopped))


def _search_for_lassos(query: Query, scheduler: Scheduler) -> Steps[Round]:
    """If every run ends, a safety check is enough. Otherwise search a reduced graph for fair cycles."""
    wanted, refusals = query.question.wanted | query.question.temporal, Ledger()
    if query.question.fair and query.reductions.quiescence:
        restated: Prepared = yield Preparation(Reason.QUIESCENCE, wanted, query.reductions)
        if restated.stopped or restated.doubts:
            return Round(skip_search(restated.stopped, restated.doubts))
        refusals = restated.refusals
        if parts := restated.parts:
            found = yield Attempt(
                Reason.QUIESCENCE, query.question.wanted, query.config, part=parts[0]
            )
            return Round((yield from audit_round(query, found.add(refusals), parts)), parts)
    if query.config.engine == "symbolic":  # it has no state graph
        return Round(skip_search().add(refusals))
    prepared: Prepared = yield Preparation(Reason.LIVENESS, wanted, query.reductions)
    if not prepared.parts:
        return Round(skip_search(prepared.stopped, prepared.doubts))
    attempt = Attempt(Reason.LIVENESS, query.question.wanted, query.config, liveness=True)
    attempt = replace(attempt, supervisors=query.supervisors)
    found = yield from search_with_tasks(query, attempt, scheduler, prepared.parts)
    return Round((yield from audit_round(query, found, prepared.parts)), prepared.parts)


def check_liveness(query: Query, attempt: Attempt, scheduler: Scheduler) -> Plan:
    """Decide temporal properties too. If the search did not keep the state graph, Python builds it."""
    found = yield from search_with_tasks(query, replace(attempt, liveness=True), scheduler)
    s = found.statistics
    unchecked = query.question.required_temporal - found.ledger.entries.keys()
    if (
        query.question.temporal & (found.ledger.entries.keys() - scheduler.ledger.decided)
        or not unchecked
    ):
        return found
    if is_over(s.stopped, s.depth):
        return found.add(record_stop(query.question.temporal, s.stopped))
    yield from announce_safety(query, found)
    python = replace(query.config, engine="python", depth_first=False)
    graph: Outcome = yield Attempt(Reason.LIVENESS, query.question.temporal, python, after=s)
    ledger = (
        found.ledger + record_stop(query.question.temporal, graph.statistics.stopped) + graph.ledger
    )
    return replace(found, ledger=ledger, graph_note=graph.graph_note)
