"""Compares and sorts held values. Equal bits mean equal values, but nothing else follows from the bits.

Example: `(ok, a)` and `(ok, b)` have the same *shape*, since they differ only in their handles. They are
equal exactly where `a == b`, so that test forks. `(failed, b)` has another shape, and needs no fork.

The bits only ever serve as a shortcut to "equal". Every other answer comes from a test on the terms.
"""

from __future__ import annotations

import enum
import functools
from collections.abc import Iterable

from dsmc.backends.handles.interface import Handle, Primitive
from dsmc.backends.handles.values import (
    COUNT,
    Builder,
    count_items,
    get_element_type,
    get_item,
    is_held,
    list_fields,
    list_positions,
)
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.types import Type

_FORALL = x.Quantifier.FORALL
_SUM = x.Quantifier.SUM
_SEQ = x.Quantifier.SEQ


class _Test(enum.Enum):
    """What a generated function says of two values."""

    SAME_SHAPE = enum.auto()
    EQUAL = enum.auto()
    BEFORE = enum.auto()


class Comparer:
    """Builds comparisons of rewritten values of one type, and the `functions` that they call."""

    def __init__(self, builder: Builder) -> None:
        self._builder = builder
        self._names: dict[tuple[_Test, Type], str] = {}
        self.functions: list[x.Function] = []

    def _call(self, test: _Test, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return a call of the function for a test, which is defined once for each type."""
        key = test, left.type
        if key not in self._names:
            self._names[key] = f"#compare {len(self._names)}"
            self.functions.append(self._define(self._names[key], test, left.type))
        return x.Call(self._names[key], (left, right), t.BOOL)

    def _define(self, name: str, test: _Test, of: Type) -> x.Function:
        a = self._builder.make_local(of)
        b = self._builder.make_local(of)
        has_same_bits = x.equal(a, b)
        if test is _Test.BEFORE:
            body = self._order_parts(a, b)
        elif test is _Test.SAME_SHAPE:
            body = _disjoin([has_same_bits, self._compare_parts(test, a, b)])
        else:
            # The shapes come first, so that it does not fork on values that differ anyway.
            parts = [self.compare_shapes(a, b), self._compare_parts(test, a, b)]
            body = _disjoin([has_same_bits, x.conjunction(parts)])
        return x.Function(name, ((a.name, of), (b.name, of)), t.BOOL, body)

    # ------------------------------------------------------------ equality

    def compare_shapes(self, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return whether two values are equal apart from their handles. This never forks."""
        if not is_held(left.type):
            return x.equal(left, right)
        if isinstance(left.type, Handle):
            return x.TRUE
        return self._call(_Test.SAME_SHAPE, left, right)

    def compare_values(self, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return whether two values are equal."""
        if not is_held(left.type):
            return x.equal(left, right)
        if isinstance(left.type, Handle):
            return Primitive.IS_EQUAL.call(left, right, of=t.BOOL)
        return self._call(_Test.EQUAL, left, right)

    def _compare_parts(self, test: _Test, a: x.Expr, b: x.Expr) -> x.Expr:
        """Return whether two compound values agree part by part, in their values or in their shapes."""
        same = self.compare_values if test is _Test.EQUAL else self.compare_shapes
        fold = self._builder.fold

        def compare_items(keys: x.Expr) -> x.Expr:
            return fold(_FORALL, keys, lambda key: same(get_item(a, key), get_item(b, key)))

        def count_copies(bag: x.Expr, element: x.Expr) -> x.Expr:
            return fold(_SUM, bag, lambda other: _count_if(same(element, other)), COUNT)

        match a.type:
            case t.Map(key):
                return compare_items(x.whole(key))
            case t.Seq():
                items = compare_items(list_positions(count_items(a)))
            case t.Bag():
                items = fold(_FORALL, a, lambda e: x.equal(count_copies(a, e), count_copies(b, e)))
            case _:
                return _disjoin(
                    x.conjunction([*tags, *map(same, list_fields(a, case), list_fields(b, case))])
                    for case, tags in _list_cases(a, b)
                )
        return x.conjunction([x.equal(count_items(a), count_items(b)), items])

    def contains(self, among: x.Expr, element: x.Expr) -> x.Expr:
        """Return whether a sequence or a bag has an element. It forks only if none has its bits."""
        op = Op.BAG_HAS if isinstance(among.type, t.Bag) else Op.CONTAINS
        equal = functools.partial(self.compare_values, element)
        has_equal = self._builder.fold(x.Quantifier.EXISTS, among, equal)
        return _disjoin([x.Apply(op, (element, among), t.BOOL), has_equal])

    def find(self, among: x.Expr, element: x.Expr) -> x.Expr:
        """Return the first element of a bag that equals a value. Without one it is a range error."""
        equal = functools.partial(self.compare_values, element)
        return self._builder.fold(x.Quantifier.CHOOSE, among, equal, element.type)

    # ------------------------------------------------------------ order

    def sort(self, bag: x.Expr) -> x.Expr:
        """Return the elements of a held bag as a sequence in type order. Raises `UnsupportedError`."""
        builder = self._builder
        sequence = t.Seq(get_element_type(bag.type))
        ranked = t.Tuple((COUNT, sequence.of))

        def arrange(items: x.Expr) -> x.Expr:
            def pair_with_rank(position: x.Expr) -> x.Expr:
                return x.Make(ranked, (self._rank(items, position), get_item(items, position)))

            # A bag is sorted by its bits, and so these pairs are sorted by their ranks.
            positions = list_positions(count_items(items))
            pairs = builder.fold(x.Quantifier.BAG, positions, pair_with_rank, t.Bag(ranked))
            return builder.fold(_SEQ, pairs, lambda pair: list_fields(pair, 0)[1], sequence)

        unsorted = builder.fold(_SEQ, bag, lambda element: element, sequence)
        return builder.bind(unsorted, arrange)

    def _rank(self, items: x.Expr, position: x.Expr) -> x.Expr:
        """Return how many items of a sequence come before the one at a position, in a stable sort."""
        item = get_item(items, position)

        def count_if_earlier(other_position: x.Expr) -> x.Expr:
            other = get_item(items, other_position)
            is_not_after = x.negation(self._order(item, other))
            is_before = self._order(other, item)
            wins_ties = x.Apply(Op.LT, (other_position, position), t.BOOL)
            return _count_if(x.Cond(wins_ties, is_not_after, is_before, t.BOOL))

        return self._builder.fold(_SUM, list_positions(count_items(items)), count_if_earlier, COUNT)

    def _order(self, a: x.Expr, b: x.Expr) -> x.Expr:
        """Return whether one value comes before another in a bag."""
        if isinstance(a.type, Handle):
            return x.negation(Primitive.IS_AT_MOST.call(b, a, of=t.BOOL))
        if isinstance(a.type, t.SCALARS):
            return x.Apply(Op.LT, (a, b), t.BOOL)
        return self._call(_Test.BEFORE, a, b)

    def _order_parts(self, a: x.Expr, b: x.Expr) -> x.Expr:
        """Return whether a compound value comes before another: by its case, and then by its fields."""
        of = a.type
        if not is_held(of):
            both = x.Make(t.Bag(of), (a, b))
            least = self._builder.fold(x.Quantifier.CHOOSE, both, lambda _: x.TRUE, of)
            return x.negation(x.equal(least, b))
        if not isinstance(of, t.VARIANTS):
            raise UnsupportedError(f"the order of values of the type {t.show(of)}")
        if len(t.cases(of)) == 1:
            return self._order_fields(a, b, 0)

        # The test for a case runs only if neither value has an earlier one.
        result: x.Expr = x.FALSE
        for case in reversed(range(len(t.cases(of)))):
            b_is_later = x.negation(x.IsCase(b, case))
            in_this_case = _disjoin([b_is_later, self._order_fields(a, b, case)])
            in_later_case = x.conjunction([b_is_later, result])
            result = x.Cond(x.IsCase(a, case), in_this_case, in_later_case, t.BOOL)
        return result

    def _order_fields(self, a: x.Expr, b: x.Expr, case: int) -> x.Expr:
        """Return whether a value comes before another of the same case, lexicographically."""
        fields = list(zip(list_fields(a, case), list_fields(b, case), strict=True))
        result: x.Expr = x.FALSE
        for left, right in reversed(fields):
            is_not_after = x.negation(self._order(right, left))
            result = _disjoin([self._order(left, right), x.conjunction([is_not_after, result])])
        return result


def _list_cases(a: x.Expr, b: x.Expr) -> list[tuple[int, list[x.Expr]]]:
    """Return each case of a variant, with the conditions under which two values both have it."""
    assert isinstance(a.type, t.VARIANTS)
    count = len(t.cases(a.type))
    return [(n, [x.IsCase(a, n), x.IsCase(b, n)] if count > 1 else []) for n in range(count)]


def _count_if(condition: x.Expr) -> x.Expr:
    return x.Cond(condition, x.number(1), x.number(0), COUNT)


def _disjoin(alternatives: Iterable[x.Expr]) -> x.Expr:
    """Return a disjunction that evaluates its parts in order."""
    return functools.reduce(lambda a, b: x.Apply(Op.OR, (a, b), t.BOOL), alternatives)
