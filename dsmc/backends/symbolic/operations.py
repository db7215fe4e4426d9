"""The operations that generated symbolic code calls, where Python's own do not work on terms.

Values are the plain values of `ir.types`, with two differences. A wide integer may be a `Term`, except in
a dense set. And a bag is a tuple in any order, because sorting it would fork on the order of its terms.

Example: removing `b` from the bag `(a, 7)` has three paths: `b == a`; otherwise `b == 7`; and otherwise a
range error. Each function is ordinary code for integers, so on each path it agrees with the reference engine.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable, Sequence
from typing import NoReturn, TypeAlias, TypeVar

from dsmc.backends.limits import MAX_ROUNDS
from dsmc.backends.symbolic.paths import MOST_VALUES, Number, Term, UnsupportedError, map_terms
from dsmc.base.limits import polled
from dsmc.base.source import Span
from dsmc.ir import types as t
from dsmc.ir.evaluate import convert, make
from dsmc.ir.expr import Apply
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Type, Value
from dsmc.ir.width import is_wide_integer
from dsmc.smt.linear.products import list_factors

T = TypeVar("T")
Change: TypeAlias = Callable[[Value], Value]

#: A division forks on its result if the type of the dividend leaves at most so many. Otherwise the
#: quotient becomes an unknown, which is harder to eliminate later.
FEW_QUOTIENTS = 4
#: The most unknowns that a factor itself multiplies.
_MOST_DEGREE = 2


# ---------------------------------------------------------------- integers


def settle(value: Value, use: str, span: Span) -> Value:
    """Return a value without terms, by forking on each of them. `use` says what needs it."""

    def settle_term(term: Term) -> int:
        if (values := term.explorer.list_values(term)) is None:
            raise UnsupportedError(f"an unknown with over {MOST_VALUES} values as {use}", span)
        return term.explorer.settle(term, values)

    return map_terms(value, settle_term)


def sort_factors(product: Apply, left: T, right: T) -> tuple[T, T]:
    """Return the operands of a product, beginning with the one whose type has fewer values."""
    left_size, right_size = (t.size(factor.type) or 0 for factor in product.args)
    return (left, right) if left_size <= right_size else (right, left)


def multiply(narrower: Number, wider: Number, few: int, span: Span) -> Number:
    """Multiply two numbers. If both are terms, it forks on one that has at most `few` values."""
    if not (isinstance(narrower, Term) and isinstance(wider, Term)):
        return narrower * wider
    if settled := narrower.explorer.settle_operand((narrower, wider), few, span):
        index, value = settled
        other = wider if index == 0 else narrower
        return other * value
    return _limit_degree(narrower) * _limit_degree(wider)


def _limit_degree(factor: Term) -> Term:
    """Replace a factor by an equal unknown if it has a high degree, which repeated products would double."""
    highest_product, _ = factor.linear.form[-1]
    degree = len(list_factors(highest_product))
    return factor.explorer.divide(factor, 1) if degree > _MOST_DEGREE else factor


def divide(
    dividend: Number, divisor: Number, of: t.Int, few: int, span: Span
) -> tuple[Number, Number]:
    """Return the quotient, rounded down, and the remainder. `of` is the type of the dividend.

    It forks on a divisor that has at most `few` values.
    """
    if divisor == 0:
        raise RangeError("division by zero")
    if isinstance(divisor, Term) and (
        settled := divisor.explorer.settle_operand([divisor], few, span)
    ):
        _, divisor = settled
    if divisor < 0:
        quotient, remainder = _divide_by_positive(-dividend, -divisor, t.Int(-of.high, -of.low))
        return quotient, -remainder
    return _divide_by_positive(dividend, divisor, of)


def _divide_by_positive(dividend: Number, divisor: Number, of: t.Int) -> tuple[Number, Number]:
    quotient: Number
    if isinstance(divisor, Term):
        divisor = _limit_degree(divisor)
        quotient = divisor.explorer.divide(dividend, divisor)
    elif isinstance(dividend, Term):
        least = of.low // divisor
        most = of.high // divisor
        if most - least < FEW_QUOTIENTS:
            quotient = next((q for q in range(least, most) if dividend < (q + 1) * divisor), most)
        else:
            quotient = dividend.explorer.divide(dividend, divisor)
    else:
        quotient = dividend // divisor
    return quotient, dividend - quotient * divisor


def is_between(value: Number, low: Number, high: Number) -> bool:
    """Return whether a number is in a range."""
    return low <= value <= high


def list_range(low: Number, high: Number, use: str, span: Span) -> Sequence[int]:
    """Return the integers of a range that code goes through."""
    if low > high:
        return ()
    first, last = settle((low, high), "the end of a range to go through", span)
    if last - first >= t.MAX_DENSE:
        refuse_loop(last - first + 1, use, span)
    return range(first, last + 1)


def refuse_loop(count: int, use: str, span: Span) -> NoReturn:
    """Give up on code that goes through too many values. `use` says what that code is."""
    raise UnsupportedError(f"{use} over {count:,} values", span)


def index_sequence(edit: Callable[..., Value], count: int, span: Span, *args: Value) -> Value:
    """Apply an operator whose arguments begin with a sequence and `count` positions in it."""
    sequence = args[0]
    positions = args[1 : 1 + count]
    if not all(-1 <= position <= len(sequence) for position in positions):
        raise RangeError("the index is out of range")
    return edit(sequence, *settle(positions, "an index", span), *args[1 + count :])


def count_round(rounds: int) -> int:
    """Count one more iteration of a `while` loop."""
    if rounds >= MAX_ROUNDS:
        raise RangeError("the loop does not end")
    return rounds + 1


# ---------------------------------------------------------------- equality


@functools.cache
def has_bag(of: Type) -> bool:
    """Return whether equal values of a type may list their parts in different orders.

    The keys of a map do not count, because its value has only the entries.
    """
    parts = (of.value,) if isinstance(of, t.Map) else t.parts(of)
    return isinstance(of, t.Bag) or any(map(has_bag, parts))


def are_equal(of: Type, left: Value, right: Value) -> bool:
    """Compare two values. It forks only if their known parts are equal."""
    if left is right:
        return True
    if differ_plainly(of, left, right):
        return False
    if not has_bag(of):
        return bool(left == right)
    if isinstance(of, t.Bag):
        rest = right
        for element in left:
            if (place := _find(of.of, element, rest)) is None:
                return False
            rest = rest[:place] + rest[place + 1 :]
        return True
    return all(map(are_equal, list_part_types(of, left), left, right))


def differ_plainly(of: Type, left: Value, right: Value) -> bool:
    """Return whether two values differ whatever their terms are. It may miss differences within bags."""
    if not has_bag(of):
        return _differ(left, right)
    if len(left) != len(right) or (isinstance(of, t.VARIANTS) and left[0] != right[0]):
        return True
    is_ordered = not isinstance(of, t.Bag)
    return is_ordered and any(map(differ_plainly, list_part_types(of, left), left, right))


def _differ(left: Value, right: Value) -> bool:
    if type(left) is tuple:
        return len(left) != len(right) or any(map(_differ, left, right))
    return type(left) is not Term and type(right) is not Term and left != right


#: The type of the first item in the value of a variant, which says what case it is.
_CASE = t.Int(0, 0)


def list_part_types(of: Type, value: Value) -> Sequence[Type]:
    """Return the type of each item in the tuple that is the value of a variant or a collection."""
    if isinstance(of, t.VARIANTS):
        return (_CASE, *t.field_types(of, value[0]))
    return t.parts(of)[-1:] * len(value)


def _find(of: Type, element: Value, among: Sequence[Value]) -> int | None:
    """Return the position of an element. The very same object is preferred, as that needs no fork."""
    for place, other in enumerate(among):
        if other is element:
            return place
    return next((n for n, other in enumerate(among) if are_equal(of, element, other)), None)


# ---------------------------------------------------------------- collections


def contains(of: Type, element: Value, among: Sequence[Value]) -> bool:
    """Return whether a sequence or bag has an element."""
    return _find(of, element, among) is not None


def remove_element(of: Type, bag: Value, element: Value) -> Value:
    """Return a bag without one occurrence of an element."""
    if (place := _find(of, element, bag)) is None:
        raise RangeError("the element is not in the bag")
    return bag[:place] + bag[place + 1 :]


def drop_repeats(of: Type, elements: Iterable[Value]) -> Value:
    """Return one occurrence of each element."""
    kept: list[Value] = []
    for element in elements:
        if not contains(of, element, kept):
            kept.append(element)
    return tuple(kept)


def sort_bags(of: Type, value: Value) -> Value:
    """Return a value with the elements of each bag in type order, which forks if it has terms."""
    if not has_bag(of):
        return value
    parts = list(map(sort_bags, list_part_types(of, value), value))
    return make(of, parts) if isinstance(of, t.Bag) else tuple(parts)


@functools.lru_cache(4096)
def sort_set(of: Type, elements: frozenset[Value]) -> tuple[Value, ...]:
    """Return the elements of a dense set in type order."""
    return t.sort_set(of, elements)


def check_capacity(elements: Iterable[Value], bound: int | None) -> Value:
    """Return the elements as a sequence or bag that has room for `bound` of them."""
    made = tuple(elements)
    if bound is not None and len(made) > bound:
        raise RangeError("the capacity is exceeded")
    return made


def take_first(elements: Iterable[Value]) -> Value:
    """Return the first of some elements."""
    for element in elements:
        return element
    raise RangeError("no value satisfies the condition")


def take_only(of: Type, elements: Iterable[Value]) -> Value:
    """Return the one distinct element."""
    distinct = drop_repeats(of, elements)
    if len(distinct) != 1:
        raise RangeError("not exactly one value satisfies the condition")
    return distinct[0]


def take_extreme(select: Callable[[Sequence[Value]], Value], elements: Iterable[Value]) -> Value:
    """Return the least or greatest of some elements."""
    if not (listed := list(polled(elements))):
        raise RangeError("the collection is empty")
    return select(listed)


def replace_item(whole: Value, index: int, item: Value) -> Value:
    """Return a tuple with another item at one index."""
    return (*whole[:index], item, *whole[index + 1 :])


# ---------------------------------------------------------------- conversion


def make_converter(source: Type, target: Type, narrow: int, span: Span) -> Change | None:
    """Return the function that gives a value another type, or None if every value stays as it is.

    A type of at most `narrow` integers holds no terms.
    """
    match source, target:
        case _ if source == target or isinstance(source, t.Empty):
            return None
        case t.Int(), t.Int():
            return _make_integer_converter(source, target, narrow, span)
        case t.Role(_, _, first), t.NodeId():
            return first.__add__
        case (t.Seq(), t.Seq()) | (t.Bag(), t.Bag()) | (t.Map(), t.Map()):
            each = make_converter(t.parts(source)[-1], t.parts(target)[-1], narrow, span)
            bound = getattr(target, "bound", None)
            return lambda value: check_capacity(map(each, value) if each else value, bound)
        case (t.Option() | t.Tuple() | t.Record(), t.Option() | t.Tuple() | t.Record()):
            return _make_variant_converter(source, target, narrow, span)
        case _:
            return lambda value: convert(value, source, target)


def _make_variant_converter(source: Type, target: Type, narrow: int, span: Span) -> Change | None:
    assert isinstance(source, t.VARIANTS)
    by_case = []
    for case in range(len(t.cases(source))):
        types = zip(t.field_types(source, case), t.field_types(target, case), strict=True)
        by_case.append([make_converter(old, new, narrow, span) for old, new in types])

    def convert_fields(value: Value) -> Value:
        case = value[0]
        fields = zip(by_case[case], value[1:], strict=True)
        return (case, *[change(field) if change else field for change, field in fields])

    changes_a_field = any(map(any, by_case))
    return convert_fields if changes_a_field else None


def _make_integer_converter(source: t.Int, target: t.Int, narrow: int, span: Span) -> Change | None:
    may_be_low = source.low < target.low
    may_be_high = source.high > target.high
    settles = not is_wide_integer(target, narrow)

    def check(value: Number) -> Number:
        is_too_low = may_be_low and value < target.low
        if is_too_low or (may_be_high and value > target.high):
            raise RangeError("the value is out of range")
        return settle(value, "a narrow value", span) if settles and type(value) is Term else value

    return check if may_be_low or may_be_high else None
