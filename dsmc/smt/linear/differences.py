"""Decides constraints that only bound unknowns and their differences, which is much faster without Z3."""

from __future__ import annotations

from collections.abc import Mapping

from dsmc.base.work import add_work
from dsmc.smt.linear.constraints import Form, Interval, has_product, is_finite

#: The work for each bound.
_WORK = 2e-6
#: Stands for the number zero where an unknown is expected.
_ZERO = None


def is_difference(form: Form) -> bool:
    """Return whether a form is empty, one unknown, or one unknown minus another."""
    return [weight for _, weight in form] == [1, -1][: len(form)] and not has_product(form)


def decide_differences(intervals: Mapping[Form, Interval]) -> bool | None:
    """Return whether integers satisfy some bounds, or None unless all are on differences and exclude no value.

    They have a solution unless they form a negative cycle, which the algorithm of Bellman and Ford finds.
    """
    edges = []
    for form, (low, high, excluded) in intervals.items():
        if excluded or not is_difference(form):
            return None
        plus, minus = form[0][0], form[1][0] if len(form) > 1 else _ZERO
        edges += [edge for edge in ((minus, plus, high), (plus, minus, -low)) if is_finite(edge[2])]
    add_work(_WORK * len(edges))
    distances: dict[int | None, float] = {node: 0 for edge in edges for node in edge[:2]}
    for _ in range(len(distances) + 1):
        is_settled = True
        for start, end, length in edges:
            if distances[start] + length < distances[end]:
                distances[end], is_settled = distances[start] + length, False
        if is_settled:
            return True
    return False
