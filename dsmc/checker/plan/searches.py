"""The entry point of the search plan, which chooses the plan for a query's engine and properties.

Small state spaces are searched unreduced, so their counts are those of the system. In larger ones,
`safety` comes before `liveness`. `schedule` says what runs in the pauses of these searches.
"""

from __future__ import annotations

import math
from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import skip_search
from dsmc.checker.plan.attempts import search_with_tasks
from dsmc.checker.plan.diagrams import DiagramTask
from dsmc.checker.plan.liveness import check_liveness, check_separately
from dsmc.checker.plan.query import DiagramUse, Query
from dsmc.checker.plan.requests import Plan
from dsmc.checker.plan.safety import check_safety
from dsmc.checker.plan.side_work import Scheduler, SideTask


def plan_searches(query: Query, tasks: Sequence[SideTask] = ()) -> Plan:
    """Decide a query. The `tasks` use the pauses of its searches, besides the plan's own."""
    if query.diagrams is DiagramUse.FORCED:
        return (yield from _force_diagrams(query, tasks))
    if query.config.engine == "symbolic":
        from dsmc.checker.plan.symbolic import check_symbolically

        return (yield from check_symbolically(query, tasks))
    explicit = _check_explicitly(query, Scheduler(query, tasks))
    has_wide_choices = bool(query.facts.width)
    if has_wide_choices and not query.stays_explicit:
        from dsmc.checker.plan.race import race

        return (yield from race(query, explicit))
    return (yield from explicit)


def _force_diagrams(query: Query, tasks: Sequence[SideTask]) -> Plan:
    """Prove all that decision diagrams can. The other engines then find the runs, and decide the rest."""
    diagrams = DiagramTask(query)
    yield from diagrams.take_turn(math.inf)
    question = query.question
    concluded = diagrams.conclude_alone(skip_search())
    if concluded and not (question.temporal or question.exhaustive):
        return concluded
    rest = replace(query.ask(wanted=question.wanted - diagrams.decided), diagrams=DiagramUse.NEVER)
    return diagrams.conclude((yield from plan_searches(rest, tasks)))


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
