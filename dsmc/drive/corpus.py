"""Keeps the runs that covered something new, and derives further runs from them, as a fuzzer does.

A derived run repeats the beginning of its *parent*, and then varies the parent's values (`variation.py`).
Parents with rare features are preferred (Böhme, Pham, Roychoudhury: Coverage-based Greybox Fuzzing as
Markov Chain, CCS 2016).
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Hashable, Mapping, Sequence
from random import Random
from typing import NamedTuple

from dsmc.drive.goals import TakenStep
from dsmc.drive.variation import Echo, Mutation, Parent
from dsmc.engine.machine import State

#: This share of the derived runs is an `Echo`. The others are a `Mutation`.
_ECHO_SHARE = 0.4


class _Entry(NamedTuple):
    """A run that has a feature after `length` steps. Its `merit` grows with all that it does."""

    first: State
    steps: Sequence[TakenStep]
    length: int
    merit: int


class Corpus:
    """For each feature, the run with the highest merit among those that have it."""

    def __init__(self) -> None:
        self._entries: dict[Hashable, _Entry] = {}
        #: How many runs have had each feature, or were derived for its sake.
        self._uses: Counter[Hashable] = Counter()

    def add(
        self,
        first: State,
        steps: Sequence[TakenStep],
        boundaries: Mapping[Hashable, int],
        weight: int,
    ) -> bool:
        """Record a run, and return whether it has a new feature.

        The `boundaries` that it meets, each after some number of steps, are features too. The `weight`
        multiplies its merit; with 0, it is never a parent.
        """
        lengths = dict(boundaries)  # for each feature, the number of steps that lead to it
        for length, step in enumerate(steps, 1):
            for feature in step.features:
                lengths.setdefault(feature, length)
        is_new = any(feature not in self._entries for feature in lengths)
        self._uses.update(lengths.keys())

        # A run whose requests are all valid has only somewhat more features, but should be far likelier.
        merit = len(lengths) ** 2 * weight
        for feature, length in lengths.items():
            if feature not in self._entries or self._entries[feature].merit < merit:
                self._entries[feature] = _Entry(first, steps, length, merit)
        return is_new

    def select_parent(self, random: Random) -> Parent | None:
        """Draw a run to derive the next one from, if there is any. Rare features are likelier."""
        weights = [
            entry.merit / self._uses[feature] ** 2 for feature, entry in self._entries.items()
        ]
        if not any(weights):
            return None
        (feature,) = random.choices(list(self._entries), weights)
        self._uses[feature] += 1

        entry = self._entries[feature]
        if random.random() < _ECHO_SHARE:
            echo = Echo(entry.first, entry.steps, random)
            if echo.has_repetitions:
                return echo
        return Mutation(entry.first, entry.steps, random, entry.length)
