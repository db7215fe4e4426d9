"""Reports on the progress of a search, and the milestones among them that do not depend on the clock.

The C engine runs in time slices, so its progress after a slice depends on the machine's load. It also
pauses at fixed numbers of transitions, the milestones. What it reports there is the same in every run
and for any number of threads, and the search plan acts on nothing else.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple, TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.engine.outcome import Run

#: The distance between milestones: at least this many transitions, and this fraction of all so far.
_LEAST = 1 << 12
_FRACTION = 16

#: The work (see `base.work`) of a transition of the symbolic engine in Python, without the solver.
SYMBOLIC_TRANSITION = 1.5e-4

#: Returns the run that decided a property, if it can be had while the search is paused.
FindRun: TypeAlias = Callable[[int], Run | None]


class Progress(Frozen):
    """The counts of a running search, a remark for the user, and the properties decided so far."""

    states: int
    transitions: int
    depth: int
    frontier: int
    seconds: float
    note: str = ""
    decided: frozenset[int] = frozenset()
    find_run: FindRun | None = None


#: Receives progress reports. It may end the search by raising `Abandoned` or `KeyboardInterrupt`.
Watcher: TypeAlias = Callable[[Progress], None]


class SliceProgress(Progress):
    """Progress after a time slice, with the milestones that the slice passed."""

    milestones: tuple[Progress, ...] = ()


class ObservedMilestone(Progress):
    """A milestone of a search whose calls of history observers are counted."""

    observer_calls: int = 0


class Effort(NamedTuple):
    """What a search with wide choices has done since it began, or since it last continued."""

    transitions: int
    #: The values of wide choices that the Python engine has tried.
    values: int = 0
    #: The work of the solver (see `base.work`).
    solving: float = 0.0
    #: Whether a symbolic search in C has many regions in one shape, or mostly waits for Python.
    is_fragmented: bool = False

    @property
    def work(self) -> float:
        """The work of a symbolic search."""
        return self.solving + SYMBOLIC_TRANSITION * self.transitions


class WideProgress(Progress):
    """Progress of a search whose transitions alone do not show its effort."""

    effort: Effort = Effort(0)


def find_next_milestone(transitions: int) -> int:
    """Return the milestone after the one at `transitions`, or after 0 the first."""
    return transitions + max(_LEAST, transitions // _FRACTION)


def list_milestones(now: Progress) -> tuple[Progress, ...]:
    """Return the repeatable part of a report. The Python engine reports after fixed batches."""
    return now.milestones if isinstance(now, SliceProgress) else (now,)
