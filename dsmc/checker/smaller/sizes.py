"""How large an instance is, and by how much it is larger than another."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from dsmc.checker.nested.purposes import LABELS
from dsmc.checker.results import LogEntry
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


def compare_sizes(small: Size, large: Size) -> Factor | None:
    """Compare a complete search of the small instance with one of the large by the same method."""
    searches = _list_searches(large)
    factors = (
        Factor(large.is_finished and other.complete, other.states / one.states)
        for method, one in _list_searches(small).items()
        if small.is_finished and one.complete and one.states and (other := searches.get(method))
    )
    return max(factors, default=None)


def _list_searches(size: Size) -> dict[tuple[str, str], Statistics]:
    """Return the largest search of each variant, without reductions and at each stage of them."""
    deciding = (e for e in size.attempts if not e.variant.startswith(LABELS))
    searches = [(e.variant, e.reason, e.statistics) for e in deciding if e.statistics]
    searches.sort(key=lambda search: search[2].states)
    return {(variant, reason if s.applied else ""): s for variant, reason, s in searches}
