"""Decides when a run ends, so that a service finishes its work and an endless spec stays cheap.

A run with an explicit depth simply stops there. Any other run goes on until no step is left. If runs do
not end by themselves, only a few are *long*. The others are *drained* once they only repeat their own
steps: they get no further request or fault, and are cut off if even that does not end them.
"""

from __future__ import annotations

from dsmc.drive.goals import CandidateStep

#: The most steps of a run without an explicit depth, and the fewest after which one is drained.
MOST_STEPS = 1000
SHORT_RUN = 60
#: A run repeats itself if this many steps in a row take paths that it has taken before.
_REPEATED_STEPS = 30
#: At most one run in this many is long and fails to end by itself.
_LONG_INTERVAL = 40
#: The share of the depth after which a long run is drained.
_LONG_SHARE = 0.8


class Length:
    """Limits each run to `depth` steps. If it `finishes_work`, it drains runs before that."""

    def __init__(self, depth: int, *, finishes_work: bool) -> None:
        self._depth = depth
        self._finishes_work = finishes_work
        self._runs = 0
        #: The long runs that had to be drained.
        self._endless_runs = 0
        #: The longest run that has ended by itself. No run is drained earlier.
        self._longest = SHORT_RUN
        self._reset()

    def _reset(self) -> None:
        self._is_long = self._endless_runs * _LONG_INTERVAL <= self._runs
        self._paths: set[int] = set()
        self._steps = self._repeated = 0
        self._is_draining = False

    @property
    def is_reached(self) -> bool:
        """Whether the run must stop, even if there is work left."""
        is_stuck = self._is_draining and not self._is_long and self._repeated >= _REPEATED_STEPS
        return is_stuck or self._steps >= self._depth

    def allows(self, candidate: CandidateStep) -> bool:
        """Return whether the run may still take a step of this kind."""
        return candidate.origin.kind.is_work or not self._is_draining

    def record(self, taken: CandidateStep, *, is_given: bool) -> None:
        """Count a step. One that `is_given` by a plan or a parent does not count as a repetition."""
        self._steps += 1
        if taken.path in self._paths and not is_given:
            self._repeated += 1
        else:
            self._repeated = 0
        self._paths.add(taken.path)

        if self._finishes_work and not self._is_draining and self._should_drain():
            self._is_draining = True
            self._repeated = 0

    def _should_drain(self) -> bool:
        if self._steps >= self._depth * _LONG_SHARE:
            return True
        is_stale = self._steps >= self._longest and self._repeated >= _REPEATED_STEPS
        return is_stale and not self._is_long

    def end_run(self) -> None:
        """Learn from the length of the run, and prepare for the next."""
        self._runs += 1
        if not self._is_draining:
            self._longest = max(self._longest, self._steps)
        elif self._is_long:
            self._endless_runs += 1
        self._reset()
