"""Reads the numbers of text formats, so that all spellings of a number are one value."""

from __future__ import annotations

import re
from collections.abc import Sequence
from decimal import Decimal
from fractions import Fraction

from dsmc.base.limits import polled
from dsmc.histories.model import Access, Read, Value, Write

_INTEGER = re.compile(r"[+-]?[0-9]{1,4000}")
_GROUPED = re.compile(r"[+-]?[1-9]\d{0,2}([,_'])\d{3}(?:\1\d{3})*(?:\.\d*)?")
_DECIMAL = re.compile(r"[+-]?(?:\d{1,999}(?:[.,]\d{0,999})?|\.\d{1,999})(?:[eE][+-]?\d{1,3})?")
_HEXADECIMAL = re.compile(r"[+-]?0[xX][0-9a-fA-F]{1,999}")
_HASH = re.compile(r"(?=.*[0-9])(?=.*[a-f])[0-9a-f]+", re.IGNORECASE)
_COMPOSITE = re.compile(r"-?\d+(?:[.,_]\d+)+")


def number(word: str) -> Value:
    """Return the integer that a word spells, such as `7.0` or `1,000`; or else the word."""
    if _INTEGER.fullmatch(word):
        return int(word)
    exact = _parse_exact(word)
    return word if exact is None or exact.denominator != 1 else exact.numerator


def parse_float(word: str) -> float | int:
    """Return a float, or the integer that the word spells if a float would round it."""
    rounded = float(word)
    exact = number(word) if abs(rounded) >= 2**53 else None
    return exact if isinstance(exact, int) and exact != rounded else rounded


def parse_decimal(word: str) -> Decimal:
    """Return a number with all its digits."""
    try:
        return Decimal(word)
    except ArithmeticError:
        # An exponent of about 19 digits or more makes it zero or infinite.
        return Decimal(float(word))


def parse_name(word: str) -> Value:
    """Return a name as it is, unless it is a plain integer."""
    return int(word) if _INTEGER.fullmatch(word) else word


def parse_column(
    words: Sequence[str], forms: Sequence[re.Pattern[str]] = (_HASH, _COMPOSITE)
) -> list[Value]:
    """Return the values of one field of all lines.

    If one word of a form is a name, all are: `1e2` beside `1ef`, and `1.0` beside `1.1`.
    """
    values = {word: number(word) for word in polled(set(words))}
    for form in forms:
        names = {word: word for word in polled(values) if form.fullmatch(word)}
        if any(values[word] == word for word in names):
            values.update(names)
    return [values[word] for word in words]


def parse_accesses(lines: Sequence[Sequence[str]]) -> list[Access]:
    """Return an access for each line, whose first fields are `r` or `w`, a key and a value.

    Fractions stay words, since `1.1` and `1.10` may name two versions. A read of a spelling that
    nobody wrote to its key gets that of a write of the same number.
    """
    keys = parse_column([line[1] for line in lines])
    values = parse_column([line[2] for line in lines], [_HASH])
    accesses = [
        (Read if line[0] == "r" else Write)(key, value)
        for line, key, value in zip(lines, keys, values, strict=True)
    ]
    written: dict[tuple[Value, Fraction], list[str]] = {}
    for one in polled(accesses):
        if isinstance(one, Write) and (fraction := _parse_fraction(one.value)):
            written.setdefault((one.key, fraction), []).append(str(one.value))

    def respell(one: Read | Write) -> Access:
        fraction = _parse_fraction(one.value)
        spellings = written.get((one.key, fraction)) if fraction else None
        return Read(one.key, spellings[0]) if spellings and one.value not in spellings else one

    return list(map(respell, polled(accesses)))


def _parse_fraction(value: Value) -> Fraction | None:
    exact = _parse_exact(value) if isinstance(value, str) else None
    return exact if exact and exact.denominator != 1 else None


def _parse_exact(word: str) -> Fraction | None:
    word = word.replace("\N{MINUS SIGN}", "-")
    if _HEXADECIMAL.fullmatch(word):
        return Fraction(int(word, 16))
    if grouped := _GROUPED.fullmatch(word):
        word = word.replace(grouped[1], "")
    return Fraction(word.replace(",", ".")) if _DECIMAL.fullmatch(word) else None
