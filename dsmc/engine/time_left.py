"""Time that several searches have together."""

from __future__ import annotations

import time
from collections.abc import Callable, Hashable, Iterator, Sequence
from typing import Generic, TypeVar

Task = TypeVar("Task", bound=Hashable)

#: The fraction of the time left for a task if the number of later ones is unknown. With a half, it could
#: never have a longer turn.
OPEN_ENDED_FRACTION = 0.25


class TimeLeft:
    """How many of the `seconds` are left from now on; without these there is no end (None)."""

    def __init__(self, seconds: float | None) -> None:
        self._seconds = seconds
        self._began = time.perf_counter()

    def __call__(self, among: int = 1) -> float | None:
        """At least 0; `among` so many searches that are still to come, the share of one."""
        if self._seconds is None:
            return None
        return max(0.0, self._seconds - (time.perf_counter() - self._began)) / among


class TimeShares(Generic[Task]):
    """Divides a time limit among tasks, and returns to those whose share was too short.

    Example: 20 mutants have 40 seconds, so the first gets 2. It needs 7, and the others need almost none.
    It then gets a second turn with the 36 seconds that are left.

    A search starts anew in each turn. So a further turn is longer than the last one, and if possible twice
    as long, which bounds the time that is lost. No turn is shorter than `least` seconds while those remain.
    """

    def __init__(self, seconds: float | None, least: float = 0.0) -> None:
        self.seconds_left = TimeLeft(seconds)
        self._least = least
        #: The length of the last turn of each task.
        self._allotted: dict[Task, float] = {}
        self._timed_out: list[Task] = []

    def has_time_for(self, task: Task) -> bool:
        """Return whether a turn could be longer than the task's last one. The very first turn is certain."""
        left = self.seconds_left()
        return left is None or not self._allotted or left > self._allotted.get(task, 0.0)

    def allot(self, task: Task, fraction: float) -> float | None:
        """Begin a turn, and return its seconds: at least this fraction of those that are left."""
        left = self.seconds_left()
        if left is None:
            return None
        wanted = max(fraction * left, 2 * self._allotted.get(task, 0.0), self._least)
        self._allotted[task] = min(left, wanted)
        return self._allotted[task]

    def record_timeout(self, task: Task) -> None:
        """Note that a time limit has ended a task's turn. Without a common limit, that was one of its own."""
        if task in self._allotted and task not in self._timed_out:
            self._timed_out.append(task)

    def list_retries(self) -> Iterator[list[Task]]:
        """Yield the tasks that have timed out, round after round, while more time is left than they had."""
        while tasks := list(filter(self.has_time_for, self._timed_out)):
            self._timed_out = []
            yield tasks

    def take_turns(
        self, tasks: Sequence[Task], weigh: Callable[[Task], int] = lambda _: 1, workers: int = 1
    ) -> Iterator[tuple[Task, float | None]]:
        """Yield one round of turns: each task for which there is time, with its share by weight."""
        weight_left = sum(map(weigh, tasks))
        for task in tasks:
            if self.has_time_for(task):
                yield task, self.allot(task, workers * weigh(task) / weight_left)
            weight_left -= weigh(task)

    def take_further_turns(self) -> Iterator[tuple[Task, float | None]]:
        """Yield the turns of all rounds of `list_retries`, for tasks that run one after the other."""
        for timed_out in self.list_retries():
            yield from self.take_turns(timed_out)

    def take_all_turns(self, tasks: Sequence[Task]) -> Iterator[tuple[Task, float | None]]:
        """Yield a turn for every task, even if the time is up, and then the further turns."""
        for position, task in enumerate(tasks):
            yield task, self.allot(task, 1 / (len(tasks) - position))
        yield from self.take_further_turns()
