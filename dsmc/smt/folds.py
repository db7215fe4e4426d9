"""Quantifiers, comprehensions and sums: every element that a domain may have is looked at."""

from __future__ import annotations

import functools
from collections.abc import Generator, Sequence
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.expr import Quantifier
from dsmc.ir.ops import Op
from dsmc.ir.types import Type, Value
from dsmc.smt import scalar as sc
from dsmc.smt import sequences
from dsmc.smt import values as v
from dsmc.smt.context import Context, World
from dsmc.smt.operators import changed, index_of, is_unselected
from dsmc.smt.scalar import Number, Truth
from dsmc.smt.values import Symbolic, Unsupported

#: Fields of a record by their places, each with its value.
Known: TypeAlias = tuple[tuple[int, Value], ...]


class Member(Frozen):
    """An element that a domain may have: `there` says when, `count` how often it has it then."""

    value: Symbolic
    there: Truth
    count: Number = 1


def members(at: Context, domain: x.Expr, world: World, among: Known = ()) -> list[Member]:
    """The elements of a domain in the order in which they are gone through; of records only those that have
    the `among` in their fields.
    """
    if isinstance(domain, x.Lit) and isinstance(domain.type, t.Set):
        return _list_literal(domain.type.of, domain.value, among)
    value = at.value(domain, world)
    fields, wanted = tuple(place for place, _ in among), tuple(one for _, one in among)
    match v.form(domain.type):
        case t.Set(of):
            all_, places = v.constants(of), _group_places(domain.type, None, fields).get(wanted, ())
            found = [Member(all_[n], value[n]) for n in places]
        case t.Bag(of):
            selection = v.get_selection(of)
            all_ = selection.constants if selection else v.constants(of)
            places = _group_places(domain.type, selection, fields).get(wanted, ())
            found = [Member(all_[n], sc.less(0, value[n]), value[n]) for n in places]
        case t.Seq():
            length, places = value
            found = [Member(place, sc.less(n, length)) for n, place in enumerate(places)]
        case _:
            raise AssertionError(domain.type)
    return [member for member in found if member.there is not False]


def _list_literal(of: t.Type, values: frozenset[Value], among: Known) -> list[Member]:
    """Return the members of a literal set without listing its type, which may be huge."""
    matching = (
        value for value in values if all(value[1 + place] == wanted for place, wanted in among)
    )
    return [Member(v.constant(of, value), there=True) for value in t.sort_set(of, matching)]


@functools.lru_cache(256)
def _group_places(
    domain: t.Set | t.Bag, selection: v.Selection | None, fields: tuple[int, ...]
) -> dict[Value, list[int]]:
    """Return the places of a domain's elements in the order of a loop, by the values of some fields."""
    elements = list(enumerate(selection.values if selection else v.universe(domain.of)))
    if isinstance(domain, t.Bag):
        elements.sort(key=lambda pair: t.sort_key(domain.of, pair[1]))
    groups: dict[Value, list[int]] = {}
    for place, element in elements:
        groups.setdefault(tuple(element[1 + n] for n in fields), []).append(place)
    return groups


def _known(binder: x.Binder, world: World) -> Known:
    """What a binder first asks of the fields of a record: of thousands of messages few are from one node to
    another.
    """
    if not isinstance(binder.type, t.Record):
        return ()
    found = []
    for part in x.conjuncts(binder.where):
        match part:
            case x.Apply(Op.EQ, (x.Field(x.Local(binder.name), _, place), other)) | x.Apply(
                Op.IN, (x.Field(x.Local(binder.name), _, place), x.Make(args=(other,)))
            ) if (value := _find_constant(other, binder, world)) is not None:
                found.append((place, value))
            case _:
                break
    return tuple(found)


def _find_constant(e: x.Expr, binder: x.Binder, world: World) -> Value | None:
    """Return the value of a literal, or of a name from outside a binder if that is known."""
    if isinstance(e, x.Local) and e.name != binder.name:
        value = world.names.get(e.name)
        if all(map(sc.known, v.leaves(value))):
            return v.plain(e.type, value, lambda scalar: scalar)
    return e.value if isinstance(e, x.Lit) else None


class _Case(Frozen):
    """What binders are bound to: when it is so, and how often."""

    there: Truth
    count: Number
    world: World


def _cases(at: Context, binders: Sequence[x.Binder], case: _Case) -> Generator[_Case, None, None]:
    if not binders:
        yield case
        return
    first, *rest = binders
    for member in members(at, first.domain, case.world, _known(first, case.world)):
        world = case.world.with_name(first.name, member.value)
        with at.assuming(member.there):
            there = sc.both((member.there, at.value(first.where, world)))
        if there is not False:
            with at.assuming(there):
                inner = _Case(
                    sc.both((case.there, there)), sc.times(case.count, member.count), world
                )
                yield from _cases(at, rest, inner)


def fold(at: Context, e: x.Fold, world: World) -> Symbolic:
    """The value of a fold."""
    in_order = e.quantifier is Quantifier.CHOOSE or isinstance(e.type, t.Seq)
    if in_order and any(v.form(b.domain.type) is not b.domain.type for b in e.binders):
        raise Unsupported("the element order of a bag over a large type")
    match e.quantifier:
        case Quantifier.THE | Quantifier.CHOOSE:
            return _chosen(at, e, world)
        case Quantifier.FORALL | Quantifier.EXISTS:
            return _quantified(at, e, world)
    found = [
        (case.there, case.count, at.value(e.body, case.world))
        for case in _cases(at, e.binders, _Case(True, 1, world))
    ]
    match e.quantifier:
        case Quantifier.SUM:
            return sc.total([_multiply(*one) for one in found])
        case Quantifier.MIN | Quantifier.MAX:
            at.refuse(sc.negated(sc.either(p for p, _, _ in found)))
            return _extreme(e.quantifier, [(p, value) for p, _, value in found])
        case _:
            return _collected(e.type, found)


def _multiply(there: Truth, count: Number, value: Number) -> Number:
    """Return what an element adds to a sum. Without a needless test of its count, that stays linear."""
    product = sc.times(count, value)
    return product if there is sc.less(0, count) else sc.chosen(there, product, 0)


def _quantified(at: Context, e: x.Fold, world: World) -> Truth:
    """In order, and only as long as nothing has decided it: `open_` says when each part has not."""
    every = e.quantifier is Quantifier.FORALL
    open_: list[Truth] = []
    cases = _cases(at, e.binders, _Case(True, 1, world))
    while False not in open_[-1:]:
        errors = len(at.errors)
        case = next(cases, None)
        value = case is None or at.value(e.body, case.world)
        if len(at.errors) > errors:
            at.matters(errors, sc.both(open_))
        if case is None:
            break
        open_.append(sc.negated(sc.both((case.there, sc.negated(value) if every else value))))
    cases.close()
    return sc.both(open_) if every else sc.negated(sc.both(open_))


def _chosen(at: Context, e: x.Fold, world: World) -> Symbolic:
    name, of = e.binders[0].name, e.type
    fits: list[tuple[Truth, Symbolic]] = []
    errors = len(at.errors)

    def ignore_errors_after_a_fit() -> None:
        """`choose` evaluates nothing after the first value that fits."""
        nonlocal errors
        if e.quantifier is Quantifier.CHOOSE and len(at.errors) > errors:
            at.matters(errors, sc.negated(sc.either(is_it for is_it, _ in fits)))
        errors = len(at.errors)

    for case in _cases(at, e.binders, _Case(True, 1, world)):
        is_it = sc.both((case.there, at.value(e.body, case.world)))
        ignore_errors_after_a_fit()
        if is_it is not False:
            fits.append((is_it, case.world.names[name]))
    ignore_errors_after_a_fit()
    at.refuse(sc.negated(sc.either(is_it for is_it, _ in fits)))
    if not fits:
        return v.constant(of, t.default(of))
    found = fits[-1][1]
    for is_it, value in reversed(fits[:-1]):
        found = v.chosen(of, is_it, value, found)
    if e.quantifier is Quantifier.THE:
        at.refuse(
            sc.either(
                sc.both((is_it, sc.negated(v.equal(of, value, found)))) for is_it, value in fits
            )
        )
    return found


def _extreme(quantifier: Quantifier, found: list[tuple[Truth, Number]]) -> Number:
    """The least or the greatest of the numbers that are there."""
    best: Number = 0
    any_: Truth = False
    for there, value in found:
        better = sc.less(value, best) if quantifier is Quantifier.MIN else sc.less(best, value)
        takes = sc.both((there, sc.either((sc.negated(any_), better))))
        best, any_ = sc.chosen(takes, value, best), sc.either((any_, there))
    return best


# ---------------------------------------------------------------- collections


def _collected(type: Type, found: list[tuple[Truth, Number, Symbolic]]) -> Symbolic:
    match v.form(type):
        case t.Map():
            assert all(there is True for there, _, _ in found)
            return tuple(value for _, _, value in found)
        case t.Bag(of):
            bag: Symbolic = (0,) * len(v.list_counted(of))
            for there, count, value in found:
                if is_unselected(of, value) is not False:
                    raise Unsupported(v.UNSELECTED)
                bag = changed(of, bag, value, sc.chosen(there, count, 0))
            return bag
        case _:
            once = all(sc.known(count) and count == 1 for _, count, _ in found)
            if isinstance(v.form(type), t.Seq) and not once:
                raise Unsupported("a sequence made of the elements of a bag")
            return collection(type, [(there, value) for there, _, value in found])


def collection(type: Type, found: Sequence[tuple[Truth, Symbolic]]) -> Symbolic:
    """A set, bag or sequence of the values that are there."""
    match v.form(type):
        case t.Set(of):
            return _set(of, found)
        case t.Bag(of):
            return _collected(type, [(there, 1, value) for there, value in found])
        case t.Seq(of):
            sequence: Symbolic = (0, ())
            for there, value in found:
                sequence = sequences.appended(of, sequence, there, value)
            return sequence
        case _:
            raise AssertionError(type)


def _set(of: Type, found: Sequence[tuple[Truth, Symbolic]]) -> Symbolic:
    has: list[list[Truth]] = [[] for _ in v.universe(of)]
    for there, value in found:
        for n, is_it in index_of(of, value):
            has[n].append(sc.both((there, is_it)))
    return tuple(map(sc.either, has))
