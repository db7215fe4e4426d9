"""Assigns the slots of a system to the levels of a diagram, and numbers the values of each level.

Most slots get a level of their own. A thread gets one for its program counter and all its locals, which
change together. A slot that random runs have never changed is presumed *constant*, and gets none: much of a
standard component is unused in any one design. If a step changes such a slot after all, it is given a level.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Hashable, Iterable, Mapping, Sequence
from typing import Generic, TypeAlias, TypeVar

from dsmc.backends.codec import Register
from dsmc.backends.slots.layout import Slot, SlotLayout
from dsmc.ir import system as y
from dsmc.search.diagrams.sample import Sample

_Thing = TypeVar("_Thing", bound=Hashable)
#: The values of the slots of one level.
LevelValue: TypeAlias = tuple[Register, ...]


class Numbering(dict[_Thing, int], Generic[_Thing]):
    """Gives each key the next number when it is first looked up."""

    def __init__(self, *first: _Thing) -> None:
        super().__init__((thing, number) for number, thing in enumerate(first))
        self.things = list(first)

    def __missing__(self, thing: _Thing) -> int:
        number = self[thing] = len(self.things)
        self.things.append(thing)
        return number


class Levels:
    """The levels so far. The value 0 of each is that in which all its slots have their usual value."""

    def __init__(self, layout: SlotLayout, starts: Sequence[Mapping[Slot, Register]]) -> None:
        self._layout = layout
        self._first_start = starts[0]
        #: The slots of each level, and the level and position of each slot that is no constant.
        self.members: list[tuple[Slot, ...]] = []
        self.places: dict[Slot, tuple[int, int]] = {}
        self.values: list[Numbering[LevelValue]] = []

    def __len__(self) -> int:
        return len(self.members)

    def get_usual_value(self, slot: Slot) -> Register:
        """Return the value that a slot has while it is a constant. A channel is empty then."""
        return () if slot[0] in self._layout.channels else self._first_start[slot]

    def add(self, slots: Sequence[Slot]) -> int:
        """Give some constant slots a level, and return its number."""
        level = len(self)
        self.members.append(tuple(slots))
        self.places |= {slot: (level, position) for position, slot in enumerate(slots)}
        self.values.append(Numbering(tuple(map(self.get_usual_value, slots))))
        return level

    def list_levels(self, slots: Iterable[Slot]) -> list[int]:
        """Return the distinct levels of some slots, in ascending order."""
        return sorted({self.places[slot][0] for slot in slots if slot in self.places})

    def count_values(self, slot: Slot) -> int:
        """Return how many values the level of a slot has had."""
        return len(self.values[self.places[slot][0]]) if slot in self.places else 1

    def gather(self, level: int, slots: Mapping[Slot, Register]) -> LevelValue:
        """Return the value of a level in a state. Slots that it does not list have their usual value."""
        usual = self.values[level].things[0]
        return tuple(map(slots.get, self.members[level], usual))

    def find_values(self, slots: Mapping[Slot, Register]) -> list[int] | None:
        """Return the value of each level in a state, or None if no set can have that state so far."""
        for slot, value in slots.items():
            if slot not in self.places and value != self.get_usual_value(slot):
                return None
        values = [
            self.values[level].get(self.gather(level, slots), -1) for level in range(len(self))
        ]
        return None if -1 in values else values

    def find_slots(self, values: Sequence[int]) -> dict[Slot, Register]:
        """Return the value of each slot, given that of each level."""
        slots = {slot: self.get_usual_value(slot) for slot in self._layout.list_slots()}
        for level, value in enumerate(values):
            slots.update(zip(self.members[level], self.values[level].things[value], strict=True))
        return slots


def choose_levels(
    system: y.System, layout: SlotLayout, starts: Sequence[Mapping[Slot, Register]], sample: Sample
) -> Levels:
    """Return levels for the slots that differ among the initial states, or that are likely to change."""
    levels = Levels(layout, starts)
    changed_variables = {slot[0] for slot in sample.values}

    def may_change(slot: Slot) -> bool:
        usual = levels.get_usual_value(slot)
        if slot in sample.values or any(start.get(slot, usual) != usual for start in starts):
            return True
        # The other keys of a variable will probably follow, unless it is a component's table of all clients.
        return slot[0] in changed_variables and not system.variable(slot[0]).is_hidden

    slots = list(filter(may_change, layout.list_slots()))
    counters = _find_owning_counters(system, sample)
    members: dict[Slot, list[Slot]] = defaultdict(list)
    for slot in slots:
        members[counters.get(slot, slot)].append(slot)
    for level in members.values():
        levels.add(level)
    if not levels:
        levels.add(())  # a diagram needs one
    return levels


def _find_owning_counters(system: y.System, sample: Sample) -> dict[Slot, Slot]:
    """Return the program counter of the thread to which each slot seems to belong, where there is one.

    A local or a component's hidden state belongs to a thread if it has changed along with no other counter.
    """
    counters: dict[Slot, dict[Slot, None]] = defaultdict(dict)
    for changed in sample.changed_together:
        moved = [slot for slot in changed if system.variable(slot[0]).purpose is y.Purpose.COUNTER]
        for slot in changed if len(moved) == 1 else ():
            counters[slot][moved[0]] = None

    owners = {}
    for slot, (counter, *others) in counters.items():
        variable = system.variable(slot[0])
        is_local = variable.storage in (y.Storage.LOCAL, y.Storage.CONTROL)
        is_table_entry = variable.is_hidden and len(slot) > 1
        if (is_local or is_table_entry) and variable.purpose is not y.Purpose.QUORUM and not others:
            owners[slot] = counter
    return owners
