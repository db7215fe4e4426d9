"""The types that hold handles, and the code that goes through the integers of a value.

A value is *held* if each of its wide integers is a handle, and otherwise *plain*.

Example: the held form of `seq<(bool, 0..1000000)>` is `seq<(bool, Handle)>`. The keys of a map and the
elements of a dense set are positions in memory, so they always stay plain.
"""

from __future__ import annotations

import functools
import itertools
from collections.abc import Callable, Iterator
from typing import TypeAlias

from dsmc.backends.handles.interface import HANDLE, Handle
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.types import Type
from dsmc.ir.width import has_wide_integer

#: Returns the new code for an integer, given its code, its type in the spec and the type that it gets.
Leaf: TypeAlias = Callable[[x.Expr, t.Int, t.Int], x.Expr]
COUNT = t.Int(0, UNBOUNDED)


@functools.cache
def is_held(of: Type) -> bool:
    """Return whether a rewritten type has a handle."""
    return any(isinstance(part, Handle) for part in t.inside(of))


@functools.cache
def hold_type(of: Type, narrow: int) -> Type:
    """Return the type in which each range of more than `narrow` integers is a handle."""

    def hold_fields(fields: tuple[tuple[str, Type], ...]) -> tuple[tuple[str, Type], ...]:
        return tuple((name, hold_type(own, narrow)) for name, own in fields)

    if not has_wide_integer(of, narrow):
        return of
    match of:
        case t.Option() | t.Seq() | t.Bag():
            return replace(of, of=hold_type(of.of, narrow))
        case t.Tuple(items):
            return t.Tuple(tuple(hold_type(item, narrow) for item in items))
        case t.Record():
            return replace(of, fields=hold_fields(of.fields))
        case t.Message(kinds):
            return replace(of, kinds=tuple(replace(k, fields=hold_fields(k.fields)) for k in kinds))
        case t.Map(key, value):
            return t.Map(key, hold_type(value, narrow))
    return HANDLE


def get_element_type(of: Type) -> Type:
    """Return the type of the elements of a collection, or of the values of a map."""
    return t.parts(of)[-1]


def list_fields(value: x.Expr, case: int) -> list[x.Expr]:
    """Return the fields of one case of a variant."""
    assert isinstance(value.type, t.VARIANTS)
    return [x.Field(value, case, n, of) for n, of in enumerate(t.field_types(value.type, case))]


def get_item(whole: x.Expr, key: x.Expr) -> x.Expr:
    """Return an entry of a map, or an element of a sequence."""
    op = Op.GET if isinstance(whole.type, t.Map) else Op.AT
    return x.Apply(op, (whole, key), get_element_type(whole.type))


def count_items(whole: x.Expr) -> x.Expr:
    """Return the length of a sequence, or the size of a bag."""
    return x.Apply(Op.LEN if isinstance(whole.type, t.Seq) else Op.BAG_LEN, (whole,), COUNT)


def list_positions(length: x.Expr) -> x.Expr:
    """Return the domain of the positions in a sequence of some length."""
    last = x.Apply(Op.SUB, (length, x.number(1)), t.Int(-1, COUNT.high))
    return x.Apply(Op.RANGE, (x.number(0), last), t.Set(COUNT))


class Builder:
    """Builds code with new local names. A range of more than `narrow` integers is wide."""

    def __init__(self, narrow: int) -> None:
        self.narrow = narrow
        self._numbers = itertools.count()

    def make_local(self, of: Type) -> x.Local:
        """Return a name that no other code has."""
        return x.Local(f"#{next(self._numbers)}", of)

    def bind(self, value: x.Expr, use: Callable[[x.Expr], x.Expr]) -> x.Expr:
        """Evaluate an expression once, for code that may use it often or not at all."""
        if isinstance(value, x.Local | x.Lit | x.Global):
            return use(value)
        local = self.make_local(value.type)
        body = use(local)
        return x.Let(local.name, value, body, body.type)

    def fold(
        self,
        quantifier: x.Quantifier,
        domain: x.Expr,
        body: Callable[[x.Expr], x.Expr],
        of: Type = t.BOOL,
    ) -> x.Expr:
        """Return a fold with one binder."""
        local = self.make_local(get_element_type(domain.type))
        return x.Fold(
            quantifier, (x.Binder(local.name, local.type, domain, x.TRUE),), body(local), of
        )

    def map_integers(
        self, value: x.Expr, source: Type, target: Type, made: Type, leaf: Leaf
    ) -> x.Expr:
        """Convert a value from one type of the spec to another, with `leaf` for its wide integers.

        The value may be held or plain. The result has the type `made`, which is the target or holds it.
        """
        if not has_wide_integer(source, self.narrow) and not isinstance(source, t.Int):
            # The value is plain, so an ordinary conversion can give it the form of the target.
            value = value if source == target else x.Convert(value, target)
            source = target
        if not (has_wide_integer(source, self.narrow) or has_wide_integer(target, self.narrow)):
            return value if source == target else x.Convert(value, target)

        def map_element(element: x.Expr) -> x.Expr:
            old, new, own = map(get_element_type, (source, target, made))
            return self.map_integers(element, old, new, own, leaf)

        def map_entries(keys: x.Expr, whole: x.Expr) -> x.Expr:
            return self.fold(
                x.Quantifier.MAP, keys, lambda key: map_element(get_item(whole, key)), made
            )

        match source, target:
            case t.Int() as old, t.Int() as new:
                return leaf(value, old, new)
            case t.Map(key), _:
                return self.bind(value, functools.partial(map_entries, x.whole(key)))
            case t.Bag(), _:
                return self.fold(x.Quantifier.BAG, value, map_element, made)
            case t.Seq(), _:  # only a conversion checks the capacity of a sequence
                unbounded = t.Seq(get_element_type(made))
                return x.Convert(self.fold(x.Quantifier.SEQ, value, map_element, unbounded), made)
        return self.bind(value, lambda whole: self._map_cases(whole, source, target, made, leaf))

    def _map_cases(
        self, value: x.Expr, source: Type, target: Type, made: Type, leaf: Leaf
    ) -> x.Expr:
        """Apply `map_integers` to the fields of a variant, whichever case it has."""
        assert isinstance(source, t.VARIANTS)

        def map_case(case: int) -> x.Expr:
            types = (t.field_types(of, case) for of in (source, target, made))
            fields = []
            for field, old, new, held in zip(list_fields(value, case), *types, strict=True):
                fields.append(self.map_integers(field, old, new, held, leaf))
            return x.Make(made, tuple(fields), case)

        *earlier, last = range(len(t.cases(source)))
        result = map_case(last)
        for case in reversed(earlier):
            result = x.Cond(x.IsCase(value, case), map_case(case), result, made)
        return result

    def visit_integers(
        self,
        value: x.Expr,
        of: Type,
        visit: Callable[[x.Expr, t.Int], s.Block],
        order: Callable[[x.Expr, Type], x.Expr] = lambda collection, _: collection,
    ) -> Iterator[s.Statement]:
        """Yield code that runs `visit` on each wide integer of a value, whose type in the spec is given.

        `order` returns the elements of a bag in the order in which to visit them.
        """

        def visit_part(part: x.Expr, part_type: Type) -> s.Block:
            return tuple(self.visit_integers(part, part_type, visit, order))

        if not has_wide_integer(of, self.narrow):
            return
        match of:
            case t.Int():
                yield from visit(value, of)
            case t.Map(key, part_type):
                each = self.make_local(key)
                yield s.For(
                    each.name, key, x.whole(key), visit_part(get_item(value, each), part_type)
                )
            case t.Seq(part_type) | t.Bag(part_type):
                each = self.make_local(get_element_type(value.type))
                elements = order(value, of) if isinstance(of, t.Bag) else value
                yield s.For(each.name, each.type, elements, visit_part(each, part_type))
            case t.Option() | t.Tuple() | t.Record() | t.Message():
                for case in range(len(t.cases(of))):
                    fields = zip(list_fields(value, case), t.field_types(of, case), strict=True)
                    body = tuple(statement for field in fields for statement in visit_part(*field))
                    if body and len(t.cases(of)) > 1:
                        yield s.If(x.IsCase(value, case), body)
                    else:
                        yield from body
