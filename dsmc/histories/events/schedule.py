"""The orders that the lines and the times of a recording allow.

An event precedes another if it is an earlier line of the same node, or if its time is earlier by more
than the skew. With exact and distinct times, that leaves one order.
"""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from itertools import accumulate
from typing import NamedTuple

from dsmc.histories.events.model import Event
from dsmc.histories.model import Value


class Schedule(NamedTuple):
    """The events of one id, sorted by their latest possible times, and the orders that they allow."""

    events: list[Event]
    #: For each event, how many of the first events precede it because of their times.
    needs: tuple[int, ...]
    #: For each event, the index of its node's next one, or else the number of events.
    successors: tuple[int, ...]
    has_reliable_times: bool

    @property
    def is_forced(self) -> bool:
        """Whether the events can only have happened in the order in which they are listed."""
        later = range(1, len(self.events))
        return all(
            self.successors[index - 1] == index or self.needs[index] == index for index in later
        )

    def list_first(self) -> tuple[int, ...]:
        """Return the index of each node's first event."""
        return tuple(sorted(set(range(len(self.events))).difference(self.successors)))

    def list_enabled(self, heads: Sequence[int]) -> list[int]:
        """Return those of the nodes' next events that may come next, the earliest first."""
        first_missing = min(heads)
        pending = (index for index in heads if index < len(self.events))
        return sorted(index for index in pending if self.needs[index] <= first_missing)

    def advance(self, heads: Sequence[int], index: int) -> tuple[int, ...]:
        """Return the nodes' next events after one of them has happened."""
        return tuple(self.successors[index] if head == index else head for head in heads)


class Window(NamedTuple):
    """When an event may have happened. It precedes whatever is `earliest` after its `latest`."""

    latest: float
    event: Event
    #: The skew is already subtracted.
    earliest: float
    #: Whether the event has a time, and that agrees with the order of its node's lines.
    is_reliable: bool


def list_windows(events: Iterable[Event], skew: float) -> Iterator[Window]:
    """Yield the window of each event, node by node."""
    chains: dict[Value, list[Event]] = {}
    for event in events:
        chains.setdefault(event.node, []).append(event)

    margin = round(skew * 1e9) if skew < math.inf else math.inf
    for chain in chains.values():
        lower, upper = _bound_times([event.time for event in chain])
        for event, earliest, latest in zip(chain, lower, upper, strict=True):
            yield Window(latest, event, earliest - margin, earliest == event.time == latest)


def build_schedule(events: Iterable[Event], skew: float) -> Schedule:
    """Return the orders that the lines and the times of some events allow."""
    windows = sorted(list_windows(events, skew))
    deadlines = [window.latest for window in windows]
    ordered = [window.event for window in windows]
    needs = tuple(bisect_left(deadlines, window.earliest) for window in windows)
    has_reliable_times = skew < math.inf and all(window.is_reliable for window in windows)
    return Schedule(ordered, needs, _link_nodes(ordered), has_reliable_times)


def _bound_times(times: Sequence[int | None]) -> tuple[list[float], list[float]]:
    """Return the earliest and the latest time of each of a node's events.

    An event without a time lies between its neighbours. Events whose times contradict the order of
    their lines may each lie anywhere between those times.
    """
    known: list[float] = [time for time in times if time is not None]
    minima_from_end = list(accumulate(reversed(known), min))
    lower = [-math.inf, *reversed(minima_from_end)]
    upper = [*accumulate(known, max), math.inf]

    earliest = []
    latest = []
    passed = 0
    for time in times:
        latest.append(upper[passed])
        if time is not None:
            passed += 1
        earliest.append(lower[passed])
    return earliest, latest


def _link_nodes(events: Sequence[Event]) -> tuple[int, ...]:
    successors = [len(events)] * len(events)
    previous: dict[Value, int] = {}
    for index, event in enumerate(events):
        if event.node in previous:
            successors[previous[event.node]] = index
        previous[event.node] = index
    return tuple(successors)
