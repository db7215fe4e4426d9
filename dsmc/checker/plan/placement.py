"""The part of the search plan that decides where an attempt runs when there is a cluster."""

from __future__ import annotations

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan.requests import Attempt
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import AFTER


class Obstacle(Frozen):
    """Why an attempt is not partitioned. It runs on one worker, or else in this process."""

    reason: str
    on_worker: bool


def find_obstacle(attempt: Attempt) -> Obstacle | None:
    """Return why a search should not be spread over the cluster. None if it should, or there is no cluster.

    A short search stays in this process, because it would not repay the start of the workers. A long one
    whose states cannot be divided runs on a single worker.
    """
    config = attempt.config
    earlier = attempt.after  # the search whose states this one visits again, to check liveness
    if not config.cluster:
        return None

    repeats_small_search = earlier and (
        earlier.states <= AFTER or earlier.cause is Cause.STATE_BUDGET
    )
    if attempt.budget.states or repeats_small_search:
        return Obstacle("the state space is small", on_worker=False)
    if any(supervisor.keeps_search_short for supervisor in attempt.supervisors):
        return Obstacle("the search is short", on_worker=False)
    if config.checkpoint:
        return Obstacle("the search writes checkpoints", on_worker=False)

    # These searches may be large, so they go to the worker with the most memory.
    if attempt.liveness or earlier:
        return Obstacle("liveness checking needs the whole state graph", on_worker=True)
    if config.depth_first:
        return Obstacle("the search is depth-first", on_worker=True)
    if config.engine == "python":
        return Obstacle("the Python engine was chosen", on_worker=True)
    return None


def note_obstacle(found: SearchOutcome, obstacle: Obstacle) -> SearchOutcome:
    """Say in the report that the search was not partitioned."""
    engine = found.statistics.engine
    place = "one worker" if obstacle.on_worker else "this machine alone"
    note = f"searched on {place}: {obstacle.reason}"
    if engine.note:
        note += f"; {engine.note}"
    statistics = replace(found.statistics, engine=replace(engine, note=note))
    return replace(found, statistics=statistics)
