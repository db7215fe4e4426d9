"""Parameters that are in a set, or a part of something in one: its members are gone through, and not all
values of a type. Of `p in 0..1000, q in 0..1000` with `(p, q) in pairs`, only the pairs are looked at.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.joining import is_in, same
from dsmc.ir.ops import Op
from dsmc.ir.simplify import simplify
from dsmc.ir.system import Param
from dsmc.ir.total import fits

#: To try so many values is as fast as to go through a set.
FEW = 32


def gathered(
    tests: Iterable[x.Expr], chosen: Param | s.Pick, is_known: Callable[[x.Expr], bool]
) -> x.Expr | None:
    """The values of the domain for which a test may be true that asks whether something is in a set which
    `is_known` by then; None if there is no such test, or there are few values.
    """
    if (t.size(chosen.type) or FEW) <= FEW or not isinstance(chosen.domain.type, t.Set):
        return None
    for test in tests:
        match test:
            case x.Apply(Op.IN, (asked, among)) if is_known(among):
                found = _among(asked, among, chosen, is_known)
                if found is not None:
                    return simplify(found)
    return None


def one_by_one(test: x.Expr) -> x.Expr:
    """Whether a tuple or record is in a set of narrower ones is asked of each: there are few, and of the type
    of the first there may be millions of values.
    """
    match test:
        case x.Apply(Op.IN, (x.Make() as asked, x.Convert(among))) if isinstance(among.type, t.Set):
            member = x.Local("in", among.type.of)
            equal = [same(of, part) for part, of in _parts(asked, member)]
            binder = x.Binder(member.name, member.type, among, x.TRUE)
            return simplify(x.Fold(x.Quantifier.EXISTS, (binder,), x.conjunction(equal), t.BOOL))
        case _:
            return test


def _among(
    asked: x.Expr, among: x.Expr, chosen: Param | s.Pick, is_known: Callable[[x.Expr], bool]
) -> x.Expr | None:
    """What is chosen, of those members whose other parts are as they are asked for."""
    if isinstance(among, x.Convert):  # to a type with more values: there are as many members
        among = among.of
    assert isinstance(among.type, t.Set)
    member = x.Local(f"in {chosen.name}", among.type.of)
    parts = list(_parts(asked, member))
    own = next((of for part, of in parts if part == x.Local(chosen.name, chosen.type)), None)
    if own is None:
        return None
    equal = [same(of, part) for part, of in parts if is_known(part)]
    if not (_is_all(chosen.domain, chosen.type) and fits(own.type, chosen.type)):
        equal.append(is_in(own, chosen.domain))
    binder = x.Binder(member.name, member.type, among, x.conjunction(equal))
    value = x.Convert(own, chosen.type)
    return x.Fold(x.Quantifier.SET, (binder,), value, t.Set(chosen.type))


def _parts(asked: x.Expr, member: x.Expr) -> Iterator[tuple[x.Expr, x.Expr]]:
    """What is asked for, with what it is in a member: the fields of a value with one case, or all of it."""
    match asked, member.type:
        case x.Make(_, args), t.Tuple() | t.Record():
            types = t.field_types(member.type, 0)
            for place, (arg, of) in enumerate(zip(args, types, strict=True)):
                yield arg, x.Field(member, 0, place, of)
        case _:
            yield asked, member


def _is_all(domain: x.Expr, type: t.Type) -> bool:
    """Has the domain each value of a type?"""
    match domain:
        case x.Lit(values):
            return len(values) == t.size(type)
        case _:
            return domain == x.whole(type)
