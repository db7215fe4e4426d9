"""Solves constraints that only bound unknowns and their differences, which is much faster without Z3."""

from __future__ import annotations

import math
from collections.abc import Mapping
from typing import NamedTuple

from dsmc.base.work import add_work
from dsmc.smt.linear.constraints import Form, Interval, has_product, is_finite

#: The work for each bound.
_WORK = 2e-6


class _Edge(NamedTuple):
    """Says that one unknown exceeds another by at least some `gap`. None stands for the number zero."""

    lower: int | None
    higher: int | None
    gap: float


def is_difference(form: Form) -> bool:
    """Return whether a form is empty, one unknown, or one unknown minus another."""
    return [weight for _, weight in form] == [1, -1][: len(form)] and not has_product(form)


def decide_differences(intervals: Mapping[Form, Interval]) -> bool | None:
    """Return whether integers satisfy some bounds, or None unless they are all of that kind."""
    if (edges := _list_edges(intervals)) is None:
        return None
    return _raise_values(edges, {unknown: 0 for edge in edges for unknown in edge[:2]})


def find_least_solution(intervals: Mapping[Form, Interval]) -> dict[int, int] | None:
    """Return the least value of each unknown, or None unless such bounds have a least solution."""
    edges = _list_edges(intervals) or []
    values = {unknown: -math.inf for edge in edges for unknown in edge[:2]} | {None: 0}
    if not (edges and _raise_values(edges, values) and all(map(is_finite, values.values()))):
        return None
    return {unknown: int(value) for unknown, value in values.items() if unknown is not None}


def _list_edges(intervals: Mapping[Form, Interval]) -> list[_Edge] | None:
    edges = []
    for form, (low, high, excluded) in intervals.items():
        if excluded or not is_difference(form):
            return None
        plus, minus = form[0][0], form[1][0] if len(form) > 1 else None
        edges += [
            e for e in (_Edge(minus, plus, low), _Edge(plus, minus, -high)) if is_finite(e.gap)
        ]
    add_work(_WORK * len(edges))
    return edges


def _raise_values(edges: list[_Edge], values: dict[int | None, float]) -> bool:
    """Raise values until they satisfy each edge, as Bellman and Ford do. Return False if that never ends."""
    for _ in range(len(values) + 1):
        is_settled = True
        for lower, higher, gap in edges:
            if values[lower] + gap > values[higher]:
                values[higher], is_settled = values[lower] + gap, False
        if is_settled:
            return True
    return False
