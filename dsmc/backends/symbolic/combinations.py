"""Selects the values that a sampled step tries for its wide choices, without taking their product.

A step follows some *combinations*, each of which has one value for each of its choices: those of known runs,
those that take its paths, the lowest values, the highest, and some random ones. A step with up to three
choices also tries a *grid*, which is the product of a few values for each. More offers never remove a step.

Example: a step that chooses five amounts tries all five at their lowest, and all at their highest, but not
the 30 mixtures. Every value lies in the range of its choice, so every sampled step is a real one.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from itertools import chain, islice
from random import Random
from typing import NamedTuple, TypeAlias

from dsmc.backends.codec import Register, encode
from dsmc.base.caching import cached_property
from dsmc.base.limits import due, poll
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_between, draw_value
from dsmc.ir.types import Type
from dsmc.ir.width import NARROW, WideChoices

#: The most values of each choice in the grid, by the number of choices. A single choice takes all.
_BREADTHS = {1: None, 2: 32, 3: 10}


class Key(NamedTuple):
    """Identifies a choice within a step. A loop makes several choices of one name, which `turn` counts."""

    name: str
    type: Type
    turn: int


Combination: TypeAlias = Mapping[Key, Register]
#: The lowest and the highest value of a range, or nothing for a choice among all values of a type.
Ends: TypeAlias = tuple[int, ...]
#: A *guide* supplies one combination. It returns the value for a choice, or None if it has none.
_Guide: TypeAlias = Callable[[Key, Ends], "Register | None"]


class Offers:
    """Values for wide choices, in the order of their arrival. They are kept by type and as combinations."""

    def __init__(self) -> None:
        self.values: dict[Type, dict[Register, None]] = {}
        self._combinations: dict[frozenset[tuple[Key, Register]], Combination] = {}

    def __len__(self) -> int:
        return sum(map(len, self.values.values())) + len(self._combinations)

    def add_value(self, of: Type, value: Register) -> None:
        """Add a value for any choice of a type."""
        self.values.setdefault(of, {})[value] = None

    def add(self, combination: Combination) -> None:
        """Add the values of some choices of one step."""
        for key, value in combination.items():
            self.add_value(key.type, value)
        if combination:
            self._combinations.setdefault(frozenset(combination.items()), combination)

    def list_combinations(self) -> Iterable[Combination]:
        """Return the combinations."""
        return self._combinations.values()


def combine(chosen: Iterable[tuple[str, Type, Register]]) -> Combination:
    """Return the combination of some choices, which are given in the order in which a step makes them."""
    turns: Counter[str] = Counter()
    combination = {}
    for name, of, value in chosen:
        combination[Key(name, of, turns[name])] = value
        turns[name] += 1
    return combination


def find_most_listed(step: WideChoices) -> int:
    """Return the most values of a range that is listed in full, in a state where it is that small."""
    return NARROW if step.most <= 1 else _BREADTHS.get(step.most) or 1


def draw_register(of: Type, ends: Ends, random: Random) -> Register:
    """Return a random value for a choice."""
    return draw_between(ends[0], ends[1], random) if ends else encode(of, draw_value(of, random))


class Sampling:
    """Supplies the values of wide choices while generated code lists the steps of an action from a state.

    That code nests a loop for each choice, so the loops that are open tell which values it has `taken`.
    `draw` returns random values for a choice. Each of the `generators` makes one random combination.
    """

    def __init__(
        self,
        step: WideChoices,
        witnesses: Offers,
        offers: Offers,
        draw: Callable[[Type, Ends], Iterable[Register]],
        generators: Iterable[Random],
    ) -> None:
        self._step = step
        self._witnesses = witnesses
        self._offers = offers
        self._draw = draw
        self._generators = generators
        self._own: dict[tuple[Type, Ends], Sequence[Register]] = {}
        self._turns: Counter[str] = Counter()
        self.taken: dict[Key, Register] = {}
        #: Whether the values that are taken lie in the grid.
        self._is_in_grid = step.most in _BREADTHS
        #: The guides that agree with all values that are taken.
        self._guides = self._list_guides()

    def list_values(self, name: str, of: Type, *ends: int) -> Iterator[Register]:
        """Yield the values of a choice in ascending order. This is a `ValueLister`."""
        if ends and ends[0] > ends[1]:
            return
        key = Key(name, of, self._turns[name])
        was_in_grid = self._is_in_grid
        outer_guides = self._guides

        grid = set(self._list_grid(of, ends)) if was_in_grid else set()
        guides_by_value: dict[Register, list[_Guide]] = {}
        for guide in outer_guides:
            value = guide(key, ends)
            if value is not None and _is_between(value, ends):
                guides_by_value.setdefault(value, []).append(guide)

        # The step's later choices are made during each `yield`, and follow only the guides of that value.
        self._turns[name] += 1
        for value in sorted(grid.union(guides_by_value)):
            if due:
                poll()
            self.taken[key] = value
            self._is_in_grid = value in grid
            self._guides = guides_by_value.get(value, [])
            yield value

        self._turns[name] -= 1
        self.taken.pop(key, None)
        self._is_in_grid = was_in_grid
        self._guides = outer_guides

    def _list_grid(self, of: Type, ends: Ends) -> Iterable[Register]:
        if ends and ends[1] - ends[0] < find_most_listed(self._step):
            return range(ends[0], ends[1] + 1)
        offered = (value for value in self._offers.values.get(of, ()) if _is_between(value, ends))
        values = dict.fromkeys(chain(self._list_own(of, ends), offered))
        return islice(values, _BREADTHS[self._step.most])

    def _list_own(self, of: Type, ends: Ends) -> Sequence[Register]:
        """Return the values of a choice that do not depend on the offers."""
        if (of, ends) not in self._own:
            values = (*ends, *self._draw(of, ends), *self._witnesses.values.get(of, ()))
            self._own[of, ends] = [value for value in values if _is_between(value, ends)]
        return self._own[of, ends]

    def _list_guides(self) -> list[_Guide]:
        """Return a guide for each combination that the step tries apart from the grid."""
        if self._step.most == 1:  # the grid has every value
            return []
        combinations = list(self._own_witnesses)
        for offered in self._select(self._offers):
            combinations.append(offered)
            is_partial = not self._step.names <= {key.name for key in offered}
            if is_partial:  # it may have only the arguments of the action
                combinations += ({**witness, **offered} for witness in self._own_witnesses)
        guides: list[_Guide] = [partial(self._look_up, combination) for combination in combinations]
        if self._step.most not in _BREADTHS:
            guides += (self._take_lowest, self._take_highest)
            guides += (partial(self._take_random, {}, random) for random in self._generators)
        return guides

    @cached_property
    def _own_witnesses(self) -> Sequence[Combination]:
        return self._select(self._witnesses)

    def _select(self, offers: Offers) -> list[Combination]:
        """Return the combinations that have a value for some choice of the step."""
        names = self._step.names
        return [
            combination
            for combination in offers.list_combinations()
            if any(key.name in names for key in combination)
        ]

    def _look_up(self, combination: Combination, key: Key, ends: Ends) -> Register | None:
        return combination[key] if key in combination else self._take_lowest(key, ends)

    def _take_lowest(self, key: Key, ends: Ends) -> Register | None:
        return ends[0] if ends else encode(key.type, t.default(key.type))

    def _take_highest(self, key: Key, ends: Ends) -> Register | None:
        return ends[1] if ends else max(self._list_own(key.type, ends), default=None)

    def _take_random(
        self, drawn: dict[tuple[Key, Ends], Register], random: Random, key: Key, ends: Ends
    ) -> Register:
        """Draw a value once for each choice. Half come from a few shared ones, so that some are equal."""
        if (key, ends) not in drawn:
            shared = self._list_own(key.type, ends) if random.randrange(2) else ()
            drawn[key, ends] = (
                random.choice(shared) if shared else draw_register(key.type, ends, random)
            )
        return drawn[key, ends]


def _is_between(value: Register, ends: Ends) -> bool:
    return not ends or (isinstance(value, int) and ends[0] <= value <= ends[1])
