"""Gives a new run the values that an earlier one chose, with a few changes.

So its requests pass the checks that the earlier ones passed, and use related keys. A *decision* is a step
that chooses: an action with parameters, a `pick` or an `either`.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections import defaultdict
from collections.abc import Hashable, Iterator, Sequence
from itertools import count
from random import Random
from typing import NamedTuple, TypeVar

from dsmc.backends.python.events import CHOICE
from dsmc.backends.python.machine import TracedStep
from dsmc.drive.cues import ChosenValue, Cue, make_cue
from dsmc.drive.goals import CandidateStep, TakenStep
from dsmc.drive.probes import BRANCH
from dsmc.engine.machine import State
from dsmc.ir import types as t
from dsmc.ir.names import is_own
from dsmc.ir.stmt import DESCRIBE
from dsmc.ir.system import Action, Kind
from dsmc.ir.width import has_wide_integer

#: A derived run departs from its parent in about this many decisions, but in no more than this share.
_DEPARTURES = 3
_MOST_DEPARTING = 0.7
#: A departure starts from the values of any similar step. This share changes one field of them, or all.
_MUTATION_SHARE = 0.7
#: This share of the prefixes that would leave no decision open ends before the last one.
_REWIND_SHARE = 0.6

_Item = TypeVar("_Item")


class Parent(ABC):
    """An earlier run, of which a new one repeats the initial state and a `prefix`."""

    def __init__(self, first: State, steps: Sequence[TakenStep], random: Random) -> None:
        self.first = first
        self._random = random
        self.prefix: Sequence[TakenStep] = ()
        #: The steps of each decision, or of each action that is none.
        self._similar: dict[Hashable, list[TakenStep]] = defaultdict(list)
        for taken in steps:
            self._similar[taken.candidate.decision].append(taken)

    @abstractmethod
    def vary(self, candidate: CandidateStep, step: TracedStep, turn: int) -> Cue | None:
        """Return an alternative to a random step, if any. Its node has made this decision `turn` times."""


class Mutation(Parent):
    """Mostly decides as the parent did. The prefix often ends at its feature, after `length` steps."""

    def __init__(
        self, first: State, steps: Sequence[TakenStep], random: Random, length: int
    ) -> None:
        super().__init__(first, steps, random)
        # The positions of the steps that could have gone another way.
        forks = [n for n, taken in enumerate(steps) if _has_alternatives(taken)] or [0]
        before_feature = random.randint(0, length)
        at_fork = random.choice(forks)
        end = random.choice((length, before_feature, at_fork, 0))
        last_fork = forks[-1]
        if end > last_fork > 0 and random.random() < _REWIND_SHARE:
            end = last_fork
        self.prefix = steps[:end]

        open_decisions = sum(fork >= end for fork in forks)
        self._departure_rate = min(_DEPARTURES / max(open_decisions, 1), _MOST_DEPARTING)

    def vary(self, candidate: CandidateStep, step: TracedStep, turn: int) -> Cue | None:
        """Return the cue to decide as the same node did at this turn in the parent, or to depart from it."""
        random = self._random
        similar = self._similar[candidate.decision]
        if not similar:
            return None

        at_same_node = [taken for taken in similar if taken.candidate.actor == candidate.actor]
        departs = random.random() < self._departure_rate
        if departs or turn >= len(at_same_node):
            model = random.choice(similar).step
        else:
            model = at_same_node[turn].step

        inputs = _list_inputs(model)
        if departs and random.random() < _MUTATION_SHARE:
            if model.action is not step.action:  # another branch of a thread
                return None
            drawn = _list_inputs(step)
            inputs = random.choice([*_list_mutants(inputs, drawn), drawn])
        return _build_cue(step, model.action, inputs)


class _Field(NamedTuple):
    """A narrow field of a decision. `number` is its position in the result of `_list_neighbours`."""

    decision: Hashable
    number: int


class Echo(Parent):
    """Makes one request of the parent again and again, with one narrow field counted up, such as its id."""

    def __init__(self, first: State, steps: Sequence[TakenStep], random: Random) -> None:
        super().__init__(first, steps, random)
        decisions = {
            key: group for key, group in self._similar.items() if _has_alternatives(group[0])
        }
        self.has_repetitions = any(len(group) > 1 for group in decisions.values())

        # Each decision imitates its step at the same relative position, so that all are of one request.
        position = random.random()
        self._models = {
            key: group[int(position * len(group))].step for key, group in decisions.items()
        }

        fields: list[_Field] = []
        for decision, model in self._models.items():
            narrow_fields = len(_list_neighbours(_list_inputs(model), distance=1))
            fields += [_Field(decision, number) for number in range(max(narrow_fields, 1))]
        #: The field that is counted up. If its decision has no narrow field, that decision is random.
        self._counted = random.choice(fields) if fields else None
        self._distances = count()

    def vary(self, candidate: CandidateStep, step: TracedStep, turn: int) -> Cue | None:
        """Return the cue to repeat the parent's request, with the next value of the counted field."""
        model = self._models.get(candidate.decision)
        if model is None:
            return None
        inputs = _list_inputs(model)
        if self._counted and candidate.decision == self._counted.decision:
            distance = next(self._distances)
            if distance > 0:
                neighbours = _list_neighbours(inputs, distance)
                if not neighbours:
                    return None
                inputs = neighbours[self._counted.number]
        return _build_cue(step, model.action, inputs)


def _list_inputs(step: TracedStep) -> list[ChosenValue]:
    """Return the values of a step's declared parameters, and then its choices."""
    cue = make_cue(step)
    pairs = zip(step.action.params, cue.arguments, strict=True)
    declared = [argument for param, argument in pairs if _is_input(param.name, step.action)]
    return [*declared, *cue.choices]


def _build_cue(step: TracedStep, action: Action, inputs: list[ChosenValue]) -> Cue | None:
    """Return the cue for the node and thread of a step to take an action, unless that is the same step."""
    if action is step.action and inputs == _list_inputs(step):
        return None
    cue = make_cue(step)
    unused = list(inputs)
    arguments = []
    for param, argument in zip(step.action.params, cue.arguments, strict=True):
        if unused and _is_input(param.name, step.action):
            argument = unused.pop(0)
        arguments.append(argument)
    return Cue(action, arguments, choices=unused, events=cue.events)


def _is_input(name: str, action: Action) -> bool:
    """Does the spec declare a parameter? Others are the acting node, its thread and a received message."""
    origin = action.origin
    has_inputs = origin.kind in (Kind.ACTION, Kind.REQUEST, Kind.TIMEOUT)
    return has_inputs and not is_own(name) and name != origin.node


def _has_alternatives(taken: TakenStep) -> bool:
    """Does the spec's own code choose something in a step? Choices inside components do not count."""
    action = taken.step.action
    if any(_is_input(param.name, action) for param in action.params):
        return True
    if BRANCH in taken.candidate.decision:
        return True
    kinds = {event.kind for event in taken.step.events}
    return CHOICE in kinds and DESCRIBE not in kinds


def _list_neighbours(inputs: Sequence[ChosenValue], distance: int) -> list[list[ChosenValue]]:
    """Return for each narrow field a copy of the inputs in which it is counted up by `distance`."""
    return [
        _replace_at(inputs, position, decision._replace(value=value))
        for position, decision in enumerate(inputs)
        for value in _count_up(decision.type, decision.value, distance)
    ]


def _count_up(of: t.Type, value: t.Value, distance: int) -> Iterator[t.Value]:
    """Yield for each narrow field of a value a copy in which it is counted up, with wrap-around."""
    if isinstance(of, t.VARIANTS):  # the value has the number of its case, and then the fields
        for position, field_type in enumerate(t.field_types(of, value[0]), 1):
            for field in _count_up(field_type, value[position], distance):
                yield tuple(_replace_at(value, position, field))
    elif isinstance(of, t.SCALARS) and not has_wide_integer(of):
        size = t.size(of) or 0
        if size > 1:
            low = of.low if isinstance(of, t.Int) else 0
            yield low + (value - low + distance) % size


def _list_mutants(
    old: Sequence[ChosenValue], new: Sequence[ChosenValue]
) -> Iterator[list[ChosenValue]]:
    """Yield the copies of the old decisions in which one field comes from the new ones."""
    for position, (kept, drawn) in enumerate(zip(old, new, strict=False)):
        if (kept.name, kept.type) == (drawn.name, drawn.type):
            for value in _cross(kept.type, kept.value, drawn.value):
                yield _replace_at(old, position, kept._replace(value=value))


def _cross(of: t.Type, old: t.Value, new: t.Value) -> Iterator[t.Value]:
    """Yield the values that differ from the old one in one field, which is that of the new one."""
    if isinstance(of, t.VARIANTS) and old[0] == new[0]:  # the same case, so the same fields
        for position, field_type in enumerate(t.field_types(of, old[0]), 1):
            for field in _cross(field_type, old[position], new[position]):
                yield tuple(_replace_at(old, position, field))
    elif old != new:
        yield new


def _replace_at(items: Sequence[_Item], position: int, item: _Item) -> list[_Item]:
    return [*items[:position], item, *items[position + 1 :]]
