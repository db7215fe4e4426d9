"""Sets of numbers, stored as the bits of an integer."""

from __future__ import annotations

from collections.abc import Iterator


def list_bits(mask: int) -> Iterator[int]:
    """Yield the numbers whose bit is set, the lowest first."""
    while mask:
        lowest_bit = mask & -mask
        yield lowest_bit.bit_length() - 1
        mask ^= lowest_bit
