"""Which of two runs is the smaller one."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import pairwise
from typing import TypeAlias

from dsmc.ir.types import sort_key
from dsmc.ir.width import has_wide_integer
from dsmc.traces.minimal.acts import Act

#: The numbers of faults, steps, interrupted steps and switches between nodes; then the chosen values.
Rank: TypeAlias = tuple[int, int, int, int, tuple[int, ...]]


def rank(acts: Sequence[Act]) -> Rank:
    """The place of a run in the order: the smaller, the simpler to read."""
    return (*_measure(acts), tuple(_values(acts)))


def ranks_at_most(acts: Sequence[Act], most: Rank) -> bool:
    """Return whether `rank(acts) <= most`. The values are slow to rank, and only break a tie."""
    counts = _measure(acts)
    most_counts = most[:-1]
    if counts != most_counts:
        return counts < most_counts
    return rank(acts) <= most


def _measure(acts: Sequence[Act]) -> tuple[int, int, int, int]:
    faults = sum(bool(act.fault) for act in acts)
    interrupted = sum(act.is_interrupted for act in acts)
    return faults, sum(act.length for act in acts), interrupted, switches(acts)


def switches(acts: Sequence[Act]) -> int:
    """How often a step is by another node or thread than the one before it."""
    return sum(a.actor != b.actor for a, b in pairwise(acts))


def _values(acts: Sequence[Act]) -> Iterator[int]:
    for act in acts:
        for _, value, of in act.labels:
            numbers = _numbers(sort_key(of, value))
            # A wide value is small if it is near zero, which the lowest value of its range seldom is.
            yield from (2 * abs(n) - (n > 0) for n in numbers) if has_wide_integer(of) else numbers


def _numbers(key: object) -> Iterator[int]:
    """The numbers that a key is made of, so that keys of any types can be compared."""
    if isinstance(key, tuple):
        for part in key:
            yield from _numbers(part)
    else:
        assert isinstance(key, int)
        yield int(key)
