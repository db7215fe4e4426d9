"""One search of the plan, and the engines that it needs in turn."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan import totals
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Attempt, Budget, Plan, Reason
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine.pumps import ENOUGH
from dsmc.engine.stop import Cause
from dsmc.reduce.interface import Reduced

#: The Python engine visits this many states in the time it takes to generate and compile C.
PYTHON_STATES = 3_000
#: After these stops, a further search would end at once.
CUT_SHORT = (Cause.ABANDONED, Cause.TIME_LIMIT, Cause.INTERRUPTED)


def search_with_tasks(
    query: Query, attempt: Attempt, scheduler: Scheduler, parts: Sequence[Reduced] = ()
) -> Plan:
    """Search with pauses for side work, and add what that finds."""
    found = yield from search(scheduler.attach(attempt), parts)
    return scheduler.conclude(
        attempt.properties.union(query.question.temporal if attempt.liveness else ()), found
    )


def search(attempt: Attempt, parts: Sequence[Reduced] = ()) -> Plan:
    """Search the reduced system, or the system itself if no reduction applies."""
    if not (parts and parts[0].applied):
        return (yield from _choose_engine(attempt))
    (part,) = parts
    return totals.add_reductions((yield from _choose_engine(replace(attempt, part=part))), part)


def _choose_engine(attempt: Attempt) -> Plan:
    """Use Python for the first few thousand states, then C.

    Checkpoints need C. So does symmetry: Python canonicalises 100 states while C is compiled.
    """
    config, budget = attempt.config, attempt.budget
    if config.engine == "symbolic":
        symbolic: Outcome = yield attempt
        return symbolic
    symmetric = attempt.part is not None and attempt.part.hints.symmetric
    if not (config.engine == "c" or config.checkpoint or (symmetric and config.engine == "auto")):
        python = replace(attempt, config=replace(config, engine="python"))
        is_last = config.engine == "python" or budget == _cap(budget, PYTHON_STATES)
        found: Outcome = (
            yield python if is_last else replace(python, budget=_cap(budget, PYTHON_STATES))
        )
        if is_last or not is_over_budget(found):
            return found
        if attempt.reason is Reason.INITIAL:
            attempt = replace(attempt, reason=Reason.COMPILED)
    config = replace(config, engine="c")
    compiled: Outcome = yield replace(attempt, config=config)
    is_dive = config.depth_first and compiled.statistics.engine.name == "c"
    if not is_dive or compiled.doubts or compiled.statistics.cause is not Cause.UNBOUNDED_CHANNEL:
        return compiled
    # Depth-first search would never backtrack from an unbounded channel.
    config, budget = replace(config, depth_first=False), _cap(budget, ENOUGH)
    levels = yield replace(attempt, reason=Reason.UNBOUNDED_CHANNEL, config=config, budget=budget)
    if budget.states == ENOUGH and is_over_budget(levels):
        levels = levels.with_stop(compiled.statistics.stopped)
    return totals.join_unbounded(compiled, levels)


def _cap(budget: Budget, states: int) -> Budget:
    return replace(budget, states=min(budget.states or states, states))


def is_over_budget(found: Outcome) -> bool:
    """Return whether the plan's own budget of states has ended a search."""
    return found.statistics.cause is Cause.STATE_BUDGET
