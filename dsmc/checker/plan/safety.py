"""The plan for safety properties: a brief unreduced search, reduced ones, and then shorter traces."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome, skip_search
from dsmc.checker.plan import schedule, totals
from dsmc.checker.plan.attempts import is_over_budget, search_with_tasks
from dsmc.checker.plan.auditing import audit_round
from dsmc.checker.plan.escalation import Escalation, list_settled
from dsmc.checker.plan.hunts import LAST_HUNTS, BugHunter, FirstHunter
from dsmc.checker.plan.invariants import InvariantFinder
from dsmc.checker.plan.policy import Purpose
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Incident, Plan, Preparation, Prepared, Reason, Steps
from dsmc.checker.plan.retry import Round, retry
from dsmc.checker.plan.side_work import Scheduler
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import FIRST_FOUND, Cause

#: Separate slices need two properties besides `no_range_error`.
_MOST_WITHOUT_GROUPS = 2


def check_safety(query: Query, scheduler: Scheduler) -> Plan:
    """Search the system itself, and then each of its slices with reductions."""
    found, after = skip_search(), query.reductions.after
    if after:
        found = yield from search_with_tasks(query, query.make_first_attempt(after), scheduler)
        # A reduction may remove what the symbolic engine cannot handle.
        if not (is_over_budget(found) or found.statistics.cause is Cause.UNSUPPORTED):
            return found
    groups: Sequence[frozenset[int]] = ()
    if query.reductions.slices_safety and len(query.facts.names) > _MOST_WITHOUT_GROUPS:
        divided: Prepared = yield Preparation(
            Reason.SLICES, query.question.wanted, query.reductions
        )
        for doubt in divided.doubts:
            yield Incident(doubt)
        groups = divided.groups
    reduced = _ReducedSearches(query, found, scheduler)
    return (yield from _check_groups(query, groups, reduced) if groups else reduced.decide(query))


def _check_groups(
    query: Query, groups: Sequence[frozenset[int]], reduced: _ReducedSearches
) -> Plan:
    """Search the slice of each group with an open property. Any slice decides those that all share."""
    shared = frozenset.intersection(*groups)
    needed = query.question.required_safety - reduced.first.ledger.decided - shared
    slices: list[Outcome] = []
    for group in [group for group in groups if group & needed] or groups[:1]:
        if (proved := reduced.finder.found.ledger.proved) and group & needed <= proved:
            continue
        part = replace(query.ask(wanted=query.question.wanted & group), group=group)
        slices.append((yield from reduced.decide(part)))
        if query.question.is_ended_by(slices[-1].ledger.runs) and needed - group - proved:
            return totals.join_slices(slices, stopped=FIRST_FOUND)
        if slices[-1].statistics.cause in (Cause.TIME_LIMIT, Cause.INTERRUPTED):
            break
        needed -= group
    return totals.join_slices(slices)


class _ReducedSearches:
    """Decides groups of properties with reductions. They share the hunts, and one try at a proof."""

    def __init__(self, query: Query, first: Outcome, scheduler: Scheduler) -> None:
        self.first, self._scheduler = first, scheduler
        self.finder, self._hunter = InvariantFinder(query, first.ledger), BugHunter(query)
        self._tasks = (FirstHunter(query, self.finder), self.finder, self._hunter)
        #: The work of preparing the static reductions, which a search for shorter runs would repeat.
        self._preparation = 0.0

    def decide(self, query: Query) -> Plan:
        """Search for what the first search has left open, and then shorten the traces."""
        safety = query.ask(temporal=frozenset())
        found, last = yield from retry(safety, self._search, self.first)
        found = self.finder.conclude(found)
        can_go_on = found.statistics.cause in (None, Cause.STATE_LIMIT, Cause.FIRST_FOUND)
        if (
            query.config.depth_first
            or query.policy.is_brief
            or not (can_go_on and query.policy.shortens)
        ):
            return found
        long = found.ledger.not_shortest - self._scheduler.ledger.decided  # those had their time
        reductions = replace(last.reductions, keep_lengths=True)
        if "partial_order" in found.statistics.applied:  # its analysis is not repeated
            reductions = replace(reductions, patience=0)
        exact = replace(last, config=query.config, reductions=reductions, reason=None)
        found = yield from _shorten(
            exact.derive(Purpose.SHORTENING).ask(wanted=long & query.question.shortest), found
        )
        long -= query.question.shortest | self._scheduler.slow
        if long <= query.facts.witnesses and self._preparation > schedule.WITNESS_WORK:
            return found
        reductions = replace(reductions, partial_order=reductions.solves)
        deadline = Deadline(schedule.SHORTEN_WORK, query.facts.witnesses)
        quick = replace(
            exact.derive(Purpose.SHORTENING, deadline).ask(wanted=long), reductions=reductions
        )
        return (yield from _shorten(quick, found))

    def _search(self, query: Query) -> Steps[Round]:
        """Escalate through the reductions, and audit what they prove."""
        scheduler = self._scheduler
        self._hunter.begin_round()
        escalation = Escalation(query, scheduler, self._tasks)
        last = yield from escalation.plan()
        found, self._preparation = last.found, max(self._preparation, escalation.preparation)
        if found.statistics.cause is Cause.UNBOUNDED_CHANNEL and not found.doubts:
            needed = query.question.wanted - list_settled(query, last.parts)
            attempt = Attempt(Reason.UNBOUNDED_CHANNEL, needed, query.config, part=last.parts[0])
            usual = 1 if found.statistics.states >= ENOUGH else 0
            turns = LAST_HUNTS if needed & query.question.stop_at_any else usual
            yield from scheduler.run_after(self._hunter, attempt, found, turns)
            found = scheduler.conclude(needed, found)
        return replace(last, found=(yield from audit_round(query, found, last.parts)))


def _shorten(query: Query, found: Outcome) -> Plan:
    """Search for the shortest runs. That search is not audited, so only its runs are used."""
    if not query.question.wanted:
        return found
    exact, _ = yield from retry(
        query, lambda rest: Escalation(rest, Scheduler(rest)).plan(), skip_search()
    )
    shortened = found.ledger.not_shortest - exact.ledger.not_shortest
    return found.add(exact.ledger.retract().select(shortened))
