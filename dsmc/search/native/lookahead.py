"""Lets a breadth-first search in C continue while its loop is paused for other work.

The search plan must see the same counts and hits at each milestone, however long its pauses take. So the
time slices that run during a pause are only recorded, and the loop receives them afterwards, one by one.
If the plan abandons the search, the remaining slices are never seen.
"""

from __future__ import annotations

import threading
import time
from collections import deque
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import NamedTuple

from dsmc.base.interpreter import start_with_stack
from dsmc.base.limits import Interrupts
from dsmc.engine.progress import find_next_milestone
from dsmc.search.native.binding import Counts, Decision, Event, Extent, Search

#: The search continues once a pause has lasted these seconds.
_DELAY = 0.02
#: The seconds of a slice. Between two slices the thread waits several times for Python's global lock.
_SLICE = 0.25
#: The seconds between two requests to end the current slice.
_RETRY = 0.002


class Position(NamedTuple):
    """How far a search is after a time slice."""

    counts: Counts
    extent: Extent
    decisions: dict[int, Decision]


class _Slice(NamedTuple):
    event: Event
    end: Position
    seconds: float


class Lookahead:
    """The slices of one search that its loop has not seen yet. `stack_size` is that of its threads."""

    def __init__(self, search: Search, stack_size: int) -> None:
        self._search, self._stack_size = search, stack_size
        self._unseen: deque[_Slice] = deque()
        #: The time of the recorded slices that the loop has seen.
        self.seconds = 0.0
        #: The position that the loop knows, if the search may be beyond it.
        self._seen: Position | None = None
        self._thread: threading.Thread | None = None
        self._done = threading.Event()

    @property
    def position(self) -> Position:
        """The position after the last slice that the loop has seen."""
        return self._seen or self._read_position()

    def take_slice(self) -> Event | None:
        """Move on to the next recorded slice and return its event, or None if there is none."""
        if not self._unseen:
            return None
        taken = self._unseen.popleft()
        self._seen = taken.end if self._unseen else None
        self.seconds += taken.seconds
        return taken.event

    def catch_up(self) -> None:
        """Skip all recorded slices, so that the loop sees everything that the search has found."""
        self.seconds += sum(one.seconds for one in self._unseen)
        self._unseen.clear()
        self._seen = None

    @contextmanager
    def run(self, may_continue: Callable[[], bool]) -> Iterator[None]:
        """Search on all cores but one during the block, until an event needs the loop.

        An exception in the block ends the search for good.
        """
        if self._unseen and self._unseen[-1].event is not Event.PAUSED:
            yield
            return
        self._seen, self._done = self.position, threading.Event()
        self._thread = threading.Thread(target=self._record, args=(may_continue,), name="lookahead")
        try:
            start_with_stack(self._thread, self._stack_size)
            yield
        except BaseException:
            self.close()
            raise
        self._join()
        if not self._unseen:
            self._seen = None

    def close(self) -> None:
        """End the search if it still runs, even in the middle of a state."""
        if self._thread:
            self._search.cancel()
            self._join()

    def _record(self, may_continue: Callable[[], bool]) -> None:
        if self._done.wait(_DELAY):
            return
        search, event, milestone = self._search, Event.PAUSED, 0
        search.leave_cores(1)
        try:
            transitions = search.counts().transitions
            while event is Event.PAUSED and not self._done.is_set() and may_continue():
                while milestone <= transitions:
                    milestone = find_next_milestone(milestone)
                began = time.perf_counter()
                event = search.advance_in_background(_SLICE, milestone)
                position = self._read_position()
                self._unseen.append(_Slice(event, position, time.perf_counter() - began))
                transitions = position.counts.transitions
        except MemoryError:
            self._unseen.append(_Slice(Event.NO_MEMORY, self.position, 0.0))
        finally:
            search.leave_cores(0)

    def _join(self) -> None:
        """End the current slice, and wait for the thread. A limit or Ctrl-C cancels the search."""
        search = self._search
        try:
            with Interrupts(search.cancel):
                self._done.set()
                while self._thread and self._thread.is_alive():
                    search.end_slice()
                    self._thread.join(_RETRY)
                self._thread = None
        finally:
            search.cancel(is_cancelled=False)

    def _read_position(self) -> Position:
        search = self._search
        return Position(search.counts(), search.extent(), search.list_decisions())
