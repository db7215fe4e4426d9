"""Guesses a stable combination of predicates from examples of states and steps.

A valuation is an integer whose bit n is the truth value of predicate n.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import TypeAlias

from dsmc.smt.sampling import ALL, Samples
from dsmc.smt.scalar import Truth

#: A conjunction of predicates: the truth value of each, by its index.
Cube: TypeAlias = dict[int, bool]

#: A longer condition would cost more to evaluate in a search than it saves.
_MAX_CUBES = 32


class UndecidedError(Exception):
    """The solver or the guess reached its limit."""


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
        satisfying, changed, leaving = self._samples.satisfying, 0, 0
        for old, new in zip(self._truths, after, strict=True):
            changed |= old ^ satisfying(new)
        moving = changed & satisfying(taken) & self._remaining
        for valuation, sources in self._samples.partition(moving, after).items():
            self._sources[valuation] = self._sources.get(valuation, 0) | sources
            leaving |= sources if valuation in self.outside else 0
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
        """Return the samples from which a step leads to the valuation."""
        bit = 1 << len(self.outside)
        for n, agreeing in enumerate(self._agreeing):
            agreeing[valuation >> n & 1] |= bit
        self.outside.add(valuation)
        self._remaining ^= self.inside.pop(valuation, 0)
        return self._sources.get(valuation, 0)

    def guess(self) -> list[Cube]:
        """A few short cubes that cover every inside valuation and no outside one."""
        cover: list[tuple[Cube, set[int]]] = []
        left = set(self.inside)
        while left:
            if len(cover) == _MAX_CUBES:
                raise UndecidedError
            valuation = min(left)
            cube = self._generalise(valuation)
            tested = sum(1 << n for n in cube)
            cover.append((cube, {v for v in self.inside if not (v ^ valuation) & tested}))
            left -= cover[-1][1]
        for entry in sorted(cover, key=lambda entry: -len(entry[0])):
            if not entry[1].difference(*(other[1] for other in cover if other is not entry)):
                cover.remove(entry)
        return [cube for cube, _ in cover]

    def _generalise(self, valuation: int) -> Cube:
        """Drop literals, the last first, while the cube covers no outside valuation."""
        literals = [agreeing[valuation >> n & 1] for n, agreeing in enumerate(self._agreeing)]
        earlier = [later := (1 << len(self.outside)) - 1]
        for agreeing in literals:
            earlier.append(earlier[-1] & agreeing)
        kept = []
        for n in reversed(range(len(literals))):
            if earlier[n] & later:
                later &= literals[n]
                kept.append(n)
        return {n: bool(valuation >> n & 1) for n in reversed(kept)}
