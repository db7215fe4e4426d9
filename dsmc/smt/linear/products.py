"""Numbers the products of unknowns, so that a weighted sum can contain them like further unknowns.

The number of a product encodes its factors, and is above that of every unknown. So equal products have
equal numbers, and a sorted sum has its products last.

Example: `a * b` and `b * a` have the same sorted factors, so `a * b - b * a` cancels like any other sum.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable

#: Every unknown has a number between `-UNKNOWNS` and `UNKNOWNS`. Higher numbers stand for products.
UNKNOWNS = 1 << 25
#: The factors of a product are the digits of its number in this base. None of them is zero.
_BASE = 2 * UNKNOWNS


def number_product(factors: Iterable[int]) -> int:
    """Return the number that stands for a product of unknowns. That of a single unknown is its own.

    The sorted factors are its digits in a large base, so `a * b` and `b * a` get the same number.
    """
    first, *others = sorted(factors)
    if not others:
        return first
    number = first + UNKNOWNS
    for factor in others:
        number = number * _BASE + factor + UNKNOWNS
    return number


@functools.lru_cache(4096)
def list_factors(number: int) -> tuple[int, ...]:
    """Return the unknowns that a product multiplies, in order. An unknown is its own only factor."""
    if number < UNKNOWNS:
        return (number,)
    factors = []
    while number:
        number, digit = divmod(number, _BASE)
        factors.append(digit - UNKNOWNS)
    return tuple(factors[::-1])
