"""Compares and sorts held values. Equal bits mean equal values, but nothing else follows from the bits."""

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

_FORALL, _SUM, _SEQ = x.Quantifier.FORALL, x.Quantifier.SUM, x.Quantifier.SEQ


class _Test(enum.Enum):
    """What a generated function says of two values."""

    SAME_SHAPE = enum.auto()
    EQUAL = enum.auto()
    BEFORE = enum.auto()


class Comparer:
    """Builds comparisons of rewritten values of one type, and the `functions` that they call."""

    def __init__(self, builder: Builder) -> None:
        self._b = builder
        self._names: dict[tuple[_Test, Type], str] = {}
        self.functions: list[x.Function] = []

    def _call(self, test: _Test, left: x.Expr, right: x.Expr) -> x.Expr:
        key = test, left.type
        if key not in self._names:
            name = self._names[key] = f"#compare {len(self._names)}"
            a, b = self._b.make_local(left.type), self._b.make_local(left.type)
            if test is _Test.BEFORE:
                body = self._order_parts(a, b)
            elif test is _Test.SAME_SHAPE:
                body = _join([x.equal(a, b), self._compare_parts(test, a, b)])
            else:  # it must not fork on values that differ anyway
                parts = [self.compare_shapes(a, b), self._compare_parts(test, a, b)]
                body = _join([x.equal(a, b), x.conjunction(parts)])
            self.functions.append(
                x.Function(name, ((a.name, a.type), (b.name, b.type)), t.BOOL, body)
            )
        return x.Call(self._names[key], (left, right), t.BOOL)

    # ------------------------------------------------------------ equality

    def compare_shapes(self, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return whether two values are equal apart from their handles. This never forks."""
        if not is_held(left.type):
            return x.equal(left, right)
        return (
            x.TRUE if isinstance(left.type, Handle) else self._call(_Test.SAME_SHAPE, left, right)
        )

    def compare_values(self, left: x.Expr, right: x.Expr) -> x.Expr:
        """Return whether two values are equal."""
        if not is_held(left.type):
            return x.equal(left, right)
        if isinstance(left.type, Handle):
            return Primitive.IS_EQUAL.call(left, right, of=t.BOOL)
        return self._call(_Test.EQUAL, left, right)

    def _compare_parts(self, test: _Test, a: x.Expr, b: x.Expr) -> x.Expr:
        same = self.compare_values if test is _Test.EQUAL else self.compare_shapes
        fold = self._b.fold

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
                return _join(
                    x.conjunction([*tags, *map(same, list_fields(a, case), list_fields(b, case))])
                    for case, tags in _list_cases(a, b)
                )
        return x.conjunction([x.equal(count_items(a), count_items(b)), items])

    def contains(self, among: x.Expr, element: x.Expr) -> x.Expr:
        """Return whether a sequence or a bag has an element. It forks only if none has its bits."""
        op = Op.BAG_HAS if isinstance(among.type, t.Bag) else Op.CONTAINS
        equal = functools.partial(self.compare_values, element)
        has_equal = self._b.fold(x.Quantifier.EXISTS, among, equal)
        return _join([x.Apply(op, (element, among), t.BOOL), has_equal])

    def find(self, among: x.Expr, element: x.Expr) -> x.Expr:
        """Return the first element of a bag that equals a value. Without one it is a range error."""
        equal = functools.partial(self.compare_values, element)
        return self._b.fold(x.Quantifier.CHOOSE, among, equal, element.type)

    # ------------------------------------------------------------ order

    def sort(self, bag: x.Expr) -> x.Expr:
        """Return the elements of a held bag as a sequence in type order. Raises `UnsupportedError`."""
        b, sequence = self._b, t.Seq(get_element_type(bag.type))

        def count_earlier(items: x.Expr, i: x.Expr) -> x.Expr:
            def comes_first(j: x.Expr) -> x.Expr:
                mine, other = get_item(items, i), get_item(items, j)
                is_not_after = x.negation(self._order(mine, other))
                wins_ties = x.Apply(Op.LT, (j, i), t.BOOL)
                return _count_if(x.Cond(wins_ties, is_not_after, self._order(other, mine), t.BOOL))

            return b.fold(_SUM, list_positions(count_items(items)), comes_first, COUNT)

        def arrange(items: x.Expr) -> x.Expr:
            positions, ranked = list_positions(count_items(items)), t.Tuple((COUNT, sequence.of))

            def rank(i: x.Expr) -> x.Expr:
                return x.Make(ranked, (count_earlier(items, i), get_item(items, i)))

            pairs = b.fold(x.Quantifier.BAG, positions, rank, t.Bag(ranked))
            return b.fold(_SEQ, pairs, lambda pair: list_fields(pair, 0)[1], sequence)

        return b.bind(b.fold(_SEQ, bag, lambda element: element, sequence), arrange)

    def _order(self, a: x.Expr, b: x.Expr) -> x.Expr:
        """Return whether one value comes before another in a bag."""
        if isinstance(a.type, Handle):
            return x.negation(Primitive.IS_AT_MOST.call(b, a, of=t.BOOL))
        if isinstance(a.type, t.SCALARS):
            return x.Apply(Op.LT, (a, b), t.BOOL)
        return self._call(_Test.BEFORE, a, b)

    def _order_parts(self, a: x.Expr, b: x.Expr) -> x.Expr:
        of = a.type
        if not is_held(of):
            first = self._b.fold(
                x.Quantifier.CHOOSE, x.Make(t.Bag(of), (a, b)), lambda _: x.TRUE, of
            )
            return x.negation(x.equal(first, b))
        if not isinstance(of, t.VARIANTS):
            raise UnsupportedError(f"the order of values of the type {t.show(of)}")
        result: x.Expr = x.FALSE
        for case in reversed(range(len(t.cases(of)))):
            within: x.Expr = x.FALSE
            for mine, other in zip(
                list_fields(a, case)[::-1], list_fields(b, case)[::-1], strict=True
            ):
                is_tie = x.negation(self._order(other, mine))
                within = _join([self._order(mine, other), x.conjunction([is_tie, within])])
            if len(t.cases(of)) == 1:
                return within
            is_mine, is_other = x.IsCase(a, case), x.IsCase(b, case)
            later = x.conjunction([x.negation(is_other), result])
            result = x.Cond(is_mine, _join([x.negation(is_other), within]), later, t.BOOL)
        return result


def _list_cases(a: x.Expr, b: x.Expr) -> list[tuple[int, list[x.Expr]]]:
    """Return each case of a variant, with the conditions under which two values both have it."""
    assert isinstance(a.type, t.VARIANTS)
    count = len(t.cases(a.type))
    return [(n, [x.IsCase(a, n), x.IsCase(b, n)] if count > 1 else []) for n in range(count)]


def _count_if(condition: x.Expr) -> x.Expr:
    return x.Cond(condition, x.number(1), x.number(0), COUNT)


def _join(alternatives: Iterable[x.Expr]) -> x.Expr:
    """Return a disjunction that evaluates its parts in order."""
    return functools.reduce(lambda a, b: x.Apply(Op.OR, (a, b), t.BOOL), alternatives)
