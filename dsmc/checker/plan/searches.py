"""The entry point of the search plan, which chooses the plan for a query's engine and properties.

Small state spaces are searched unreduced, so their counts are those of the system. In larger ones,
`safety` comes before `liveness`. `schedule` says what runs in the pauses of these searches.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome, skip_search
from dsmc.checker.plan import schedule
from dsmc.checker.plan.attempts import search_with_tasks
from dsmc.checker.plan.escalation import list_settled
from dsmc.checker.plan.liveness import check_liveness, check_separately
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Hunt, Plan, Preparation, PreparedSystems, Reason
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.side_work import Scheduler, SideTask
from dsmc.engine.stop import Cause, Stop


def plan_searches(query: Query, tasks: Sequence[SideTask] = ()) -> Plan:
    """Decide a query. The `tasks` use the pauses of its searches, besides the plan's own."""
    if query.config.engine == "symbolic":
        from dsmc.checker.plan.symbolic import check_symbolically

        return (yield from check_symbolically(query, tasks))
    if query.only_hunt:
        return (yield from _hunt_once(query, query.only_hunt))
    explicit = _check_explicitly(query, Scheduler(query, tasks))
    has_wide_choices = bool(query.facts.width)
    if has_wide_choices and not query.stays_explicit:
        from dsmc.checker.plan.race import race

        return (yield from race(query, explicit))
    return (yield from explicit)


def _check_explicitly(query: Query, scheduler: Scheduler) -> Plan:
    """Choose the plan for the engines that enumerate states: with reductions if the query allows them."""
    if query.may_reduce:
        if query.question.temporal:
            return check_separately(query, scheduler)
        return check_safety(query, scheduler)

    attempt = query.make_first_attempt()
    if query.question.temporal:
        return check_liveness(query, attempt, scheduler)
    return search_with_tasks(query, attempt, scheduler)


def _hunt_once(query: Query, hunt: Hunt) -> Plan:
    """Apply the static reductions, and run one incomplete search for counterexamples.

    Doubts about the reductions are dropped. They matter only to proofs, and a hunt proves nothing.
    """
    request = Preparation(
        Reason.STATIC_REDUCTIONS,
        query.question.wanted,
        query.reductions,
        work=schedule.ANALYSIS_WORK,
    )
    prepared: PreparedSystems = yield request
    if not prepared.parts:
        return skip_search(prepared.stopped or Stop(Cause.ABANDONED))
    targets = query.question.required_safety - list_settled(query, prepared.parts)
    found: SearchOutcome = yield replace(hunt, properties=targets, part=prepared.parts[0])
    return replace(found, doubts=())
