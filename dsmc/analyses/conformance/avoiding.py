"""Searches for a run that emits the logs and violates no property.

Logs seldom fix the order of all steps. If two shards each log a vote and a commit, the first matching
run may let one commit before the other votes, although the real system did not. So a violation counts
only if this search visits every matching run in vain.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.analyses.conformance.moves import Moves
from dsmc.analyses.conformance.raw import get_target
from dsmc.analyses.conformance.replay import Replay, find_violations, replay
from dsmc.analyses.conformance.search import Search
from dsmc.analyses.conformance.timeline import Timeline
from dsmc.backends.python.machine import PythonMachine, RawStep
from dsmc.engine.machine import State
from dsmc.engine.stop import Cause, Stop


class Avoidance(NamedTuple):
    """A run without a violation, or why it is unknown whether one exists. If both are empty, none does."""

    run: Replay | None = None
    doubt: str = ""


def avoid_violations(machine: PythonMachine, timeline: Timeline, max_states: int) -> Avoidance:
    """Search the runs of a machine that has the observers of its guarantees."""

    def is_safe(states: list[State], steps: list[RawStep]) -> bool:
        return not any(find_violations(machine, Replay(states, positions=[], steps=steps)))

    starts = [(state, marks) for state, marks in machine.raw_starts if is_safe([state], [])]
    copy_limit = 2
    states_left = max_states
    while True:
        moves = Moves(
            machine,
            timeline,
            copy_limit=copy_limit,
            starts=starts,
            allows=lambda state, step: is_safe([state, get_target(step)], [step]),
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
