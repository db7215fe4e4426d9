"""Rewrites expressions so that each value that may have a term is held.

The type of a result says whether it is held. An expression that no term can reach stays as it is. On held
operands only the operators in `_RULES` are allowed, and any other raises `UnsupportedError`.

Example: if `amount` is held, `amount + 1 <= 50` becomes `is_at_most(add_terms(amount, 1), 50)`.

Each rule only moves handles, or passes them to a primitive that works on their terms, or *releases* them by
forking on each value. So no code takes a handle for the number that it names.
"""

from __future__ import annotations

import enum
import functools
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TypeAlias, assert_never

from dsmc.backends.handles.integers import Integers, is_too_large
from dsmc.backends.handles.interface import HANDLE, Handle, Primitive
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
from dsmc.backends.symbolic.expressions import depends_on_order
from dsmc.backends.symbolic.paths import UnsupportedError
from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.elimination.quantifiers import restrict_quantifier
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.system import System
from dsmc.ir.types import Type
from dsmc.ir.width import count_elements, has_wide_integer

_COMBINED = {
    x.Quantifier.SUM: Primitive.SUM_TERMS,
    x.Quantifier.MIN: Primitive.FIND_MINIMUM,
    x.Quantifier.MAX: Primitive.FIND_MAXIMUM,
}
#: The operators that only move elements, with the numbers of their operands that are positions or keys.
_MOVING: dict[Op, tuple[int, ...]] = {
    **dict.fromkeys((Op.LEN, Op.BAG_LEN, Op.FIRST, Op.LAST, Op.REVERSE, Op.CONCAT, Op.BAG_ADD), ()),
    **dict.fromkeys((Op.GET, Op.PUT, Op.AT, Op.INSERT, Op.REMOVE, Op.REPLACE), (1,)),
    Op.SLICE: (1, 2),
}


class Expressions:
    """Rewrites the expressions of one system, whose held `variables` are given with their new types."""

    def __init__(self, system: System, integers: Integers, variables: Mapping[str, Type]) -> None:
        self._system = system
        self._variables = variables
        self.integers = integers
        self.comparer = Comparer(integers)
        #: The new type of each local name that is in scope.
        self.locals: dict[str, Type] = {}
        #: A copy of each function for each set of held parameters with which it is called.
        self._copies: dict[str, x.Function | None] = {}

    def list_functions(self) -> tuple[x.Function, ...]:
        """Return the functions that the rewritten expressions call."""
        return (*filter(None, self._copies.values()), *self.comparer.functions)

    def _should_hold(self, of: Type, parts: Sequence[x.Expr]) -> bool:
        """Return whether a value that is made from some rewritten parts is held."""
        has_handles = any(is_held(part.type) for part in parts)
        return has_wide_integer(of, self.integers.narrow) and (has_handles or is_too_large(of))

    def _hold_or_release(self, value: x.Expr, of: Type, *, holds: bool) -> x.Expr:
        return self.integers.hold(value, of) if holds else self.integers.release(value, of)

    def _release_operands(self, e: x.Apply | x.Make, args: Sequence[x.Expr]) -> x.Expr:
        """Return an expression with its rewritten operands, all made plain."""
        types = [operand.type for operand in e.args]
        return replace(e, args=tuple(map(self.integers.release, args, types)))

    def rewrite_plain(self, e: x.Expr) -> x.Expr:
        """Return an expression whose value is plain."""
        return self.integers.release(self.rewrite(e), e.type)

    def rewrite(self, e: x.Expr) -> x.Expr:
        """Return an expression with the same value, which is held or plain."""
        ints = self.integers
        match e:
            case x.Lit():
                return ints.hold(e, e.type) if self._should_hold(e.type, ()) else e
            case x.Local(name):
                return x.Local(name, self.locals[name]) if is_held(self.locals[name]) else e
            case x.Global(name):
                return replace(e, type=self._variables[name]) if name in self._variables else e
            case x.Apply():
                return self._apply(e)
            case x.Make(of, args):
                parts = list(map(self.rewrite, args))
                if self._should_hold(of, parts):
                    return ints.make(e, parts)
                return self._release_operands(e, parts)
            case x.Field(of):
                whole = self.rewrite(of)
                field_type = ints.hold_type(e.type) if is_held(whole.type) else e.type
                return replace(e, of=whole, type=field_type)
            case x.IsCase(of):
                return replace(e, of=self.rewrite(of))
            case x.Cond():
                return self._rewrite_conditional(e)
            case x.Let(name, value, body):
                bound = self.bind_local(name, value)
                result = self.rewrite(body)
                return x.Let(name, bound, result, result.type)
            case x.Fold():
                return self._fold(
                    restrict_quantifier(e, self._system.functions_by_name, ints.narrow)
                )
            case x.Call():
                return self._call(e)
            case x.Convert(of, target):
                value = self.rewrite(of)
                if is_held(value.type) or self._should_hold(target, ()):
                    return ints.convert(ints.hold(value, of.type), of.type, target)
                return x.Convert(value, target)
            case x.Observe(args=args):
                return replace(e, args=tuple(map(self.rewrite_plain, args)))
            case _:
                assert_never(e)

    def bind_local(self, name: str, value: x.Expr) -> x.Expr:
        """Rewrite the value of a local name, and record its type."""
        bound = self.rewrite(value)
        self.locals[name] = bound.type
        return bound

    def _rewrite_conditional(self, e: x.Cond) -> x.Expr:
        """Hold both arms or neither, since they need the same type."""
        ints = self.integers
        test = self.rewrite(e.condition)
        yes = self.rewrite(e.yes)
        no = self.rewrite(e.no)
        if self._should_hold(e.type, [yes, no]):
            return x.Cond(
                test, ints.hold(yes, e.type), ints.hold(no, e.type), ints.hold_type(e.type)
            )
        return x.Cond(test, ints.release(yes, e.type), ints.release(no, e.type), e.type)

    def _call(self, e: x.Call) -> x.Expr:
        """Call the copy of a function whose parameters are held where these arguments are."""
        if e.function == Primitive.REFUSE.function:
            return e
        function = self._system.functions_by_name[e.function]

        args = []
        parameters = []
        for given, (name, of) in zip(map(self.rewrite, e.args), function.parameters, strict=True):
            holds = self._should_hold(of, [given])
            args.append(self._hold_or_release(given, of, holds=holds))
            parameters.append((name, self.integers.hold_type(of) if holds else of))

        result = function.result
        if self._should_hold(result, args):
            result = self.integers.hold_type(result)
        return x.Call(self._copy_function(function, parameters, result), tuple(args), result)

    def _copy_function(
        self, function: x.Function, parameters: list[tuple[str, Type]], result: Type
    ) -> str:
        """Return the name of the copy of a function that has these types. It is made on first use."""
        held_flags = "".join("1" if is_held(of) else "0" for _, of in parameters)
        name = f"{function.name}#{held_flags}"
        if name not in self._copies:
            self._copies[name] = None  # it may call itself
            outer_locals = self.locals
            self.locals = dict(parameters)
            body = self.rewrite(function.body)
            body = self._hold_or_release(body, function.result, holds=is_held(result))
            self.locals = outer_locals
            self._copies[name] = x.Function(name, tuple(parameters), result, body)
        return name

    # ------------------------------------------------------------ operators

    def _apply(self, e: x.Apply) -> x.Expr:
        """Rewrite an operator. It needs a rule only if an operand is held, or a number is too large."""
        if e.op is Op.IN and (ends := ends_of(e.args[1])):
            return self._test_range(*map(self.rewrite, (e.args[0], *ends)))
        args = list(map(self.rewrite, e.args))
        is_large = e.op is not Op.RANGE and any(is_too_large(part.type) for part in (e, *e.args))
        if not (is_large or any(is_held(arg.type) for arg in args)):
            return replace(e, args=tuple(args))
        if e.op not in _RULES:
            raise UnsupportedError(f"the operator {e.op.name} on wide values", e.span)
        return _RULES[e.op](self, e, args)

    def _bind_all(self, values: Sequence[x.Expr], use: Callable[..., x.Expr]) -> x.Expr:
        """Evaluate some expressions once and in order, and pass their values to `use`."""
        if not values:
            return use()
        return self.integers.bind(
            values[0], lambda first: self._bind_all(values[1:], functools.partial(use, first))
        )

    def _calculate(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        return self.integers.calculate(e, args)

    def _order(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        return self.integers.compare(e.op, *args)

    def _equate(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        of = e.args[0].type
        if isinstance(of, t.Int):
            left, right = map(self.integers.hold_integer, args)
        else:
            left, right = (self.integers.hold(arg, of) for arg in args)
        test = self.comparer.compare_values(left, right)
        return test if e.op is Op.EQ else x.negation(test)

    def _test_range(self, *args: x.Expr) -> x.Expr:
        def test(value: x.Expr, low: x.Expr, high: x.Expr) -> x.Expr:
            compare = functools.partial(self.integers.compare, Op.LE)
            return x.conjunction([compare(low, value), compare(value, high)])

        return self._bind_all(args, test)

    def _test_set(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """A dense set is plain, so each of its elements is compared with the held value."""
        ints = self.integers
        of = e.args[0].type

        def test(value: x.Expr, among: x.Expr) -> x.Expr:
            def is_equal(element: x.Expr) -> x.Expr:
                return self.comparer.compare_values(value, ints.hold(element, of))

            return ints.fold(x.Quantifier.EXISTS, among, is_equal)

        return self._bind_all((ints.hold(args[0], of), args[1]), test)

    def _test_collection(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        of = e.args[1].type
        element = self.integers.hold(args[0], get_element_type(of))
        among = self.integers.hold(args[1], of)
        return self._bind_all((among, element), self.comparer.contains)

    def _remove_element(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """Remove an equal element from a bag. One with the same bits is preferred, as it needs no fork."""
        ints = self.integers
        of = e.args[0].type

        def remove(bag: x.Expr, element: x.Expr) -> x.Expr:
            has_bits = x.Apply(Op.BAG_HAS, (element, bag), t.BOOL)
            stored = x.Cond(has_bits, element, self.comparer.find(bag, element), element.type)
            return x.Apply(Op.BAG_REMOVE, (bag, stored), ints.hold_type(e.type))

        bag, element = args
        return self._bind_all(
            (ints.hold(bag, of), ints.hold(element, get_element_type(of))), remove
        )

    def _drop_repeats(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """Return the distinct elements of a bag, after giving equal elements the same bits."""
        ints = self.integers

        def drop(bag: x.Expr) -> x.Expr:
            firsts = ints.fold(
                x.Quantifier.BAG, bag, functools.partial(self.comparer.find, bag), bag.type
            )
            return x.Apply(Op.BAG_DISTINCT, (firsts,), ints.hold_type(e.type))

        return ints.bind(ints.hold(args[0], e.args[0].type), drop)

    def _move_elements(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """Rewrite an operator that never inspects elements. Only its indices and keys must be plain."""
        ints = self.integers
        indices = _MOVING[e.op]
        collection_type = e.args[0].type
        contents = [arg for number, arg in enumerate(args) if number not in indices]
        holds = self._should_hold(collection_type, contents)

        operands: list[x.Expr] = []
        for number, (arg, original) in enumerate(zip(args, e.args, strict=True)):
            if number not in indices:
                is_collection = number == 0 or e.op is Op.CONCAT
                of = original.type if is_collection else get_element_type(collection_type)
                operands.append(self._hold_or_release(arg, of, holds=holds))
            elif e.op not in (Op.GET, Op.PUT) and is_held(arg.type):
                operands.append(self._settle_index(operands[0], arg))
            else:
                operands.append(ints.release(arg, original.type))

        returns_handles = holds and e.op not in (Op.LEN, Op.BAG_LEN)
        return x.Apply(e.op, tuple(operands), ints.hold_type(e.type) if returns_handles else e.type)

    def _settle_index(self, sequence: x.Expr, index: x.Expr) -> x.Expr:
        """Return a plain index. It is clamped first, since all that are far out of range fail alike."""
        ints = self.integers
        beyond = x.Apply(Op.ADD, (count_items(sequence), x.number(1)), COUNT)
        index = Primitive.TAKE_GREATEST.call(index, ints.hold_integer(x.number(-2)))
        index = Primitive.TAKE_LEAST.call(index, ints.hold_integer(beyond))
        return ints.release(index, t.Int(-2, COUNT.high))

    def _settle_range(self, e: x.Apply, args: Sequence[x.Expr]) -> x.Expr:
        """Return a range with plain ends. Every empty one becomes `1..0`, without forks on its ends."""
        ints = self.integers
        is_filled = ints.compare(Op.LE, *args)
        ends = []
        for end, source, otherwise in zip(args, e.args, (1, 0), strict=True):
            assert isinstance(source.type, t.Int)
            of = t.Int(min(source.type.low, 0), max(source.type.high, 1))
            ends.append(x.Cond(is_filled, ints.release(end, source.type), x.number(otherwise), of))
        return replace(e, args=tuple(ends))

    # ------------------------------------------------------------ domains and folds

    def rewrite_domain(self, e: x.Expr, *, is_ordered: bool) -> x.Expr:
        """Return what a loop, a fold or a narrow choice goes through, in type order if `is_ordered`."""
        is_long = count_elements(e) > t.MAX_DENSE
        if is_long and isinstance(e, x.Apply) and e.op is Op.ALL:
            raise UnsupportedError(f"a loop over {count_elements(e):,} values", e.span)
        domain = self.rewrite(e)
        if is_long and isinstance(domain, x.Apply) and domain.op is Op.RANGE:
            first, last = domain.args
            return replace(
                domain, args=(first, Primitive.LIMIT_RANGE.call(first, last, of=last.type))
            )
        is_unsorted = is_ordered and is_held(domain.type) and isinstance(domain.type, t.Bag)
        return self.comparer.sort(domain) if is_unsorted else domain

    def bind_element(self, name: str, declared: Type, domain: x.Expr) -> Type:
        """Record and return the type of a local name that stands for the elements of a rewritten domain."""
        self.locals[name] = get_element_type(domain.type) if is_held(domain.type) else declared
        return self.locals[name]

    def _fold(self, e: x.Fold) -> x.Expr:
        """Rewrite a quantifier or comprehension."""
        ints = self.integers
        binders = self._rewrite_binders(e)
        body = self.rewrite(e.body)
        fold = x.Fold(e.quantifier, binders, body, e.type)
        element = x.Local(binders[0].name, binders[0].type)

        match e.quantifier:
            case x.Quantifier.FORALL | x.Quantifier.EXISTS:
                return fold
            case x.Quantifier.CHOOSE | x.Quantifier.THE if not is_held(element.type):
                return fold
            case x.Quantifier.CHOOSE:
                return replace(fold, type=element.type)
            case x.Quantifier.THE:
                return self._take_only(fold, element)
            case x.Quantifier.SUM | x.Quantifier.MIN | x.Quantifier.MAX if is_held(body.type):
                terms = x.Fold(x.Quantifier.SEQ, binders, body, t.Seq(HANDLE))
                return ints.fit(_COMBINED[e.quantifier].call(terms), e.type)
            case x.Quantifier.SUM if is_too_large(e.type):
                terms = x.Fold(x.Quantifier.SEQ, binders, ints.hold_integer(body), t.Seq(HANDLE))
                return Primitive.SUM_TERMS.call(terms)
            case x.Quantifier.SEQ | x.Quantifier.BAG | x.Quantifier.MAP:
                if self._should_hold(e.type, [body]):
                    held = ints.hold(body, get_element_type(e.type))
                    return replace(fold, body=held, type=ints.hold_type(e.type))
        return replace(fold, body=ints.release(body, e.body.type))

    def _rewrite_binders(self, e: x.Fold) -> tuple[x.Binder, ...]:
        is_ordered = depends_on_order(e, self._system.functions_by_name)
        binders = []
        for binder in e.binders:
            domain = self.rewrite_domain(binder.domain, is_ordered=is_ordered)
            of = self.bind_element(binder.name, binder.type, domain)
            binders.append(x.Binder(binder.name, of, domain, self.rewrite(binder.where)))
        return tuple(binders)

    def _take_only(self, e: x.Fold, first: x.Local) -> x.Expr:
        """Return the held value that satisfies a condition, and fail unless all that do are equal."""
        *outer, last = e.binders
        binders = (*outer, replace(last, where=x.conjunction([last.where, e.body])))
        fold = self.integers.fold

        def take(matches: x.Expr) -> x.Expr:
            def equals_all(candidate: x.Expr) -> x.Expr:
                equal = functools.partial(self.comparer.compare_values, candidate)
                return fold(x.Quantifier.FORALL, matches, equal)

            return fold(x.Quantifier.CHOOSE, matches, equals_all, first.type)

        return self.integers.bind(x.Fold(x.Quantifier.SEQ, binders, first, t.Seq(first.type)), take)


_Rule: TypeAlias = Callable[[Expressions, x.Apply, Sequence[x.Expr]], x.Expr]
_ARITHMETIC = (Op.ADD, Op.SUB, Op.MUL, Op.DIV, Op.MOD, Op.NEG, Op.LEAST, Op.GREATEST)
#: How each operator is rewritten if an operand is held. No rule depends on the order of handles.
_RULES: dict[Op, _Rule] = {
    **dict.fromkeys(_ARITHMETIC, Expressions._calculate),
    **dict.fromkeys((Op.LT, Op.LE, Op.GT, Op.GE), Expressions._order),
    **dict.fromkeys((Op.EQ, Op.NE), Expressions._equate),
    **dict.fromkeys((Op.CONTAINS, Op.BAG_HAS), Expressions._test_collection),
    **dict.fromkeys(_MOVING, Expressions._move_elements),
    Op.IN: Expressions._test_set,
    Op.RANGE: Expressions._settle_range,
    Op.NODE_AT: Expressions._release_operands,
    Op.BAG_REMOVE: Expressions._remove_element,
    Op.BAG_DISTINCT: Expressions._drop_repeats,
}


# ---------------------------------------------------------------- comparing
# Compares and sorts held values. Equal bits mean equal values, but nothing else follows from the bits.
#
# Example: `(ok, a)` and `(ok, b)` have the same *shape*, since they differ only in their handles. They are
# equal exactly where `a == b`, so that test forks. `(failed, b)` has another shape, and needs no fork.
#
# The bits only ever serve as a shortcut to "equal". Every other answer comes from a test on the terms.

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
