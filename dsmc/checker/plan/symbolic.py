"""The plan for the symbolic engine, with hunts for the runs that it is slow to find or cannot find."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.ledger import Ledger, record_stop
from dsmc.checker.plan import totals
from dsmc.checker.plan.attempts import PYTHON_STATES, search_with_tasks
from dsmc.checker.plan.hunts import WideHunter
from dsmc.checker.plan.liveness import announce_safety, reduce_liveness
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Plan, Reason
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.schedule import Kind
from dsmc.checker.plan.side_work import Scheduler, Task
from dsmc.checker.plan.zones import CoarseProver, ZoneHunter
from dsmc.engine.stop import CUT_OFF, Cause, Stop, cause_of

#: These reductions need an explicit engine, or samples of its states.
_NOT_SYMBOLIC = ("partial_order", "saturation")
#: Each further order of a loop that waits has zones of its own, which costs more than symmetry saves.
_NOT_TIMED = (*_NOT_SYMBOLIC, "any_order")
#: After the search, stalls are sought with up to this much work, or this multiple of the search's.
#: A query with a deadline gets less.
STALL_WORK, _STALL_FACTOR, _BRIEF_STALL_WORK = 10.0, 4, 2.0


def check_symbolically(query: Query, tasks: Sequence[Task]) -> Plan:
    """Check safety with the static reductions, and liveness only where it reduces to quiescence."""
    if query.only_hunt:
        return skip_search(Stop(Cause.ABANDONED))
    reductions = replace(
        query.reductions.without(_NOT_TIMED if query.facts.has_delays else _NOT_SYMBOLIC),
        after=0
        if query.facts.has_delays and query.facts.is_punctual
        else min(query.reductions.after, PYTHON_STATES),
        keep_lengths=query.reductions.keep_lengths or bool(query.question.shortest),
    )
    temporal = query.question.required_temporal
    needed = (query.question.required_safety) | temporal or frozenset({query.question.error})
    may_cut = query.policy.hunts and query.reductions.any and not query.question.is_counted
    boundaries = WideHunter(Kind.BOUNDARIES, query, needed - temporal if may_cut else frozenset())
    stalls = WideHunter(Kind.STALLS, query, temporal)
    query = replace(query, reductions=reductions, policy=replace(query.policy, hunts=False))
    zones = (ZoneHunter(query), CoarseProver()) if may_cut and not query.policy.is_brief else ()
    scheduler = Scheduler(query, (*tasks, *zones, boundaries, stalls))
    wanted = query.question.wanted | ({query.question.error} if temporal else set())
    shorten = (
        query.policy.shortens and not query.facts.has_delays
    )  # fewer delay steps need not be fewer ticks
    safety = replace(
        query.ask(wanted=wanted, temporal=frozenset()),
        policy=replace(query.policy, shortens=shorten),
    )
    if query.may_reduce:
        found = yield from check_safety(safety, scheduler)
    else:
        found = yield from search_with_tasks(safety, safety.make_first_attempt(), scheduler)
    rest = query.ask(temporal=query.question.temporal - found.ledger.decided)
    found = yield from _add_liveness(rest, found, scheduler)
    if found.statistics.cause not in (None, Cause.UNSUPPORTED, Cause.STATE_LIMIT):
        return found
    attempt = Attempt(Reason.INITIAL, needed, query.config)
    if Cause.UNSUPPORTED in map(cause_of, found.list_stops()):
        yield from scheduler.run_after(boundaries, attempt, found, turns=len(boundaries.options))
    most = max(STALL_WORK, _STALL_FACTOR * scheduler.searched)
    yield from scheduler.run_after(
        stalls, attempt, found, most=_BRIEF_STALL_WORK if query.policy.is_brief else most
    )
    return scheduler.conclude(needed, found)


def _add_liveness(query: Query, found: Outcome, scheduler: Scheduler) -> Plan:
    """Decide the formulas that are invariants, and the others if every run ends. Record why any is open."""
    needs_liveness = bool(query.question.required_temporal)
    # Widening may exclude range errors, and give up on another property.
    may_go_on = (
        found.statistics.cause is Cause.UNSUPPORTED and query.question.error in found.ledger.proved
    )
    if not needs_liveness or (found.statistics.stopped and not may_go_on):
        return found.add(record_stop(query.question.temporal, found.statistics.stopped))
    if query.question.error in found.ledger.runs:
        return found.add(record_stop(query.question.temporal, CUT_OFF))
    yield from announce_safety(query, found)

    invariants: Outcome = yield Attempt(
        Reason.ALWAYS, query.question.required_temporal, query.config
    )
    if invariants.ledger.entries:
        found = totals.join_liveness(found, invariants)
    query = query.ask(temporal=query.question.temporal.difference(invariants.ledger.entries))
    if not query.question.required_temporal:
        return found.add(record_stop(query.question.temporal, found.statistics.stopped))

    last = yield from reduce_liveness(query.ask(wanted=frozenset()), scheduler)
    if last.statistics.depth:
        found = totals.join_liveness(found, last)
    reasons = record_stop(query.question.temporal, _explain_no_liveness(query)) + Ledger(
        last.ledger.open
    )
    return found.add(reasons.select(query.question.temporal))


def _explain_no_liveness(query: Query) -> Stop:
    """Say why the symbolic engine leaves a temporal property open, if no attempt has given a reason."""
    if not query.question.fair:
        detail = "liveness without fairness"
    elif not query.reductions.quiescence:
        detail = "liveness without the reduction `quiescence`"
    else:
        detail = "liveness, unless every run is proved to end"
    return Stop(Cause.UNSUPPORTED, detail=detail)
