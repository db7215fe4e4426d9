"""Searches for a run that emits the logs and violates no property.

Logs seldom fix the order of all steps. If two shards each log a vote and a commit, the first matching
run may let one commit before the other votes, although the real system did not. So a violation counts
only if this search visits every matching run in vain.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from dsmc.backends.python.machine import PythonMachine
from dsmc.engine.stop import Cause, Stop
from dsmc.log.moves import Moves, Point
from dsmc.log.replay import Replay, find_violation, list_safe_starts, replay
from dsmc.log.search import Search
from dsmc.log.timeline import Timeline


class Avoidance(NamedTuple):
    """A run without a violation, or why it is unknown whether one exists. If both are empty, none does."""

    run: Replay | None = None
    doubt: str = ""


def avoid_violations(
    machine: PythonMachine,
    timeline: Timeline,
    max_states: int,
    accepts: Callable[[Point], bool] = lambda _: True,
) -> Avoidance:
    """Search the runs of a machine that has the observers of its guarantees, for an end that it `accepts`."""
    starts = list_safe_starts(machine)
    copy_limit = 2
    states_left = max_states
    while True:
        moves = Moves(
            machine,
            timeline,
            copy_limit=copy_limit,
            starts=starts,
            accepts=accepts,
            allows=lambda state, step: find_violation(machine, state, step) is None,
        )
        search = Search(moves)
        search.resume(states_left, states_left)
        if search.is_exhausted:
            return Avoidance(doubt=moves.error and f"a step has a range error ({moves.error})")
        if search.found is None:
            return Avoidance(doubt=Stop(Cause.STATE_LIMIT, max_states))
        if run := replay(machine, timeline, search.found):
            return Avoidance(run)
        # The run failed its replay, so copies of messages must be counted further.
        copy_limit *= 2
        states_left -= search.states
