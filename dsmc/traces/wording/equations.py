"""Writes arithmetic with values in place of its operands, such as `19 * 50 div 1000`."""

from __future__ import annotations

from dsmc.ir.types import Int
from dsmc.traces.explanation.computations import Computation, Operation
from dsmc.traces.record.phrases import Phrase, fill, join, list_terms
from dsmc.traces.wording.values import abbreviate

_SUMS = ("+", "-")
_PRODUCTS = ("*", "div", "mod")
_FUNCTIONS = ("min", "max")
_LONGEST_VALUES = 72


def is_long(values: str) -> bool:
    """Return whether some values are too many to state. A number counts as one digit."""
    length = len(abbreviate(values))
    for term in list_terms(values):
        if term.source and isinstance(term.source.type, Int):
            length -= len(term.head) - 1
    return length > _LONGEST_VALUES


def write_formula(one: Computation) -> str:
    """Return an arithmetic expression or a range with values in place of its operands; else nothing."""
    operation = one.strip_conversion().operation
    return write_operation(operation) if operation else ""


def write_operation(operation: Operation) -> str:
    """Return an operator with the values of its operands."""
    sign, operands = operation
    texts = [_write_operand(operand, sign, is_first=not n) for n, operand in enumerate(operands)]
    if sign in _FUNCTIONS:
        return fill("{}({})", sign, join(", ", texts))
    if len(operands) == 1:
        return fill("-({})", write_formula(operands[0]))
    return join(sign if sign == ".." else f" {sign} ", texts)


def _write_operand(operand: Computation, sign: str, *, is_first: bool) -> str:
    text = write_formula(operand) or Phrase(operand.value or "")
    is_bare = sign in _FUNCTIONS or _reads_alike_bare(operand, sign, is_first=is_first)
    return text if is_bare else fill("({})", text)


def _reads_alike_bare(operand: Computation, sign: str, *, is_first: bool) -> bool:
    """Does an operand need no parentheses? They also stay where a reader might doubt the precedence: around
    `mod` in a sum, around shifts, and around a negative number that is divided or follows a sign.
    """
    inner = operand.operation
    if inner is None or len(inner.operands) == 1:
        value = operand.value and operand.value.value
        is_negative = inner is not None or (isinstance(value, int) and value < 0)
        return not is_negative or sign == ".." or (is_first and sign in (*_SUMS, "*"))
    if inner.sign in _FUNCTIONS or (inner.sign == "**" and sign in (*_SUMS, *_PRODUCTS)):
        return True
    if sign in _SUMS:
        return inner.sign in ("*", "div") or (is_first and inner.sign in _SUMS)
    return is_first and sign in _PRODUCTS and inner.sign in _PRODUCTS
