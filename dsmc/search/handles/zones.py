"""Translates between constraints and the zones of `runtime/zones.h`.

The words of a zone are its number of nodes, its matrix, and the links of its terms (`runtime/deadlines.h`).
Node 0 is the number zero, and node `n + 1` is the unknown `n`.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Sequence

from dsmc.backends.symbolic.paths import Choice, Condition
from dsmc.smt.linear.constraints import (
    AT_LEAST,
    AT_MOST,
    DIFFERENT,
    EQUAL,
    Constraint,
    Linear,
    collect_intervals,
    constrain,
    list_unknowns,
    name_unknown,
)
from dsmc.smt.linear.differences import is_difference

#: The most nodes of a zone, and the bound on their values, as in C.
_MOST_NODES, _LARGEST = 32, 1 << 59


def make_difference(plus: int, minus: int, offset: int, skipped: int = 0) -> Linear:
    """Return the term for one node minus another, plus a number. Some unknowns may be `skipped`."""
    nodes = [name_unknown(skipped + node - 1) if node else Linear(()) for node in (plus, minus)]
    return nodes[0].plus(nodes[1], -1).plus(Linear((), offset))


def read_zone(words: Sequence[int]) -> tuple[Condition, tuple[Linear, ...]]:
    """Return the condition of a zone, and the term of each node but the first."""
    condition, terms = _read_matrix(words, 0), []
    for node, link in enumerate(words[1 + words[0] ** 2 :], 1):
        parent, is_reversed = divmod(link, 2)
        plus, minus = (parent, node) if is_reversed else (node, parent)
        high, low = words[1 + plus * words[0] + minus], -words[1 + minus * words[0] + plus]
        terms.append(Linear((), low) if low == high else make_difference(plus, minus, 0))
    return condition, tuple(terms)


def read_moved_zone(words: Sequence[int], moved: Sequence[int]) -> Condition:
    """Return the condition of a path that has moved the nodes of its store (see `leave_zone` in C)."""
    skipped = len(moved) // 3
    condition = _read_matrix(words, skipped)
    for unknown in range(skipped):
        plus, minus, offset = moved[3 * unknown : 3 * unknown + 3]
        gap = make_difference(plus, minus, offset, skipped).plus(name_unknown(unknown), -1)
        equation = constrain(gap, EQUAL)
        assert isinstance(equation, Constraint)
        condition = condition.extend(equation)
    return condition


def _read_matrix(words: Sequence[int], skipped: int) -> Condition:
    nodes = words[0]
    bounds = [words[1 + i * nodes : 1 + (i + 1) * nodes] for i in range(nodes)]
    constraints = []
    for j, i in itertools.combinations(range(nodes), 2):
        # The form must begin with a positive coefficient.
        plus, minus = (j, i) if j else (i, j)
        form, high, low = (
            make_difference(plus, minus, 0, skipped).form,
            bounds[plus][minus],
            -bounds[minus][plus],
        )
        if not j or high < bounds[plus][0] + bounds[0][minus]:
            constraints.append(Constraint(form, AT_MOST, high))
        if not j or low > -bounds[0][plus] - bounds[minus][0]:
            constraints.append(Constraint(form, AT_LEAST, low))
    intervals = collect_intervals(constraints).items()
    fewest = tuple(one for form, interval in intervals for one in interval.list_constraints(form))
    ranges = [
        Choice(skipped + n - 1, Linear((), -bounds[0][n]), Linear((), bounds[n][0]))
        for n in range(1, nodes)
    ]
    return Condition(fewest, skipped + nodes - 1, tuple(ranges))


def write_zone(terms: Sequence[Linear], constraints: Sequence[Constraint]) -> list[int] | None:
    """Return the zone that has exactly the values of some terms, or None if they plainly form none."""
    is_simple = all(len(term.form) < 2 and is_difference(term.form) for term in terms)
    if not is_simple or len(terms) >= _MOST_NODES:
        return None
    if not all(is_difference(one.form) and one.relation is not DIFFERENT for one in constraints):
        return None
    nodes = {unknown: n for n, unknown in enumerate(sorted(list_unknowns(constraints)), 1)}
    span = range(len(nodes) + 1)
    bounds = [[0 if i == j else math.inf for j in span] for i in span]
    for form, (low, high, _) in collect_intervals(constraints).items():
        plus, minus = nodes[form[0][0]], nodes[form[1][0]] if form[1:] else 0
        bounds[plus][minus], bounds[minus][plus] = high, -low
    for k, i in itertools.product(span, span):
        to_k = bounds[i][k]
        if to_k != math.inf:
            bounds[i] = [
                min(old, to_k + last) for old, last in zip(bounds[i], bounds[k], strict=True)
            ]
    placed = [
        (0, 0),
        *((nodes[term.form[0][0]] if term.form else 0, term.offset) for term in terms),
    ]
    matrix = [bounds[i][j] + own - other for i, own in placed for j, other in placed]
    if any(abs(one) >= _LARGEST for one in matrix):
        return None
    return [len(placed), *map(int, matrix), *[0] * len(terms)]
