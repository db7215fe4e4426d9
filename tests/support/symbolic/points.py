"""Lists the integer solutions of linear constraints by trying values. It shares no code with the engine."""

from __future__ import annotations

import functools
import operator

from dsmc.smt.linear.constraints import AT_LEAST, AT_MOST, DIFFERENT, EQUAL

_TESTS = {AT_MOST: operator.le, AT_LEAST: operator.ge, EQUAL: operator.eq, DIFFERENT: operator.ne}


@functools.lru_cache(4096)
def list_points(slots, constraints):
    """Return the tuples of values that some linear expressions take where the constraints hold.

    Each unknown ranges well beyond the largest number in the constraints, so a lost bound gives new points.
    """
    reach = 16 + 2 * max((abs(one.bound) for one in constraints), default=0)
    unknowns = {unknown for one in (*slots, *constraints) for unknown, _ in one.form}
    candidates = dict.fromkeys(sorted(unknowns), range(-reach, reach + 1))
    return frozenset(
        tuple(slot.offset + _add_up(slot.form, values) for slot in slots)
        for values in _solve(constraints, candidates, {})
    )


def _add_up(form, values):
    return sum(weight * values.get(unknown, 0) for unknown, weight in form)


def _solve(constraints, candidates, values):
    """Yield each way to extend `values`. A constraint is tested once only one of its unknowns is left."""
    candidates, waiting = dict(candidates), []
    for one in constraints:
        left = [item for item in one.form if item[0] in candidates]
        if len(left) > 1:
            waiting.append(one)
            continue
        ((unknown, weight),) = left
        test, rest = _TESTS[one.relation], one.bound - _add_up(one.form, values)
        candidates[unknown] = [value for value in candidates[unknown] if test(weight * value, rest)]
    if not candidates:
        yield values
        return
    unknown = min(candidates, key=lambda one: len(candidates[one]))
    for value in candidates.pop(unknown):
        yield from _solve(waiting, candidates, values | {unknown: value})
