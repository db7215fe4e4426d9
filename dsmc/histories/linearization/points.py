"""Linearization points: the instants at which operations take effect."""

from __future__ import annotations

from collections.abc import Iterable
from operator import itemgetter
from typing import TypeAlias

from dsmc.histories.model import Operation

Point: TypeAlias = tuple[float, Operation]


def sort_by_time(points: Iterable[Point]) -> tuple[Operation, ...]:
    """Return the operations in the order of their points. Those of one instant keep their order."""
    return tuple(operation for _, operation in sorted(points, key=itemgetter(0)))
