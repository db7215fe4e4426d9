"""Guesses a stable combination of predicates from examples of states and steps.

A valuation is an integer whose bit n is the truth value of predicate n.

Example: the goal is `p`, and some step falsifies it where `q` is false. Then only the valuation with both
predicates stays inside, and the guess is `p and q`. The solver checks each guess, so it may be wrong here.
"""

from __future__ import annotations

import operator
from collections.abc import Sequence
from itertools import accumulate
from typing import NamedTuple, TypeAlias

from dsmc.smt.sampling import ALL, Samples
from dsmc.smt.scalar import Truth

#: A conjunction of predicates: the truth value of each, by its index.
Cube: TypeAlias = dict[int, bool]

#: A longer condition would cost more to evaluate in a search than it saves.
_MAX_CUBES = 32


class UndecidedError(Exception):
    """The solver or the guess reached its limit."""


class _Patch(NamedTuple):
    """A cube, and the inside valuations that it covers."""

    cube: Cube
    covered: set[int]


class Region:
    """The valuations from which a goal is known to become false are `outside`; the others seen, `inside`."""

    def __init__(self, samples: Samples, goal: Truth, predicates: Sequence[Truth]) -> None:
        self._samples = samples
        #: For each predicate, the samples in which it is true.
        self._truths = [samples.satisfying(predicate) for predicate in predicates]
        #: With the samples that have each valuation.
        self.inside = samples.partition(ALL, predicates)
        self.outside: set[int] = set()
        #: The samples whose valuations are inside.
        self._remaining = ALL
        #: For each valuation, the samples from which a step leads to it.
        self._sources: dict[int, int] = {}
        #: For each predicate and truth value, the outside valuations that agree, as a bit set.
        self._agreeing = [[0, 0] for _ in predicates]
        self._exclude_samples(ALL ^ samples.satisfying(goal))

    def add_step(self, taken: Truth, after: Sequence[Truth]) -> None:
        """Exclude the valuations from which a step, in some sample, leads outside."""
        changed = 0
        for old, new in zip(self._truths, after, strict=True):
            changed |= old ^ self._samples.satisfying(new)
        moving = changed & self._samples.satisfying(taken) & self._remaining

        leaving = 0
        for valuation, sources in self._samples.partition(moving, after).items():
            self._sources[valuation] = self._sources.get(valuation, 0) | sources
            if valuation in self.outside:
                leaving |= sources
        self._exclude_samples(leaving)

    def exclude(self, valuation: int) -> None:
        """Move a valuation outside, with those that are known to lead to it."""
        self._exclude_samples(self._move_outside(valuation))

    def _exclude_samples(self, samples: int) -> None:
        while samples := samples & self._remaining:
            last = samples.bit_length() - 1
            valuation = sum((true >> last & 1) << n for n, true in enumerate(self._truths))
            samples |= self._move_outside(valuation)

    def _move_outside(self, valuation: int) -> int:
        """Move one valuation outside, and return the samples from which a step leads to it."""
        bit = 1 << len(self.outside)
        for n, agreeing in enumerate(self._agreeing):
            agreeing[valuation >> n & 1] |= bit
        self.outside.add(valuation)
        self._remaining ^= self.inside.pop(valuation, 0)
        return self._sources.get(valuation, 0)

    def guess(self) -> list[Cube]:
        """Return a few short cubes that cover every inside valuation and no outside one."""
        patches: list[_Patch] = []
        uncovered = set(self.inside)
        while uncovered:
            if len(patches) == _MAX_CUBES:
                raise UndecidedError
            valuation = min(uncovered)
            cube = self._generalise(valuation)
            tested = sum(1 << predicate for predicate in cube)
            covered = {other for other in self.inside if other & tested == valuation & tested}
            patches.append(_Patch(cube, covered))
            uncovered -= covered

        # Drop the cubes that the others make redundant, the longest first.
        for patch in sorted(patches, key=lambda patch: -len(patch.cube)):
            others = [other.covered for other in patches if other is not patch]
            if not patch.covered.difference(*others):
                patches.remove(patch)
        return [patch.cube for patch in patches]

    def _generalise(self, valuation: int) -> Cube:
        """Drop literals, the last first, while the cube covers no outside valuation."""
        # Each of these bit sets has the outside valuations that some literals admit.
        everything = (1 << len(self.outside)) - 1
        by_literal = [agreeing[valuation >> n & 1] for n, agreeing in enumerate(self._agreeing)]
        by_earlier = list(accumulate(by_literal, operator.and_, initial=everything))
        by_kept = everything

        kept = []
        for n in reversed(range(len(by_literal))):
            is_needed = by_earlier[n] & by_kept
            if is_needed:
                by_kept &= by_literal[n]
                kept.append(n)
        return {n: bool(valuation >> n & 1) for n in reversed(kept)}
