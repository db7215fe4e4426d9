"""Evaluates terms under thousands of pseudo-random assignments at once, one in each bit of an integer.

Most satisfiable formulas have a model among them, which saves a call to the solver. Nothing is ever proved
this way.

Example: with four samples, `p` may be `0b0011` and `q` `0b0101`. Then `p and q` is `0b0001`, which is not 0.
"""

from __future__ import annotations

import functools
import operator
import random
from collections.abc import Callable, Iterable, Sequence
from itertools import cycle
from typing import Any, TypeAlias

from dsmc.smt import scalar as sc
from dsmc.smt import terms as t
from dsmc.smt.linear.constraints import is_finite
from dsmc.smt.scalar import Truth

_COUNT = 1 << 14
ALL = (1 << _COUNT) - 1
#: In these samples most names have their lowest or highest value, so that collections are empty or full.
_MOSTLY_LOW = (1 << _COUNT // 4) - 1
_MOSTLY_HIGH = _MOSTLY_LOW << _COUNT // 4
#: A wider integer takes only its lowest values and its highest.
_MAX_VALUES = 32
#: An integer without an upper bound, such as a count in a bag, exceeds its lowest value by at most this.
_MAX_UNBOUNDED = 2

#: For each value of an integer, the samples in which it has that value.
_Spread: TypeAlias = dict[int, int]


class Samples:
    """A fixed set of assignments, for terms without uninterpreted functions."""

    def __init__(self) -> None:
        self._draw_bits = functools.partial(random.Random(0).getrandbits, _COUNT)  # noqa: S311
        self._evaluated: dict[t.Term, Any] = {}

    def satisfying(self, formula: Truth) -> int:
        """Return the random assignments that satisfy a formula, as an integer with one bit for each.

        A result other than 0 shows that the formula is satisfiable. A result of 0 proves nothing.
        """
        if sc.known(formula):  # a constant
            return ALL if formula else 0
        if formula not in self._evaluated:
            # This lists the new subterms, each after its operands.
            for term in t.inside((formula,), is_known=self._evaluated.__contains__):
                self._evaluated[term] = self._evaluate(term)
        return int(self._evaluated[formula])

    def partition(self, samples: int, formulas: Sequence[Truth]) -> dict[int, int]:
        """Group a set of samples by which of some formulas are true in them.

        Bit n of a key stands for formula n. Each set of samples is an integer with one bit for each sample,
        and empty groups are left out.
        """
        groups = {0: samples} if samples else {}
        for n, true in enumerate(map(self.satisfying, formulas)):
            split = {}
            for key, group in groups.items():
                where_true = group & true
                where_false = group ^ where_true
                if where_true:
                    split[key | 1 << n] = where_true
                if where_false:
                    split[key] = where_false
            groups = split
        return groups

    def _get_spread(self, number: sc.Number) -> _Spread:
        """Map each value of an evaluated term to the samples that give it. A constant has one value."""
        return self._evaluated.get(number) or {number: ALL}

    def _evaluate(self, term: t.Term) -> int | _Spread:
        """Evaluate a term in all samples at once, given that its operands have been evaluated.

        A formula gives an integer with one bit for each sample in which it is true. A number gives its
        *spread*, which maps each of its values to such a bit set. An unknown gets random values.
        """
        known = self._evaluated
        match term:
            case t.Not((inner,)):
                return int(ALL ^ known[inner])
            case t.And(parts):
                return int(functools.reduce(operator.and_, map(known.__getitem__, parts)))
            case t.Choice((test, yes, no)) if term.ends is None:
                # A formula has the bits of `yes` where the test is true, and those of `no` elsewhere.
                return int(known[no] ^ (known[test] & (known[yes] ^ known[no])))
            case t.Choice((test, yes, no)):
                if_true = _restrict(self._get_spread(yes), known[test])
                if_false = _restrict(self._get_spread(no), ALL ^ known[test])
                return _gather(if_true + if_false)
            case t.Equal((number, value)):
                return self._get_spread(number).get(value, 0)
            case t.AtMost((number, most)):
                # The bit sets of different values are disjoint, so their sum is their union.
                return sum(
                    mask for value, mask in self._get_spread(number).items() if value <= most
                )
            case t.Sum((constant, factors, *others)):
                total = {constant: ALL}
                for factor, other in zip(factors, others, strict=True):
                    scaled = {factor * value: mask for value, mask in known[other].items()}
                    total = _combine(operator.add, total, scaled)
                return total
            case t.Product(parts):
                return _combine(operator.mul, *map(self._get_spread, parts))
            case t.Quotient(parts):
                return _combine(lambda a, b: a // b if b > 0 else 0, *map(self._get_spread, parts))

        assert isinstance(term, t.Name)
        if term.ends is None:  # a Boolean unknown, which is true in the samples that draw 1
            return self._draw(0, 1)[1]
        low, high = term.ends
        return self._draw(int(low), int(high if is_finite(high) else low + _MAX_UNBOUNDED))

    def _draw(self, low: int, high: int) -> _Spread:
        """Give an integer a random value in each sample, and return the bit set of samples for each value.

        In one quarter of the samples it is usually `low`, and in another `high`. Uniform values would
        almost never make a whole collection empty or full.
        """
        values = [*range(low, min(high, low + _MAX_VALUES - 1)), high]
        noise = self._draw_bits()
        often = noise | noise >> _COUNT // 2  # three in four of its lower bits are set
        forced_low = often & _MOSTLY_LOW
        forced_high = often & _MOSTLY_HIGH

        # Halve the other samples until each value has a share. Some values then get two.
        masks = [ALL ^ forced_low ^ forced_high]
        while len(masks) < len(values):
            half = self._draw_bits()
            masks = [part for mask in masks for part in (mask & half, mask & ~half)]
        return _gather([(low, forced_low), (high, forced_high), *zip(cycle(values), masks)])


def _restrict(spread: _Spread, samples: int) -> list[tuple[int, int]]:
    """Return each value of an integer with those of its samples that are also in `samples`."""
    return [(value, mask & samples) for value, mask in spread.items()]


def _gather(pairs: Iterable[tuple[int, int]]) -> _Spread:
    """Merge pairs of a value and a bit set of samples by value, and drop the values without a sample."""
    spread: _Spread = {}
    for value, mask in pairs:
        if mask:
            spread[value] = spread.get(value, 0) | mask
    return spread


def _combine(operation: Callable[[int, int], int], left: _Spread, right: _Spread) -> _Spread:
    """Apply an operation to two integers in all samples. Each maps its values to bit sets of samples."""
    return _gather(
        (operation(left_value, right_value), left_samples & right_samples)
        for left_value, left_samples in left.items()
        for right_value, right_samples in right.items()
    )
