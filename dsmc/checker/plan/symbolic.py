"""The plan for the symbolic engine, with hunts for the runs that it is slow to find or cannot find."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.ledger import Ledger, record_stop
from dsmc.checker.plan import totals
from dsmc.checker.plan.attempts import PYTHON_STATES, search_with_tasks
from dsmc.checker.plan.hunts import BoundaryHunter, StallHunter
from dsmc.checker.plan.liveness import announce_safety, reduce_liveness
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import ApproximateSearch, Attempt, Plan, Reason, Steps
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.plan.side_work import PausedSearch, Scheduler, SideTask, TurnFindings
from dsmc.engine.outcome import Precision
from dsmc.engine.stop import CUT_OFF, Cause, Stop, cause_of

#: These reductions need an explicit engine, or samples of its states.
_NOT_SYMBOLIC = ("partial_order", "saturation")
#: Each further order of a loop that waits has zones of its own, which costs more than symmetry saves.
_NOT_TIMED = (*_NOT_SYMBOLIC, "any_order")
#: The work of each hunt among boundary values, after the engine has given up.
_LAST_BOUNDARY_WORK = 1.0
#: The last hunt for stalls gets this work, or this multiple of the searches' work. A brief query gives less.
_LAST_STALL_WORK = 10.0
_STALLS_PER_SEARCH = 4
_BRIEF_STALL_WORK = 2.0


def check_symbolically(query: Query, tasks: Sequence[SideTask]) -> Plan:
    """Check safety with the static reductions, and liveness only where it reduces to safety.

    The symbolic engine keeps wide integers as unknowns, and has no graph in which to find cycles. Hunts make
    up for its gaps: they try boundary values, and look for runs that come to rest too early.
    """
    question = query.question
    temporal = question.required_temporal
    needed = question.required or frozenset({question.error})
    may_hunt = query.policy.hunts and query.reductions.any and not question.is_counted
    query = _adapt_to_engine(query)

    hunted_safety = needed - temporal if may_hunt else frozenset()
    boundary_hunter = BoundaryHunter(query, hunted_safety)
    stall_hunter = StallHunter(query)
    if may_hunt and not query.policy.is_brief:
        tasks = (*tasks, ZoneSearches(query))
    scheduler = Scheduler(query, (*tasks, stall_hunter, boundary_hunter))

    found = yield from _check_safety_first(query, scheduler)
    rest = query.ask(temporal=question.temporal - found.ledger.decided)
    found = yield from _add_liveness(rest, found, scheduler)
    if found.statistics.cause not in (None, Cause.UNSUPPORTED, Cause.STATE_LIMIT):
        return found

    # A hunt may still find a run for a property that the engine has given up on.
    attempt = Attempt(Reason.INITIAL, needed, query.config)
    if Cause.UNSUPPORTED in map(cause_of, found.list_stops()):
        yield from scheduler.give_last_turn(boundary_hunter, attempt, found, _LAST_BOUNDARY_WORK)
    work = max(_LAST_STALL_WORK, _STALLS_PER_SEARCH * scheduler.search_work)
    if query.policy.is_brief:
        work = _BRIEF_STALL_WORK
    yield from scheduler.give_last_turn(stall_hunter, attempt, found, work)
    return scheduler.conclude(needed, found)


def _adapt_to_engine(query: Query) -> Query:
    """Adapt a query to the symbolic engine: turn off the reductions and hunts that need concrete states.

    The other reductions begin sooner than usual, because a symbolic state costs much more.
    """
    facts = query.facts
    reductions = query.reductions.without(_NOT_TIMED if facts.has_delays else _NOT_SYMBOLIC)
    if facts.has_delays and facts.is_punctual:
        # Time waits for a thread, whose steps can be merged. That pays from the first state on.
        reductions = replace(reductions, after=0)
    else:
        reductions = replace(reductions, after=min(reductions.after, PYTHON_STATES))
    if query.question.shortest:
        reductions = replace(reductions, keep_lengths=True)
    return replace(query, reductions=reductions, policy=replace(query.policy, hunts=False))


def _check_safety_first(query: Query, scheduler: Scheduler) -> Plan:
    """Return the plan for the safety properties alone, which the temporal ones have to wait for."""
    wanted = query.question.wanted
    if query.question.required_temporal:
        wanted |= {query.question.error}  # a proof of liveness assumes that no step fails
    safety = query.ask(wanted=wanted, temporal=frozenset())
    if query.facts.has_delays:  # fewer delay steps need not be fewer ticks
        safety = replace(safety, policy=replace(safety.policy, shortens=False))

    if query.may_reduce:
        return check_safety(safety, scheduler)
    return search_with_tasks(safety, safety.make_first_attempt(), scheduler)


def _add_liveness(query: Query, found: SearchOutcome, scheduler: Scheduler) -> Plan:
    """Add the verdicts on temporal properties to those `found` for safety, without a search for cycles.

    A formula `always p` is checked as the invariant `p`. The others are checked on the last states of runs,
    if every run provably ends. A property that stays unknown gets the reason.
    """
    needs_liveness = bool(query.question.required_temporal)
    # The engine may have given up on a safety property, but still have excluded range errors, which is all
    # that liveness needs.
    has_given_up = found.statistics.cause is Cause.UNSUPPORTED
    may_go_on = has_given_up and query.question.error in found.ledger.proved
    if not needs_liveness or (found.statistics.stopped and not may_go_on):
        return found.add(record_stop(query.question.temporal, found.statistics.stopped))
    if query.question.error in found.ledger.runs:
        return found.add(record_stop(query.question.temporal, CUT_OFF))
    yield from announce_safety(query, found)

    invariants: SearchOutcome = yield Attempt(
        Reason.ALWAYS, query.question.required_temporal, query.config
    )
    if invariants.ledger.entries:
        found = totals.join_liveness(found, invariants)
    query = query.ask(temporal=query.question.temporal.difference(invariants.ledger.entries))
    if not query.question.required_temporal:
        return found.add(record_stop(query.question.temporal, found.statistics.stopped))

    at_rest = yield from reduce_liveness(query.ask(wanted=frozenset()), scheduler)
    has_searched = at_rest.statistics.depth > 0
    if has_searched:
        found = totals.join_liveness(found, at_rest)

    default_reasons = record_stop(query.question.temporal, _explain_no_liveness(query))
    reasons = default_reasons + Ledger(at_rest.ledger.open)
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


# ---------------------------------------------------------------- zones
# The task that approximates a symbolic search whose shapes have many regions (docs/design/zones.md).
#
# A *zone* bounds numbers and their differences, as in `0 <= x - y <= 5`. Widening each region to a zone
# adds states, so it can only prove properties. Keeping a few zones drops states, so it can only find runs.
#
# Both searches explore the same system as the paused one, and resume where their last turn has ended.

#: How many similar zones each of the hunts keeps. One with more would cost as much as the exact search.
_ZONE_LIMITS = (1, 4, 16)
#: The hunt's part of a turn. The coarse search gets the rest.
_HUNTING_PART = 0.25
#: A search with less work and fewer states may still end by itself.
_LEAST_WORK = 1.0
_LEAST_STATES = 3_000


def _is_fragmented(paused: PausedSearch) -> bool:
    """Return whether a search has many regions in a shape, and is not small."""
    is_large = paused.work >= _LEAST_WORK or paused.progress.states >= _LEAST_STATES
    return paused.progress.is_fragmented and is_large


class ZoneSearches:
    """Looks for runs among a few zones of each shape, and for proofs among widened ones."""

    kind = SideWorkKind.ZONES

    def __init__(self, query: Query) -> None:
        self._question = query.question
        #: For each paused search, the numbers of zones that the hunt has not exhausted yet.
        self._zone_limits: dict[int, list[int]] = {}
        #: The paused searches whose coarse search has ended.
        self._ended_searches: set[int] = set()

    def applies(self, paused: PausedSearch) -> bool:
        """Return whether the exact search will hardly end by itself."""
        return _is_fragmented(paused)

    def run(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Continue the hunt, and then the coarse search for what that leaves open."""
        gain = yield from self._hunt(paused, _HUNTING_PART * work)
        decided = paused.decided | gain.ledger.decided
        is_open = bool(paused.attempt.properties - decided - self._question.probes)
        is_needed = is_open and not (gain.restarts or self._question.is_ended_by(gain.ledger.runs))
        if not is_needed or paused.search in self._ended_searches:
            return gain

        # It visits more states than are reachable, so its proofs are valid, but its violations are ignored.
        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, decided, (1 - _HUNTING_PART) * work, Precision.COARSE
        )
        if found.statistics.cause is not Cause.ABANDONED:
            self._ended_searches.add(paused.search)
        proof = found if found.ledger.proved and not found.doubts else None
        return gain._replace(doubts=found.doubts, restarts=bool(found.doubts), proof=proof)

    def _hunt(self, paused: PausedSearch, work: float) -> Steps[TurnFindings]:
        """Continue the search that keeps only a few zones of each shape, and return the runs that it finds.

        It drops states, so it proves nothing. Once it has run out of states, the next turn keeps more zones.
        """
        limits = self._zone_limits.setdefault(paused.search, list(_ZONE_LIMITS))
        ignored = paused.decided | self._question.shortest
        sought = paused.attempt.properties - ignored - self._question.probes
        if not (sought and limits):
            return TurnFindings()

        found: SearchOutcome = yield ApproximateSearch(
            paused.attempt, ignored, work, Precision.FEW_ZONES, limits[0]
        )
        if found.statistics.cause not in (None, Cause.ABANDONED):
            limits.clear()  # a wider hunt would be stopped in the same way
        elif not found.statistics.stopped:
            del limits[0]
        runs = found.ledger.select(found.ledger.runs.keys() - ignored)
        return TurnFindings(runs, doubts=found.doubts, restarts=bool(found.doubts))
