"""The part of the search plan that decides where an attempt runs when there is a cluster."""

from __future__ import annotations

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan.requests import Attempt
from dsmc.checker.plan.supervisors import Deadline
from dsmc.engine.stop import Cause
from dsmc.reduce.plan import AFTER


class Obstacle(Frozen):
    """Why an attempt is not partitioned. It runs on one worker, or else in this process."""

    reason: str
    on_worker: bool


def find_obstacle(attempt: Attempt) -> Obstacle | None:
    """Return None if the attempt can be partitioned, or if there is no cluster."""
    config, earlier = attempt.config, attempt.after
    if not config.cluster:
        return None
    follows_small = earlier and (earlier.states <= AFTER or earlier.cause is Cause.STATE_BUDGET)
    here = {
        "the state space is small": attempt.budget.states or follows_small,
        "the search is short": any(isinstance(one, Deadline) for one in attempt.supervisors),
        "the search writes checkpoints": config.checkpoint,
    }
    on_worker = {
        "liveness checking needs the whole state graph": attempt.liveness or earlier,
        "the search is depth-first": config.depth_first,
        "the Python engine was chosen": config.engine == "python",
    }
    reasons = (why for why, applies in (here | on_worker).items() if applies)
    return next((Obstacle(why, why in on_worker) for why in reasons), None)


def note_obstacle(found: Outcome, obstacle: Obstacle) -> Outcome:
    """Say in the report that the search was not partitioned."""
    engine = found.statistics.engine
    place = "one worker" if obstacle.on_worker else "this machine alone"
    note = "; ".join(filter(None, (f"searched on {place}: {obstacle.reason}", engine.note)))
    return replace(found, statistics=replace(found.statistics, engine=replace(engine, note=note)))
