"""Lists the integer solutions of constraints by trying values. It shares no reasoning with the engine."""

from __future__ import annotations

import functools
import math
import operator

from dsmc.smt.linear.constraints import AT_LEAST, AT_MOST, DIFFERENT, EQUAL
from dsmc.smt.linear.products import list_factors

_TESTS = {AT_MOST: operator.le, AT_LEAST: operator.ge, EQUAL: operator.eq, DIFFERENT: operator.ne}


@functools.lru_cache(4096)
def list_points(slots, constraints):
    """Return the tuples of values that some expressions take where the constraints hold.

    Each unknown ranges well beyond the largest number in the constraints, so a lost bound gives new points.
    """
    products = [list_factors(number) for one in (*slots, *constraints) for number, _ in one.form]
    unknowns, degree = set().union(*products), max(map(len, products), default=1)
    reach = 2 * 8 ** min(degree, 3) + 2 * max((abs(one.bound) for one in constraints), default=0)
    candidates = dict.fromkeys(sorted(unknowns), range(-reach, reach + 1))
    return frozenset(
        tuple(slot.offset + _add_up(slot.form, values) for slot in slots)
        for values in _solve(constraints, candidates, {})
    )


def _add_up(form, values):
    return sum(weight * math.prod(map(values.get, list_factors(number))) for number, weight in form)


def _keep_solutions(constraint, values, unknown, candidates):
    """Return the candidates for the last unknown of a constraint that satisfy it."""
    form, test = constraint.form, _TESTS[constraint.relation]
    if any(list_factors(number).count(unknown) > 1 for number, _ in form):
        sums = (_add_up(form, values | {unknown: value}) for value in candidates)
        return [v for v, own in zip(candidates, sums, strict=True) if test(own, constraint.bound)]
    start, next_ = (_add_up(form, values | {unknown: value}) for value in (0, 1))
    weight, rest = next_ - start, constraint.bound - start
    return [value for value in candidates if test(weight * value, rest)]


def _solve(constraints, candidates, values):
    """Yield each way to extend `values`. A constraint is tested once only one of its unknowns is left."""
    candidates, waiting = dict(candidates), []
    for one in constraints:
        left = {u for number, _ in one.form for u in list_factors(number) if u in candidates}
        if len(left) > 1:
            waiting.append(one)
            continue
        (unknown,) = left
        candidates[unknown] = _keep_solutions(one, values, unknown, candidates[unknown])
    if not candidates:
        yield values
        return
    unknown = min(candidates, key=lambda one: len(candidates[one]))
    for value in candidates.pop(unknown):
        yield from _solve(waiting, candidates, values | {unknown: value})
