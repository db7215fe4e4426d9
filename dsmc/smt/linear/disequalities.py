"""Removes the disequalities that cannot make a conjunction unsatisfiable.

The distinct values of a history differ in pairs, which gives hundreds of disequalities. Z3 splits each into
two cases, although a wide unknown has enough values to avoid all of its own.

Example: with `0 <= a <= 1000`, some `a` satisfies `a != b` and `a != c`, whatever `b` and `c` are.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection

from dsmc.base.work import add_work
from dsmc.smt.linear.constraints import (
    DIFFERENT,
    UNBOUNDED,
    Constraint,
    collect_intervals,
    is_nonlinear,
)

#: Z3 is fast enough with fewer disequalities.
_MANY = 10
#: The work for each constraint.
_WORK = 2e-6


def list_many_disequalities(constraints: Collection[Constraint]) -> list[Constraint]:
    """Return the disequalities that relate several unknowns, or nothing if they are few."""
    pairs = [
        constraint
        for constraint in constraints
        if constraint.relation is DIFFERENT and len(constraint.form) > 1
    ]
    return pairs if len(pairs) >= _MANY else []


def drop_avoidable(constraints: Collection[Constraint]) -> Collection[Constraint]:
    """Return a part of a conjunction that is satisfiable exactly if the whole is.

    An unknown is left out, with its constraints, if only disequalities relate it to others and it has more
    values than disequalities. Each of these excludes at most one value, whatever the other unknowns are.
    """
    pairs = list_many_disequalities(constraints)
    if not pairs or is_nonlinear(constraints):
        return constraints
    add_work(_WORK * len(constraints))

    # For each unknown, the number of disequalities that relate it to others.
    degrees = Counter(unknown for constraint in pairs for unknown, _ in constraint.form)
    intervals = collect_intervals(set(constraints).difference(pairs))
    # The unknowns that have any other constraint than a bound of their own.
    tied = {unknown for form in intervals for unknown, _ in form if form != ((unknown, 1),)}

    free = set()
    for unknown in degrees.keys() - tied:
        low, high, excluded = intervals.get(((unknown, 1),), UNBOUNDED)
        most_ruled_out = len(excluded) + degrees[unknown]
        if low + most_ruled_out <= high:
            free.add(unknown)
    return [
        constraint
        for constraint in constraints
        if free.isdisjoint(unknown for unknown, _ in constraint.form)
    ]
