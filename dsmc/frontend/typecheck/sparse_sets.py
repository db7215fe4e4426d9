"""Operations on sets of large types, expressed on the bag of distinct elements that represents one."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.source import Span
from dsmc.frontend.typecheck import conversion
from dsmc.frontend.typecheck.scope import Scope
from dsmc.frontend.typecheck.sharing import evaluate_first, share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import UNBOUNDED, join_all


def unwrap(e: x.Expr) -> x.Expr:
    """The bag of a sparse set; any other value as it is."""
    return x.Field(e, 0, 0, t.parts(e.type)[0]).at(e.span) if t.is_sparse(e.type) else e


def from_bag(bag: x.Expr) -> x.Expr:
    """The set of the elements of an unbounded bag."""
    return _wrap(x.Apply(Op.BAG_DISTINCT, (bag,), bag.type))


def _wrap(bag: x.Expr) -> x.Expr:
    return x.Make(t.set_of(t.parts(bag.type)[0]), (bag,))


def join_sets(types: Sequence[t.Type]) -> t.Type | None:
    """The common type of several set types, in either representation."""
    elements = [of for of in map(t.element_of, types) if of is not None]
    common = join_all(elements) if len(elements) == len(types) else None
    return common and t.set_of(common)


def convert(scope: Scope, e: x.Expr, to: t.Type, span: Span) -> x.Expr:
    """Convert a set to another type of set, where at least one of the two is sparse."""
    source = t.element_of(e.type)
    target = t.element_of(to)
    assert source is not None
    assert target is not None
    if source == t.EMPTY:
        return x.Lit(t.default(to), to)
    element = x.Local(scope.fresh("element"), source)
    binders = (x.Binder(element.name, source, unwrap(e), x.TRUE),)
    body = conversion.convert(scope, element, target, span, "each element")
    if isinstance(to, t.Set):
        return x.Fold(x.Quantifier.SET, binders, body, to)
    return _wrap(x.Fold(x.Quantifier.BAG, binders, body, t.Bag(target)))


def update(of: x.Expr, element: x.Expr, *, adds: bool) -> x.Expr:
    """The set with, or without, one element."""
    bag = unwrap(of)
    present = x.Apply(Op.BAG_HAS, (element, bag), t.BOOL)
    changed = _wrap(x.Apply(Op.BAG_ADD if adds else Op.BAG_REMOVE, (bag, element), bag.type))
    return x.Cond(x.negation(present) if adds else present, changed, of, of.type)


def apply(scope: Scope, symbol: str, args: Sequence[x.Expr]) -> x.Expr | None:
    """Apply a set operator, with at least one sparse operand. Return None if it does not apply."""
    common = join_sets([arg.type for arg in args])
    if common is None:
        return None
    sets = tuple(conversion.convert(scope, arg, common, arg.span) for arg in args)
    bags = tuple(map(unwrap, sets))
    bag_type = bags[0].type
    element = x.Local(scope.fresh("element"), t.parts(bag_type)[0])

    def filter_set(among: x.Expr, *, keeps_common: bool) -> x.Expr:
        def select(right: x.Expr) -> x.Expr:
            is_in_right = x.Apply(Op.BAG_HAS, (element, right), t.BOOL)
            where = is_in_right if keeps_common else x.negation(is_in_right)
            binder = x.Binder(element.name, element.type, unwrap(among), where)
            return _wrap(x.Fold(x.Quantifier.BAG, (binder,), element, bag_type))

        return evaluate_first(scope, select, bags[-1])

    match symbol:
        case "len" | "count":
            return x.Apply(Op.BAG_LEN, bags, t.Int(0, UNBOUNDED))
        case "==" | "!=":
            return x.Apply(Op.EQ if symbol == "==" else Op.NE, sets, t.BOOL)
        case "subset":
            return share(
                scope, lambda left: x.equal(left, filter_set(left, keeps_common=True)), sets[0]
            )
        case "intersect":
            return filter_set(sets[0], keeps_common=True)
        case "minus":
            return filter_set(sets[0], keeps_common=False)
        case "union":
            return from_bag(x.merge_bags(bags, element, scope.fresh("operand")))
    return None
