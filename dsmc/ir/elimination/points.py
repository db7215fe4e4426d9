"""Finds the values of a variable at which a condition may change, or may become a range error.

Extra points do no harm. So the analysis follows every branch, without asking when it is taken.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from itertools import islice, product

from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.elimination import terms
from dsmc.ir.elimination.terms import NotLinearError, Point, Quotient, Term
from dsmc.ir.joining import ends_of
from dsmc.ir.ops import Op
from dsmc.ir.total import Functions, fits, total
from dsmc.ir.width import count_elements

#: The analysis gives up after this many steps. Each node of an inlined expression counts as one.
_MAX_STEPS = 20_000
#: The limits that the difference of its operands crosses where an operator changes its result.
_LIMITS = {
    **dict.fromkeys((Op.LT, Op.GE, Op.LEAST, Op.GREATEST), (0,)),
    **dict.fromkeys((Op.LE, Op.GT), (1,)),
}
#: The operators that add no point to those of their operands.
_PLAIN = (Op.NOT, Op.AND, Op.OR, Op.IMPLIES, Op.IFF, Op.ADD, Op.SUB, Op.MUL, Op.NEG, Op.CONCAT)
_PLAIN_FOLDS = (x.Quantifier.EXISTS, x.Quantifier.FORALL, x.Quantifier.SEQ, x.Quantifier.BAG)


class PointFinder:
    """Collects the `points` of one variable. Any method may raise `NotLinearError`.

    `restrict` removes the wide ranges of a nested quantifier, and `make_name` returns an unused name.
    """

    def __init__(
        self,
        variable: str,
        functions: Functions,
        restrict: Callable[[x.Fold], x.Fold],
        make_name: Callable[[], str],
    ) -> None:
        self._variable = variable
        self._functions = functions
        self._restrict = restrict
        self._make_name = make_name
        self._steps = 0
        #: They are never range errors, and may mention the names of `binders`.
        self.points: dict[Point, None] = {}
        #: The binders of nested quantifiers. A domain may mention earlier binders.
        self.binders: list[x.Binder] = []

    def _depends(self, e: x.Expr) -> bool:
        """Return whether an expression mentions the variable, and count a step."""
        self._steps += 1
        if self._steps > _MAX_STEPS:
            raise NotLinearError
        return self._variable in x.find_usage(e).free

    # ------------------------------------------------------------ comparisons

    def scan(self, e: x.Expr) -> None:
        """Add the points of all comparisons and conversions in an expression."""
        if not self._depends(e):
            return
        parts: tuple[x.Expr, ...]
        match e:
            case x.Let(_, value):
                parts = (value, self._inline(e))
            case x.Call(_, args):
                parts = (*args, self._inline(e))
            case x.Fold():
                self._scan_fold(self._restrict(e))
                parts = ()
            case x.Apply(Op.IN, (element, among)) if ends := ends_of(among):
                low, high = ends
                self._compare(element, low, *_LIMITS[Op.GE])
                self._compare(element, high, *_LIMITS[Op.LE])
                parts = (element, *ends)
            case _:
                self._scan_operation(e)
                parts = x.children(e)
        for part in parts:
            self.scan(part)

    def _scan_operation(self, e: x.Expr) -> None:
        """Add the points of the outermost operation, but not those of its operands."""
        match e:
            case x.Apply(op, (left, right)) if op in _LIMITS:
                self._compare(left, right, *_LIMITS[op])
            case x.Apply(Op.EQ | Op.NE, (left, right)):
                self._equate(left, right)
            case x.Apply(Op.IN | Op.CONTAINS | Op.BAG_HAS, (element, among)):
                for member in self._list_elements(among):
                    self._equate(element, member)
            case x.Apply(Op.DIV | Op.MOD | Op.GET | Op.PUT, (_, second, *_)):
                if self._depends(second):
                    raise NotLinearError
            case x.Convert(of, t.Int(low, high)) if isinstance(of.type, t.Int):
                if of.type.low < low:
                    self._compare(of, x.number(low), *_LIMITS[Op.GE])
                if of.type.high > high:
                    self._compare(of, x.number(high), *_LIMITS[Op.LE])
            case x.Convert(of, target) if not fits(of.type, target):
                raise NotLinearError
            case x.Apply(op) if op not in _PLAIN:
                raise NotLinearError
            case x.Observe():
                raise NotLinearError

    def _scan_fold(self, e: x.Fold) -> None:
        if e.quantifier not in _PLAIN_FOLDS:
            raise NotLinearError
        domain = e.binders[0].domain
        self.scan(domain)
        is_sorted = self._depends(domain) and not isinstance(domain.type, t.Seq)
        if is_sorted and not total(e, self._functions):  # the order may decide about a range error
            for pair in product(self._list_elements(domain), self._list_elements(domain)):
                self._equate(*pair)
        for where, rest in self._instantiate(e):
            self.scan(where)
            self.scan(rest)

    def _compare(self, left: x.Expr, right: x.Expr, *limits: int) -> None:
        """Add the points at which `left - right >= limit` may change, for each limit."""
        if not (self._depends(left) or self._depends(right)):
            return
        for left_term, right_term in product(self._list_terms(left), self._list_terms(right)):
            difference = terms.add(left_term, terms.negate(right_term))
            for limit in limits:
                crossings = terms.find_crossings(difference, limit)
                self.points.update(dict.fromkeys(crossings))

    def _equate(self, left: x.Expr, right: x.Expr) -> None:
        """Add the points at which two values may become equal or cease to be, field by field."""
        if isinstance(left.type, t.Int):
            self._compare(left, right, *_LIMITS[Op.GE], *_LIMITS[Op.LE])
            return
        if isinstance(left.type, t.SCALARS):
            return

        for first, second in product(self._list_branches(left), self._list_branches(right)):
            varying, other = (first, second) if self._depends(first) else (second, first)
            if isinstance(varying, x.Make) and isinstance(varying.type, t.VARIANTS):
                for index, part in enumerate(varying.args):
                    for field in self._list_fields(other, varying.case, index):
                        self._equate(part, field)
            elif self._depends(varying):
                raise NotLinearError

    # ------------------------------------------------------------ the values of an expression

    def _list_terms(self, e: x.Expr) -> list[Term]:
        """Return terms such that an integer equals one of them between any two points."""
        candidates: list[Term] = []
        for branch in self._list_branches(e):
            match branch:
                case x.Lit(value):
                    candidates.append(Quotient(factor=terms.ZERO, offset=x.number(value)))
                case _ if not (self._depends(branch) or _is_sum_or_product(branch)):
                    candidates.append(Quotient(factor=terms.ZERO, offset=self._make_total(branch)))
                case x.Local():
                    candidates.append(Quotient(factor=terms.ONE, offset=terms.ZERO))
                case x.Apply(Op.NEG, (operand,)):
                    candidates += map(terms.negate, self._list_terms(operand))
                case x.Apply(Op.ADD | Op.SUB | Op.MUL | Op.DIV | Op.MOD as op, (left, right)):
                    pairs = product(self._list_terms(left), self._list_terms(right))
                    candidates += (_combine(op, *pair) for pair in pairs)
                case _:
                    raise NotLinearError
        self._steps += len(candidates) ** 2  # the caller combines them in pairs
        return list(dict.fromkeys(candidates))

    def _list_branches(self, e: x.Expr) -> list[x.Expr]:
        """Return the expressions from which an expression takes its value. Their types may be others."""
        if not self._depends(e):
            return [e]
        parts: list[x.Expr]
        match e:
            case x.Let() | x.Call():
                parts = [self._inline(e)]
            case x.Cond(_, yes, no) | x.Apply(Op.LEAST | Op.GREATEST, (yes, no)):
                parts = [yes, no]
            case x.Convert(of):
                parts = [of]
            case x.Field(of, case, index):
                wholes = self._list_branches(of)
                parts = [part for whole in wholes for part in self._list_fields(whole, case, index)]
            case x.Apply(Op.GET, (mapped, key)) if not self._depends(key):
                wholes = self._list_branches(mapped)
                parts = [part for whole in wholes for part in self._list_entries(whole, key)]
            case _:
                return [e]
        return [branch for part in parts for branch in self._list_branches(part)]

    def _list_fields(self, whole: x.Expr, case: int, index: int) -> list[x.Expr]:
        """Return the field of a branch, or nothing if it is of another case."""
        if isinstance(whole, x.Make):
            return [whole.args[index]] if whole.case == case else []
        if self._depends(whole):
            raise NotLinearError
        assert isinstance(whole.type, t.VARIANTS)
        of = t.field_types(whole.type, case)[index]
        return [] if of == t.EMPTY else [x.Field(whole, case, index, of)]

    def _list_entries(self, whole: x.Expr, key: x.Expr) -> list[x.Expr]:
        """Return what a branch that is a map may have for a key."""
        of = t.parts(whole.type)[-1]
        match whole:
            case _ if not self._depends(whole):
                return [x.Apply(Op.GET, (whole, key), of)]
            case x.Apply(Op.PUT, (earlier, _, value)):
                return [value, x.Apply(Op.GET, (earlier, key), of)]
        raise NotLinearError

    def _list_elements(self, collection: x.Expr) -> Iterator[x.Expr]:
        """Yield expressions that stand for all elements. They may mention new `binders`."""
        for branch in self._list_branches(collection):
            match branch:
                case x.Make(_, elements):
                    yield from elements
                case _ if not self._depends(branch):
                    if (of := t.parts(branch.type)[0]) != t.EMPTY:
                        yield self._bind(self._make_total(branch), of)
                case x.Apply(Op.CONCAT, parts):
                    for part in parts:
                        yield from self._list_elements(part)
                case x.Fold(x.Quantifier.SEQ | x.Quantifier.BAG, (_, *others)):
                    for _, rest in self._instantiate(branch):
                        if others:
                            yield from self._list_elements(rest)
                        else:
                            yield rest
                case _:
                    raise NotLinearError

    def _bind(self, domain: x.Expr, of: t.Type) -> x.Local:
        """Return a name for any element of a domain."""
        if count_elements(domain) > t.MAX_DENSE:
            raise NotLinearError
        binder = x.Binder(self._make_name(), of, domain, x.TRUE)
        self.binders.append(binder)
        return x.Local(binder.name, of)

    def _instantiate(self, e: x.Fold) -> Iterator[tuple[x.Expr, x.Expr]]:
        """Yield the filter of the first binder, and the rest of a fold, for each element."""
        first, *others = e.binders
        rest = x.Fold(e.quantifier, tuple(others), e.body, e.type) if others else e.body
        for element in self._list_elements(first.domain):
            values = {first.name: element}
            yield x.substitute(first.where, values), x.substitute(rest, values)

    def _inline(self, e: x.Let | x.Call) -> x.Expr:
        if isinstance(e, x.Let):
            inlined = x.substitute(e.body, {e.name: e.value})
        elif function := self._functions.get(e.function):
            names = (name for name, _ in function.parameters)
            inlined = x.substitute(function.body, dict(zip(names, e.args, strict=True)))
        else:
            raise NotLinearError
        self._steps += sum(1 for _ in islice(x.walk(inlined), _MAX_STEPS))
        if self._steps > _MAX_STEPS:
            raise NotLinearError
        return inlined

    def _make_total(self, e: x.Expr) -> x.Expr:
        """Return an expression that is never a range error, and equals `e` wherever `e` has a value."""
        if total(e, self._functions):
            return e
        if isinstance(e, x.Call):
            return self._make_total(self._inline(e))
        e = x.map_children(self._make_total, e)
        match e:
            case x.Field(of, case):
                e = x.Cond(x.IsCase(of, case), e, x.Lit(t.default(e.type), e.type), e.type)
            case x.Apply(Op.FIRST | Op.LAST, (sequence,)):
                is_filled = x.Apply(Op.NE, (sequence, x.Lit((), sequence.type)), t.BOOL)
                e = x.Cond(is_filled, e, x.Lit(t.default(e.type), e.type), e.type)
            case x.Convert(of, t.Int() as target):
                e = terms.clamp(of, target)
        if not total(e, self._functions):
            raise NotLinearError
        return e


def _is_sum_or_product(e: x.Expr) -> bool:
    """These are followed even without the variable, because inlining may have made them constant."""
    return isinstance(e, x.Apply) and e.op in (Op.ADD, Op.SUB, Op.MUL)


def _combine(op: Op, left: Term, right: Term) -> Term:
    match op:
        case Op.ADD:
            return terms.add(left, right)
        case Op.SUB:
            return terms.add(left, terms.negate(right))
        case Op.MUL:
            return terms.multiply(left, right)
    return terms.divide(op, left, right)
