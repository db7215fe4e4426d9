"""Which smaller instance to check next. Like the search plan, this is pure.

An instance with one value lowered often costs nearly as much as the requested one, so the plan begins
near the bottom. Raising each value by one step then measures its growth factor. The factors order
the remaining steps into a chain, which from the requested instance lowers one value at a time, the most
expensive first. Bisection finds the largest instance on the chain that can be decided.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Generator, Mapping, Sequence
from typing import TypeAlias, TypeVar

from dsmc.checker.explanations.smaller.instances import Point
from dsmc.checker.explanations.smaller.sizes import Size, compare_sizes

T = TypeVar("T")
#: Yields an instance and the most work for it, and receives its size, or None if it is not valid.
Plan: TypeAlias = Generator[tuple[Point, float], Size | None, T]
#: The work that an instance may take at first. It doubles whenever no instance is left that fits.
FIRST_WORK = 8.0
#: The growth factor of a dimension that could not be measured.
_UNMEASURED = 100.0
#: How often all values are raised by a step, if the first instance is too small to measure anything.
_CLIMBS = 2


def plan_trials(
    least: Point,
    top: Point,
    is_valid: Callable[[Point], bool],
    kept: Mapping[int, int],
    faults: Collection[int] = (),
) -> Plan[None]:
    """Yield ever larger instances between `least` and `top`, the requested one.

    A dimension goes below its `kept` position only if nothing else helps. The `faults` come last.
    """
    point = bottom = _find_bottom(least, top, is_valid)
    if bottom == top:
        return
    for dimension, highest in kept.items():
        candidates = (move(point, dimension, position) for position in range(highest, -1, -1))
        point = next(filter(is_valid, candidates), point)

    # Begin with the kept positions. If that is too large, insist on the smallest instance.
    work = FIRST_WORK
    size = None
    if point not in (bottom, top):
        size = yield point, work
    if not (size and size.is_finished):
        point = bottom
        size = yield point, work
        while size and size.needs_work:
            work *= 2
            size = yield point, work

    # Leave an instance that is too small to measure anything.
    for _ in range(_CLIMBS):
        above = tuple(min(position + 1, most) for position, most in zip(point, top, strict=True))
        if size and size.is_degenerate and above != top:
            larger = yield above, work
            if larger and larger.is_finished:
                point = above
                size = larger

    factors = [_UNMEASURED] * len(top)
    if size is not None:
        if not size.is_finished:
            return
        point, factors = yield from _raise_each(point, size, top, work, faults)
    yield from _bisect(_list_chain(point, top, factors), work)


def move(point: Point, dimension: int, position: int) -> Point:
    """Return an instance with another value in one dimension."""
    return (*point[:dimension], position, *point[dimension + 1 :])


def _find_bottom(least: Point, point: Point, is_valid: Callable[[Point], bool]) -> Point:
    """Lower each value as far as the spec accepts. An assumption may relate it to a later one."""
    if is_valid(least):
        return least
    before = None
    while before != point:
        before = point
        for dimension in range(len(point)):
            lower = (
                move(point, dimension, position)
                for position in range(least[dimension], point[dimension])
            )
            point = next(filter(is_valid, lower), point)
    return point


def _raise_each(
    point: Point, size: Size, top: Point, work: float, faults: Collection[int]
) -> Plan[tuple[Point, list[float]]]:
    """Measure one step in each dimension, and return the largest cheap instance among them.

    Each constant is raised alone, which keeps that quick. Faults matter only where nodes interact, so
    they are added one by one to the constant that gave the most states.
    """
    factors = [_UNMEASURED] * len(top)
    best_point = point
    best_size = size
    best_factor = 0.0
    for dimension, highest in enumerate(top):
        is_fault = dimension in faults
        if is_fault:
            point = best_point
            size = best_size
        above = move(point, dimension, point[dimension] + 1)
        if point[dimension] >= highest or above == top:
            continue
        larger = yield above, work
        if larger is None:
            continue

        factor = compare_sizes(size, larger)
        if factor and factor.is_exact:
            factors[dimension] = max(1.0, factor.value)
        if larger.is_cheap and (is_fault or factors[dimension] > best_factor):
            best_point = above
            best_size = larger
            best_factor = factors[dimension]
    return best_point, factors


def _list_chain(point: Point, top: Point, factors: Sequence[float]) -> list[Point]:
    """Return the instances in between, raising the values so that each multiplies the states equally."""
    steps = []
    for dimension, factor in enumerate(factors):
        for position in range(point[dimension] + 1, top[dimension] + 1):
            log_growth = (position - point[dimension]) * math.log(factor)
            steps.append((log_growth, position, dimension))

    chain = []
    for _, position, dimension in sorted(steps):
        point = move(point, dimension, position)
        chain.append(point)
    return chain[:-1]  # the last is the requested instance


def _bisect(chain: list[Point], work: float) -> Plan[None]:
    """Climb the chain. An instance that ran out of work is tried again once the smaller ones are done."""
    stride = len(chain)
    while chain:
        stride = math.ceil(min(stride, len(chain) / 2))
        size = yield chain[stride - 1], work
        if size is None:  # the spec rejects these values
            del chain[stride - 1]
        elif size.is_finished:  # the smaller ones would add nothing
            del chain[:stride]
        elif not size.needs_work:  # more work helps neither this one nor the larger ones
            del chain[stride - 1 :]
        elif stride > 1:
            stride //= 2
        else:
            work *= 2
