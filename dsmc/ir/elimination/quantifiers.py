"""Replaces the wide domains of `exists` and `forall` by their test points."""

from __future__ import annotations

import functools
import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from itertools import count

from dsmc.base.frozen import cache_on_node, replace
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.elimination.terms import NotLinearError, calculate, clamp
from dsmc.ir.joining import ends_of, is_in
from dsmc.ir.names import numbered, own
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join
from dsmc.ir.total import Functions
from dsmc.ir.width import is_wide_domain

#: With more test points, a domain stays as it is.
_MAX_POINTS = 256


def restrict_quantifier(e: x.Fold, functions: Functions, narrow: int = t.MAX_DENSE) -> x.Fold:
    """Return an equivalent fold that goes through few values of each domain with more than `narrow`.

    The values include the first that decides a quantifier or is a range error. Other folds, and domains
    without known test points, stay as they are.
    """
    is_quantifier = e.quantifier in (x.Quantifier.EXISTS, x.Quantifier.FORALL)
    if not (is_quantifier and any(is_wide_domain(binder.domain, narrow) for binder in e.binders)):
        return e
    known = _get_restrictions(e)
    key = (narrow, *functions.values())
    if key not in known:
        known[key] = _Restriction(e, functions, narrow).restrict(e)
    return known[key]


def restrict_system(system: y.System) -> y.System:
    """Return an equivalent system, with `restrict_quantifier` applied to its steps and conditions."""

    def rewrite(e: x.Expr) -> x.Expr:
        if isinstance(e, x.Fold):
            e = restrict_quantifier(e, system.functions_by_name)
        return x.map_children(rewrite, e)

    functions = tuple(
        replace(function, body=rewrite(function.body)) for function in system.functions
    )
    actions = tuple(y.map_action(action, rewrite) for action in system.actions)
    properties = tuple(y.map_property(prop, rewrite) for prop in system.properties)
    within = rewrite(system.within)
    return replace(
        system, functions=functions, actions=actions, properties=properties, within=within
    )


@cache_on_node
def _get_restrictions(_: x.Fold) -> dict[object, x.Fold]:
    """Return the results of `restrict_quantifier` for a fold, by its other arguments."""
    return {}


class _Restriction:
    """Restricts one quantifier. The names that it makes differ from all of that quantifier's."""

    def __init__(self, e: x.Fold, functions: Functions, narrow: int) -> None:
        self._functions = functions
        self._narrow = narrow
        usage = x.find_usage(e)
        names = (numbered(own("point"), number) for number in count(1))
        self._names = (name for name in names if name not in usage.free | usage.bound)

    def restrict(self, e: x.Fold) -> x.Fold:
        """Restrict the innermost binder first, since its test points may mention the outer ones."""
        binders: list[x.Binder] = []
        for binder in reversed(e.binders):
            rest = replace(e, binders=tuple(binders)) if binders else e.body
            binders.insert(0, binder)
            with suppress(NotLinearError):
                binders[0] = self._restrict_binder(binder, rest)
        return e if tuple(binders) == e.binders else replace(e, binders=tuple(binders))

    def _restrict_binder(self, binder: x.Binder, rest: x.Expr) -> x.Binder:
        """Replace a wide domain by a bag of its test points. A bag keeps them in the same order."""
        if not is_wide_domain(binder.domain, self._narrow):
            return binder
        if ends := ends_of(binder.domain):
            assert isinstance(binder.type, t.Int)
            points = self._list_points(binder, rest, least=ends[0])
            each, point = self._bind(points)
            each = replace(each, where=is_in(point, binder.domain))
            element = clamp(point, binder.type)
        else:
            variants = list(self._list_variants(binder, rest))
            each, element = self._bind(_concatenate(variants))
        domain = x.Fold(x.Quantifier.BAG, (each,), element, t.Bag(binder.type))
        return replace(binder, domain=domain.at(binder.domain.span))

    def _bind(self, sequence: x.Expr) -> tuple[x.Binder, x.Local]:
        local = x.Local(next(self._names), t.parts(sequence.type)[0])
        return x.Binder(local.name, local.type, sequence, x.TRUE), local

    def _list_points(self, binder: x.Binder, rest: x.Expr, least: x.Expr) -> x.Expr:
        """Return a sequence with the least value of a range, and those at which the outcome can change."""
        from dsmc.ir.elimination.points import PointFinder

        finder = PointFinder(
            binder.name,
            self._functions,
            functools.partial(restrict_quantifier, functions=self._functions, narrow=self._narrow),
            self._names.__next__,
        )
        finder.scan(binder.where)
        finder.scan(rest)

        single = list(dict.fromkeys([least, *(p.value for p in finder.points if not p.period)]))
        repeated = [point for point in finder.points if point.period]
        period = math.lcm(*(point.period for point in repeated))
        per_period = sum(period // point.period for point in repeated)
        if len(single) * (1 + per_period) > _MAX_POINTS:
            raise NotLinearError
        starts = _collect(single, finder.binders)
        if not repeated:
            return starts

        # Between two starts the outcome is periodic, so the first period after each start is enough.
        residues = [
            calculate(Op.ADD, point.value, x.number(offset))
            for point in repeated
            for offset in range(0, period, point.period)
        ]
        each_start, start = self._bind(starts)
        each_residue, residue = self._bind(_collect(residues, finder.binders))
        distance = calculate(Op.MOD, calculate(Op.SUB, residue, start), x.number(period))
        following = calculate(Op.ADD, start, distance)
        return _concatenate([starts, _gather((each_start, each_residue), following)])

    def _list_variants(self, binder: x.Binder, rest: x.Expr) -> Iterator[x.Expr]:
        """Yield the test values of each case of a record or variant, from those of its fields."""
        of = binder.type
        if not isinstance(of, t.VARIANTS):
            raise NotLinearError
        for case in range(len(t.cases(of))):
            fields = [x.Local(next(self._names), field) for field in t.field_types(of, case)]
            variant = x.Make(of, tuple(fields), case)
            # Restrict `exists fields, binder in [variant]: rest`, and keep the binders of the fields.
            only = replace(binder, domain=x.Make(t.Seq(of), (variant,)))
            binders = [
                x.Binder(field.name, field.type, x.whole(field.type), x.TRUE) for field in fields
            ]
            probe = self.restrict(x.Fold(x.Quantifier.EXISTS, (*binders, only), rest, t.BOOL))
            if any(is_wide_domain(inner.domain, self._narrow) for inner in probe.binders):
                raise NotLinearError
            yield _gather(probe.binders[:-1], variant)


def _gather(binders: Sequence[x.Binder], element: x.Expr) -> x.Expr:
    """Return the sequence with one element for each binding."""
    if not binders:
        return x.Make(t.Seq(element.type), (element,))
    return x.Fold(x.Quantifier.SEQ, tuple(binders), element, t.Seq(element.type))


def _collect(values: Sequence[x.Expr], binders: Sequence[x.Binder]) -> x.Expr:
    """Return the sequence of some values, each for all bindings of the names that it mentions."""
    parts = []
    for value in values:
        needed: list[x.Binder] = []
        free = x.find_usage(value).free
        for binder in reversed(binders):
            if binder.name in free:
                needed.insert(0, binder)
                free |= x.find_usage(binder.domain).free
        parts.append(_gather(needed, value))
    return _concatenate(parts)


def _concatenate(sequences: Sequence[x.Expr]) -> x.Expr:
    """Join sequences in a balanced tree, because Python nests only 200 parentheses."""
    if len(sequences) == 1:
        return sequences[0]
    middle = len(sequences) // 2
    halves = _concatenate(sequences[:middle]), _concatenate(sequences[middle:])
    common = join(halves[0].type, halves[1].type)
    assert common is not None
    return x.Apply(Op.CONCAT, tuple(x.Convert(half, common) for half in halves), common)
