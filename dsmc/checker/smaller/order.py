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

from dsmc.checker.review.instances import Point
from dsmc.checker.smaller.sizes import Size, compare_sizes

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
    for n, position in kept.items():
        point = next(filter(is_valid, (move(point, n, i) for i in range(position, -1, -1))), point)
    work = FIRST_WORK
    size = None if point in (bottom, top) else (yield point, work)
    if not (size and size.is_finished):
        point = bottom
        while (size := (yield point, work)) and size.needs_work:
            work *= 2
    for _ in range(_CLIMBS):
        above = tuple(min(position + 1, most) for position, most in zip(point, top, strict=True))
        if size and size.is_degenerate and above != top and (larger := (yield above, work)):
            point, size = (above, larger) if larger.is_finished else (point, size)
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
    before, point = None, least if is_valid(least) else point
    while before != point:
        before = point
        for n in range(len(point)):
            lower = (move(point, n, i) for i in range(least[n], point[n]))
            point = next(filter(is_valid, lower), point)
    return point


def _raise_each(
    point: Point, size: Size, top: Point, work: float, faults: Collection[int]
) -> Plan[tuple[Point, list[float]]]:
    """Measure one step in each dimension, and return the largest cheap instance among them.

    Each constant is raised alone, which keeps that quick. Faults matter only where nodes interact, so
    they are added one by one to the constant that gave the most states.
    """
    factors, kept, kept_factor = [_UNMEASURED] * len(top), (point, size), 0.0
    for n in range(len(top)):
        point, size = kept if n in faults else (point, size)
        above = move(point, n, point[n] + 1)
        if point[n] < top[n] and above != top and (larger := (yield above, work)):
            if (factor := compare_sizes(size, larger)) and factor.is_exact:
                factors[n] = max(1.0, factor.value)
            if larger.is_cheap and (n in faults or factors[n] > kept_factor):
                kept, kept_factor = (above, larger), factors[n]
    return kept[0], factors


def _list_chain(point: Point, top: Point, factors: Sequence[float]) -> list[Point]:
    """Return the instances in between, raising the values so that each multiplies the states equally."""
    steps = sorted(
        ((position - point[n]) * math.log(factor), position, n)
        for n, factor in enumerate(factors)
        for position in range(point[n] + 1, top[n] + 1)
    )
    return [point := move(point, n, position) for _, position, n in steps[:-1]]


def _bisect(chain: list[Point], work: float) -> Plan[None]:
    """Climb the chain. An instance that ran out of work is tried again once the smaller ones are done."""
    stride = len(chain)
    while chain:
        stride = math.ceil(min(stride, len(chain) / 2))
        size = yield chain[stride - 1], work
        if size is None:
            del chain[stride - 1]
        elif size.is_finished:
            del chain[:stride]
        elif not size.needs_work:
            del chain[stride - 1 :]
        elif stride > 1:
            stride //= 2
        else:
            work *= 2
