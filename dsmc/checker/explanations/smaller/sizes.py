"""How large an instance is, and by how much it is larger than another."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from dsmc.checker.results import Aim, LogEntry
from dsmc.engine.outcome import Statistics


class Size(NamedTuple):
    """The searches of a check. `needs_work` if it might finish with more work."""

    attempts: Sequence[LogEntry]
    is_finished: bool = False
    needs_work: bool = False
    #: Whether much larger instances would finish too.
    is_cheap: bool = False
    #: Whether it is too small to behave like the requested one, so that it measures nothing.
    is_degenerate: bool = False


class Factor(NamedTuple):
    """A ratio of states, or a lower bound on it."""

    is_exact: bool
    value: float
    low_states: int = 0


def compare_sizes(small: Size, large: Size) -> Factor | None:
    """Compare a complete search of the small instance with one of the large by the same method."""
    if not small.is_finished:
        return None
    large_searches = _list_searches(large)
    factors = []
    for method, smaller in _list_searches(small).items():
        larger = large_searches.get(method)
        if larger and smaller.complete and smaller.states:
            is_exact = large.is_finished and larger.complete
            factors.append(Factor(is_exact, larger.states / smaller.states, smaller.states))
    return max(factors, default=None)


def _list_searches(size: Size) -> dict[tuple[str, str], Statistics]:
    """Return the largest search of each variant, without reductions and at each stage of them."""
    largest: dict[tuple[str, str], Statistics] = {}
    for entry in size.attempts:
        search = entry.statistics
        if search is None or entry.aim is not Aim.VERDICTS:
            continue
        method = (entry.variant, entry.reason if search.applied else "")
        if method not in largest or search.states >= largest[method].states:
            largest[method] = search
    return largest
