"""Operators: which one is meant, and that it goes with what it is given."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from decimal import Decimal
from functools import partial

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, sparse_sets
from dsmc.frontend.typecheck.conversion import (
    OPEN,
    POISON,
    as_only_node,
    convert,
    poisoned,
    suggest_option,
)
from dsmc.frontend.typecheck.expressions import binding, in_flight, partial_maps
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.sharing import evaluate_first, share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import exists
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import OPS, WRITTEN, Form, Op
from dsmc.ir.signatures import MAX_RESULT_BITS, join
from dsmc.ir.types import Type
from dsmc.ir.width import count_elements


def apply(scope: Scope, spelling: tuple[Form, str], args: list[x.Expr], span: Span) -> x.Expr:
    """The operator written so that fits the arguments, applied to them."""
    if any(isinstance(a.type, t.Unknown) for a in args):
        return POISON
    given = tuple(a.type for a in args)
    for op in WRITTEN[spelling]:
        signature = OPS[op].rule(given)
        if signature is not None:
            wanted = zip(args, signature.params, strict=True)
            converted = tuple(convert(scope, a, p, a.span) for a, p in wanted)
            applied = x.Apply(op, converted, signature.result).at(span)
            return _bounded(scope, applied) if op in _ARITHMETIC else applied
    if any(map(t.is_sparse, given)) and (found := sparse_sets.apply(scope, spelling[1], args)):
        return found.at(span)
    from dsmc.frontend.typecheck.expressions import extrema

    if spelling[1] in ("min", "max") and (found := extrema.select(scope, spelling[1], args, span)):
        return found
    if all(isinstance(of, t.Role) for of in given) and len(set(given)) > 1:
        nodes = [convert(scope, a, scope.node_type(), a.span) for a in args]
        return apply(scope, spelling, nodes, span)
    if spelling[1] in ("==", "!=", "in"):
        left, right = args
        nodes = [as_only_node(left), right if spelling[1] == "in" else as_only_node(right)]
        if nodes != args and isinstance(nodes[0].type, t.Role | t.NodeId):
            return apply(scope, spelling, nodes, span)
    first, *others = map(_parts, args)
    if spelling[1] in _ORDERING and first and list(map(len, others)) == [len(first)]:
        return _compare_tuples(scope, spelling[1], args, span)
    _refuse(scope, spelling, given, span)
    return POISON


def _parts(e: x.Expr) -> Sequence[x.Expr]:
    """The parts of a tuple; none of anything else."""
    if not isinstance(e.type, t.Tuple):
        return ()
    if isinstance(e, x.Make):
        return e.args
    return [x.Field(e, 0, n, of).at(e.span) for n, of in enumerate(e.type.items)]


def _compare_tuples(scope: Scope, symbol: str, args: Sequence[x.Expr], span: Span) -> x.Expr:
    """Tuples are ordered by the first parts that differ."""

    def compare(sign: str, *parts: x.Expr) -> x.Expr:
        return apply(scope, (Form.INFIX, sign), list(parts), span)

    def compare_from(pairs: Sequence[tuple[x.Expr, x.Expr]]) -> x.Expr:
        def decide(*pair: x.Expr) -> x.Expr:
            less = compare(symbol.removesuffix("="), *pair)
            if poisoned(less):
                return POISON
            rest = compare_from(pairs[1:])
            return compare("or", less, compare("and", compare("==", *pair), rest))

        return share(scope, decide, *pairs[0]) if pairs[1:] else compare(symbol, *pairs[0])

    def with_parts(e: x.Expr, use: Callable[[Sequence[x.Expr]], x.Expr]) -> x.Expr:
        if not isinstance(e, x.Make):
            return share(scope, lambda whole: use(_parts(whole)), e)
        first, *later = e.args
        return evaluate_first(scope, lambda *parts: use((first, *parts)), *later)

    def compare_with(left: Sequence[x.Expr]) -> x.Expr:
        return with_parts(args[1], lambda right: compare_from(list(zip(left, right, strict=True))))

    return with_parts(args[0], compare_with)


#: The other operators only pass a number on, as a lookup in a map does.
_ARITHMETIC = (Op.ADD, Op.SUB, Op.MUL, Op.DIV, Op.MOD, Op.NEG)


def _bounded(scope: Scope, e: x.Expr) -> x.Expr:
    """Report a result that the types of its operands allow to be too large."""
    of = e.type
    if isinstance(of, t.Int) and (largest := max(-of.low, of.high)) > 1 << MAX_RESULT_BITS:
        scope.problems.add(
            "D308",
            e.span,
            f"this expression may be beyond ±2^{MAX_RESULT_BITS}",
            label=f"up to {Decimal(largest):.1e}",
            help="narrow the ranges of its operands, or reduce an intermediate result with `mod`",
        )
        return POISON
    return e


_ORDERING = ("<", "<=", ">", ">=")
#: What was meant, by the sign and what stands before it.
_MEANT: dict[tuple[str, type[Type]], str] = {
    ("-", t.Set): "use `minus` for set difference",
    ("+", t.Set): "use `union` to combine sets",
    ("+", t.Seq): "to add one element, write `+ [x]`",
    **{
        (
            sign,
            node,
        ): "use `p.index` for the index of a node, and `Replica[i]` for the node at an index"
        for sign in ("+", "-")
        for node in (t.Role, t.NodeId)
    },
    **{
        (sign, node): "compare node indices instead: `p.index`"
        for sign in _ORDERING
        for node in (t.Role, t.NodeId)
    },
    ("and", t.Int): "compare the number; to keep its low 8 bits, write `x mod 256`",
    ("and", t.Set): "use `intersect` for the common elements of sets",
    ("or", t.Set): "use `union` to combine sets",
    **{
        ("or", of): "write `a | b` in a pattern, or `x in {a, b}` in a condition"
        for of in (t.Enum, t.Message)
    },
}
_COMPARED = {
    **dict.fromkeys(("==", "!="), "compare values of the same type"),
    "in": "the right operand must be a set, a sequence or a bag of values of the left one's type",
    **dict.fromkeys((*_ORDERING, "min", "max"), "only numbers and tuples of numbers are ordered"),
}


def _refuse(scope: Scope, spelling: tuple[Form, str], given: tuple[Type, ...], span: Span) -> None:
    shown = " and ".join(f"`{t.show(g)}`" for g in given)
    docs = " ".join(f"{OPS[op].doc.split('. ')[0].rstrip('.')}." for op in WRITTEN[spelling])
    symbol = spelling[1]
    help = _MEANT.get((symbol, type(given[0])), "") or _COMPARED.get(symbol, docs)
    if symbol in (*_ORDERING, "min", "max") and isinstance(given[0], t.Record):
        help += "; compare a field, as in `a.time < b.time`"
    if len({isinstance(of, t.Option) for of in given}) > 1:
        help = OPEN
        if symbol in ("==", "!="):
            plain = next(of for of in given if not isinstance(of, t.Option))
            is_none = t.Option(t.EMPTY) in given
            help = suggest_option(plain) if is_none else "wrap the other operand: `some(…)`"
    scope.problems.add("D307", span, f"`{symbol}` cannot be applied to {shown}", help=help)


def binary(scope: Scope, e: ast.Binary, env: Env) -> x.Expr:
    """Two values and what stands between them."""
    if e.op == "until":
        return expressions.temporal(scope, e.op, (e.left, e.right), env, e.span)
    if e.op == "not in":
        return x.negation(binary(scope, ast.Binary(e.left, "in", e.right).at(e.span), env)).at(
            e.span
        )
    if e.op == "in":
        return in_flight.contains(scope, e, env) or _membership(scope, e, env)
    if isinstance(e.left, _NEEDS_HINT) and not isinstance(e.right, _LITERAL):
        right = expressions.infer(scope, e.right, env)
        left = expressions.infer(scope, e.left, env, right.type)
    else:
        left = expressions.infer(scope, e.left, env)
        right = expressions.infer(scope, e.right, env, left.type)
    return apply(scope, (Form.INFIX, e.op), [left, right], e.span)


#: What is better understood when the other side of an operator is known: a literal, above all.
_LITERAL = (ast.Nothing, ast.SetValue, ast.SeqValue, ast.Something, ast.MapValue)
_NEEDS_HINT = (ast.Name, *_LITERAL)


def _membership(scope: Scope, e: ast.Binary, env: Env) -> x.Expr:
    left = expressions.infer(scope, e.left, env)
    match e.right:
        case ast.SetValue(items) if items and not isinstance(left.type, t.Unknown):
            return _one_of(scope, left, items, env, e.span)
        case ast.Interval() as interval if isinstance(left.type, t.Int):
            low, high = (
                expressions.infer(scope, end, env) for end in (interval.low, interval.high)
            )
            return _compare_with_ends(scope, left, (low, high), e.span)
        case _:
            few = (t.size(left.type) or t.MAX_DENSE + 1) <= t.MAX_DENSE
            hint, is_number = t.Set(left.type) if few else None, isinstance(left.type, t.Int)
            right = binding.domain(scope, e.right, env, hint, allows_wide=is_number)
            if is_number and count_elements(right) > t.MAX_DOMAIN and (ends := ends_of(right)):
                return _compare_with_ends(scope, left, ends, e.span)
            if present := partial_maps.has_key(scope, left, right):
                return present.at(e.span)
            if _needs_set_of_bags(left.type, right.type):
                return _compare_with_members(scope, left, right, e.span)
            if not few and isinstance(right.type, t.Set):
                return _narrowed(scope, left, right, e.span)
            return apply(scope, (Form.INFIX, "in"), [left, right], e.span)


def _compare_with_ends(scope: Scope, value: x.Expr, ends: Sequence[x.Expr], span: Span) -> x.Expr:
    """Return that a value lies in a range. An explanation quotes the whole test for either comparison."""
    low, high = ends

    def compare(one: x.Expr, last: x.Expr) -> x.Expr:
        above = apply(scope, (Form.INFIX, "<="), [low, one], span)
        below = apply(scope, (Form.INFIX, "<="), [one, last], span)
        return apply(scope, (Form.INFIX, "and"), [above, below], span)

    return share(scope, lambda one: evaluate_first(scope, partial(compare, one), high), value)


def _needs_set_of_bags(element: t.Type, domain: t.Type) -> bool:
    """Return whether a test for membership would convert the set of all values of a type with bags."""
    if not isinstance(domain, t.Set) or t.fixed(domain.of):
        return False
    return join(element, domain.of) not in (None, domain.of)


def _narrowed(scope: Scope, left: x.Expr, right: x.Expr, span: Span) -> x.Expr:
    """Is a value of a wide type in a set of a narrow one?"""
    assert isinstance(right.type, t.Set)
    of = right.type.of
    if not isinstance(left.type, t.Int) or not isinstance(of, t.Int):
        if (both := join(left.type, of)) and (t.size(both) or 0) > t.MAX_WIDTH and both != of:
            return _compare_with_members(scope, left, right, span)
        return apply(scope, (Form.INFIX, "in"), [left, right], span)
    name = scope.fresh("it")
    it = x.Local(name, left.type).at(left.span)
    ends = ((Op.GE, of.low), (Op.LE, of.high))
    inside = [x.Apply(op, (it, x.number(end)), t.BOOL) for op, end in ends]

    def look_up(members: x.Expr) -> x.Expr:
        return x.conjunction([*inside, x.Apply(Op.IN, (x.Convert(it, of), members), t.BOOL)])

    return x.Let(name, left, evaluate_first(scope, look_up, right), t.BOOL).at(span)


def _compare_with_members(scope: Scope, value: x.Expr, members: x.Expr, span: Span) -> x.Expr:
    """Return that a set has a value, without a set of the value's type, which no engine could build."""
    member = x.Local(scope.fresh("member"), t.parts(members.type)[0])

    def compare(one: x.Expr) -> x.Expr:
        return exists(member, members, apply(scope, (Form.INFIX, "=="), [one, member], NOWHERE))

    return evaluate_first(scope, partial(share, scope, compare), value).at(span)


def _one_of(
    scope: Scope, left: x.Expr, items: tuple[ast.Expr, ...], env: Env, span: Span
) -> x.Expr:
    """`x in {a, b}` as `x == a or x == b`: no set is made."""
    name = scope.fresh("it")
    it = x.Local(name, left.type).at(left.span)
    first, *others = (expressions.infer(scope, i, env, left.type) for i in items)

    def compare(*values: x.Expr) -> x.Expr:
        found = apply(scope, (Form.INFIX, "=="), [it, first], span)
        for value in values:
            equal = apply(scope, (Form.INFIX, "=="), [it, value], value.span)
            found = x.Apply(Op.OR, (found, replace(equal).at(span)), t.BOOL)
        return found

    result = evaluate_first(scope, compare, *others)
    return POISON if poisoned(result) else x.Let(name, left, result, t.BOOL).at(span)


def negative(scope: Scope, e: ast.Negative, value: ast.Expr, env: Env) -> x.Expr:
    """`-e`"""
    if isinstance(value, ast.Number):
        return x.number(-value.value)
    return apply(scope, (Form.PREFIX, "-"), [expressions.infer(scope, value, env)], e.span)
