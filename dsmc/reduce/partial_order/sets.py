"""Selects the stubborn set of a state: the transitions that a search needs to take from it.

The method is that of Kristensen, Schmidt and Valmari, Question-Guided Stubborn Set Methods for State
Properties (FMSD 2006). Sets of transitions and of conditions are the bits of an integer.
`backends/c/runtime/stubborn.h` makes the same choices in C.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import system as y


class Target(Frozen):
    """The states that decide a property: in each, no condition of some alternative is false.

    A stubborn set needs one of the enabled `keys`, or else the enablers of a false condition of each
    alternative. For an alternative without a false condition, it needs the transitions `otherwise`.
    """

    name: str
    alternatives: tuple[tuple[int, ...], ...]
    otherwise: int
    keys: int = 0
    #: Whether the keys may lengthen traces: they only keep a stable target within reach.
    is_stable: bool = False


class StubbornSets(Frozen):
    """The tables from which stubborn sets are selected. Each action of `system` is one transition.

    A transition is enabled if no condition of its guard is false. An undefined condition counts as true.
    """

    system: y.System
    conditions: tuple[x.Expr, ...]
    #: For each condition, the transitions that can end its being false.
    enablers: tuple[int, ...]
    guards: tuple[tuple[int, ...], ...]
    #: For each transition, those that must join it in a set where it is enabled.
    dependent: tuple[int, ...]
    #: The transitions that may themselves decide a property, such as by a range error.
    visible: int
    targets: tuple[Target, ...]

    @property
    def stable(self) -> frozenset[str]:
        """The properties whose traces may be longer than the shortest."""
        return frozenset(target.name for target in self.targets if target.is_stable)

    def keep_lengths(self) -> StubbornSets:
        """Return the sets that preserve the shortest traces of all properties."""
        targets = (replace(t, keys=0, is_stable=False) if t.is_stable else t for t in self.targets)
        return replace(self, targets=tuple(targets))

    def select(self, true: Sequence[bool]) -> tuple[int, int]:
        """Return the enabled transitions and the stubborn set, given the conditions that are not false."""
        enabled = to_bits(n for n, guard in enumerate(self.guards) if all(true[c] for c in guard))

        def count(transitions: int) -> int:
            return (transitions & enabled).bit_count()

        def find_enablers(conditions: Iterable[int], known: int) -> int | None:
            """Choose the false condition that adds the fewest enabled transitions, then the fewest."""
            new = (self.enablers[c] & ~known for c in conditions if not true[c])
            return min(new, key=lambda one: (count(one), one.bit_count()), default=None)

        def close(known: int, more: int) -> int:
            waiting = more & ~known
            while waiting:
                known |= waiting
                number = next(list_bits(waiting))
                is_enabled = enabled >> number & 1
                needed = (
                    self.dependent[number]
                    if is_enabled
                    else find_enablers(self.guards[number], known) or 0
                )
                waiting = waiting & waiting - 1 | needed & ~known
            return known

        chosen = close(0, self.visible)
        for target in self.targets:
            if target.keys & enabled & chosen:
                continue
            best = chosen
            for alternative in target.alternatives:
                enablers = find_enablers(alternative, best)
                best = close(best, target.otherwise if enablers is None else enablers)
            for key in list_bits(target.keys & enabled):
                if count(best) > count(chosen) + 1:
                    best = min(best, close(chosen, 1 << key), key=count)
            chosen = best
        return enabled, chosen


def to_bits(numbers: Iterable[int]) -> int:
    """Return a set of distinct numbers as an integer."""
    return sum(1 << number for number in numbers)


def list_bits(bits: int) -> Iterator[int]:
    """Yield the members of a set, the lowest first."""
    while bits:
        yield (bits & -bits).bit_length() - 1
        bits &= bits - 1
