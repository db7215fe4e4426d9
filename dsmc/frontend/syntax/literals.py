"""Integer literals: decimal or hexadecimal, with optional underscores between the digits."""

from __future__ import annotations

import math

#: The grammar's terminal `INT`, for code that reads text without the parser.
NUMBER = r"0[xX](?:_?[0-9a-fA-F])+|[0-9](?:_?[0-9])*"


def read_number(literal: str) -> int:
    """Return the value of a literal, which may have a sign. A leading zero does not make it octal."""
    return int(literal, 16 if _is_hexadecimal(literal) else 10)


def count_digits(literal: str) -> int:
    """Return how many decimal digits a literal of this length can need."""
    digits = len(literal) - literal.count("_")
    return math.ceil((digits - 2) * math.log10(16)) if _is_hexadecimal(literal) else digits


def _is_hexadecimal(literal: str) -> bool:
    return "x" in literal.lower()
