"""Keeps the runs that covered something new, and derives further runs from them, as a fuzzer does.

A derived run repeats the beginning of its *parent*. After that it is random, but mostly chooses values
that the parent chose, with one field changed. So its requests pass the checks that those of the parent
passed, and use the same keys. Parents with rare features are preferred (Böhme, Pham, Roychoudhury:
Coverage-based Greybox Fuzzing as Markov Chain, CCS 2016).
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from random import Random
from typing import NamedTuple

from dsmc.analyses.testgen.cues import Cue, Decision, make_cue
from dsmc.analyses.testgen.goals import Candidate
from dsmc.analyses.testgen.probes import BRANCH
from dsmc.backends.python.machine import TracedStep
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.names import is_own
from dsmc.ir.system import Action, Param

#: A derived run departs from its parent in about so many decisions, but in no more than this share.
_DEPARTURES, _MOST_DEPARTING = 5, 0.7
#: A departure starts from the values of any similar step, and so often changes one field of them.
_MUTATION_SHARE = 0.7


class TakenStep(NamedTuple):
    """A step of a run, with the features that `Coverage.record` has returned for it."""

    candidate: Candidate
    step: TracedStep
    features: Sequence[Hashable]


class _Entry(NamedTuple):
    """A run that has a feature after `length` steps. Its `merit` grows with all that it does."""

    first: State
    steps: Sequence[TakenStep]
    length: int
    merit: int


class Parent:
    """An earlier run, of which a new one repeats the initial state and a `prefix`."""

    def __init__(self, entry: _Entry, random: Random) -> None:
        forks = [n for n, one in enumerate(entry.steps) if _has_alternatives(one)] or [0]
        length = random.choice(
            (entry.length, random.randint(0, entry.length), random.choice(forks), 0)
        )
        self.first, self.prefix, self._random = entry.first, entry.steps[:length], random
        self._similar: dict[Hashable, list[TakenStep]] = defaultdict(list)
        for one in entry.steps:
            self._similar[one.candidate.decision].append(one)
        decisions = sum(n >= length for n in forks)
        self._departing = min(_DEPARTURES / max(decisions, 1), _MOST_DEPARTING)

    def vary(self, candidate: Candidate, step: TracedStep, turn: int) -> Cue | None:
        """Return an alternative to a step, from the parent. Its node has made this decision `turn` times."""
        random, similar = self._random, self._similar[candidate.decision]
        if not similar:
            return None
        counterparts = [one for one in similar if one.candidate.actor == candidate.actor]
        departs = random.random() < self._departing
        source = (
            random.choice(similar) if departs or turn >= len(counterparts) else counterparts[turn]
        )
        mutates = departs and random.random() < _MUTATION_SHARE
        fresh, old = make_cue(step), make_cue(source.step)
        if old.action is not fresh.action:  # another branch of a thread
            return None if mutates else old._replace(arguments=fresh.arguments)
        arguments = (
            kept if _is_declared(parameter, step.action) else new
            for parameter, kept, new in zip(
                step.action.params, old.arguments, fresh.arguments, strict=True
            )
        )
        inherited, drawn = [*arguments, *old.choices], [*fresh.arguments, *fresh.choices]
        if mutates:
            inherited = random.choice(list(_list_mutants(inherited, drawn)) or [drawn])
        split = len(fresh.arguments)
        varied = fresh._replace(arguments=inherited[:split], choices=inherited[split:])
        return None if inherited == drawn else varied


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
        writes: int,
    ) -> bool:
        """Record a run, and return whether it has a new feature.

        The `boundaries` that it meets, each after some number of steps, are features too. `writes` counts
        its changes of rows.
        """
        lengths = dict(boundaries)
        for length, step in enumerate(steps, 1):
            for feature in step.features:
                lengths.setdefault(feature, length)
        is_new = not lengths.keys() <= self._entries.keys()
        self._uses.update(lengths.keys())
        # A run whose requests are all valid has only somewhat more features, but should be far likelier.
        merit = len(lengths) ** 2 * (1 + writes)
        for feature, length in lengths.items():
            if feature not in self._entries or self._entries[feature].merit < merit:
                self._entries[feature] = _Entry(first, steps, length, merit)
        return is_new

    def select_parent(self, random: Random) -> Parent | None:
        """Return a run to derive the next one from, if there is any."""
        if not self._entries:
            return None
        weights = [one.merit / self._uses[key] ** 2 for key, one in self._entries.items()]
        (feature,) = random.choices(list(self._entries), weights)
        self._uses[feature] += 1
        return Parent(self._entries[feature], random)


def _is_declared(parameter: Param, action: Action) -> bool:
    """Is it a parameter in the spec, and not the acting node, its thread or the message that it takes?"""
    return not is_own(parameter.name) and parameter.name != action.origin.node


def _has_alternatives(taken: TakenStep) -> bool:
    action = taken.step.action
    has_parameters = any(_is_declared(one, action) for one in action.params)
    return (
        has_parameters or BRANCH in taken.candidate.decision or bool(make_cue(taken.step).choices)
    )


def _list_mutants(old: Sequence[Decision], new: Sequence[Decision]) -> Iterator[list[Decision]]:
    """Yield the old decisions with one field that the new ones have."""
    for n, (kept, drawn) in enumerate(zip(old, new, strict=False)):
        if (kept.name, kept.type) == (drawn.name, drawn.type):
            for value in _cross(kept.type, kept.value, drawn.value):
                yield [*old[:n], kept._replace(value=value), *old[n + 1 :]]


def _cross(of: t.Type, old: t.Value, new: t.Value) -> Iterator[t.Value]:
    """Yield the values that differ from the old one in one field, which is that of the new one."""
    if isinstance(of, t.VARIANTS) and old[0] == new[0]:
        for n, field in enumerate(t.field_types(of, old[0]), 1):
            yield from ((*old[:n], one, *old[n + 1 :]) for one in _cross(field, old[n], new[n]))
    elif old != new:
        yield new
