"""Select the stubborn set of a state: the transitions that a search needs to take from it.

The method is that of Kristensen, Schmidt and Valmari, Question-Guided Stubborn Set Methods for State
Properties (FMSD 2006). `analysis` computes the tables, and has an example. A stubborn set must:

1. be *closed*: no transition outside it can interfere with an enabled member, or enable a disabled one
   (`_Selection.close`);
2. contain the visible transitions (`StubbornSets.select`);
3. keep each target within reach (`_Selection.cover`).

Where these rules leave a choice, a heuristic prefers few enabled transitions. Soundness does not rest on it,
but `backends/c/runtime/model/stubborn.h` makes the same choices in C.

A set of transitions is an integer with one bit for each, and a condition is an index into `conditions`.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from dsmc.base.bit_sets import list_bits
from dsmc.base.frozen import Frozen, replace
from dsmc.ir import expr as x
from dsmc.ir import system as y


class Target(Frozen):
    """The states that decide a property: in each, no condition of some alternative is false."""

    name: str
    #: A disjunction of conjunctions. A set needs the enablers of one false condition of each.
    alternatives: tuple[tuple[int, ...], ...]
    #: The transitions that it needs for an alternative without a false condition.
    otherwise: int
    #: A set that has one of these transitions enabled needs nothing for the alternatives.
    keys: int = 0
    #: Whether the keys may lengthen traces: they only keep a stable target within reach.
    is_stable: bool = False


class StubbornSets(Frozen):
    """The tables from which stubborn sets are selected. Each action of `system` is one transition.

    A transition is enabled if no condition of its guard is false. An undefined condition counts as true.
    """

    system: y.System
    conditions: tuple[x.Expr, ...]
    #: For each condition, the transitions that can make it true or undefined.
    enablers: tuple[int, ...]
    #: For each transition, the conditions of its guard.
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
        """Return tables whose stubborn sets also preserve the shortest trace of each property.

        Only the keys of a stable target can lengthen a trace, because they add steps that it does not need.
        """
        targets = tuple(
            replace(target, keys=0, is_stable=False) if target.is_stable else target
            for target in self.targets
        )
        return replace(self, targets=targets)

    def select(self, true: Sequence[bool]) -> tuple[int, int]:
        """Return the enabled transitions and the stubborn set of a state, each as a bit set.

        The search takes only the transitions that are in both. `true` says for each condition whether it is
        true or undefined in the state.
        """
        selection = _Selection(self, true)
        # Every set has the transitions that may themselves decide a property.
        stubborn = selection.close(members=0, added=self.visible)
        for target in self.targets:
            stubborn = selection.cover(stubborn, target)
        return selection.enabled, stubborn


class _Selection:
    """The operations on sets of transitions in one state."""

    def __init__(self, tables: StubbornSets, true: Sequence[bool]) -> None:
        self._tables = tables
        self._is_true = true
        self.enabled = 0
        for transition, guard in enumerate(tables.guards):
            if all(true[condition] for condition in guard):
                self.enabled |= 1 << transition

    def close(self, members: int, added: int) -> int:
        """Return the stubborn set `members` with the `added` transitions, and all that these need in turn.

        The sets are integers with one bit for each transition.

        An enabled member needs the transitions that depend on it. A disabled one needs the enablers of just
        one false condition, since it stays disabled until one of those runs.
        """
        pending = added & ~members
        while pending:
            members |= pending
            lowest_bit = pending & -pending
            transition = lowest_bit.bit_length() - 1
            if self.enabled & lowest_bit:
                needed = self._tables.dependent[transition]
            else:
                needed = self._choose_enablers(self._tables.guards[transition], members) or 0
            pending &= ~lowest_bit
            pending |= needed & ~members
        return members

    def cover(self, members: int, target: Target) -> int:
        """Extend a closed set so that a search which takes only its transitions can still reach a target.

        The target is the set of states that decide a property. Its *alternatives* are the conjunctions that
        describe it, and its *keys* are transitions that are always safe to take first. The result has
        either an enabled key, or the enablers of a false condition in each alternative, whichever enables
        fewer.
        """
        enabled_keys = target.keys & self.enabled
        if enabled_keys & members:
            return members

        # One way is to include a step that each alternative needs in order to become true.
        best = members
        for alternative in target.alternatives:
            enablers = self._choose_enablers(alternative, best)
            if enablers is None:  # no condition of the alternative is false
                enablers = target.otherwise
            best = self.close(best, enablers)

        # The other is to include any one key, which adds at least one enabled transition.
        for key in list_bits(enabled_keys):
            fewest_with_key = self._count_enabled(members) + 1
            if self._count_enabled(best) <= fewest_with_key:
                break
            with_key = self.close(members, 1 << key)
            best = min(best, with_key, key=self._count_enabled)
        return best

    def _choose_enablers(self, conditions: Iterable[int], members: int) -> int | None:
        """Return the transitions to add to `members` so that no other can make a conjunction true.

        The conjunction stays false as long as any one of its false conditions does, so choose the one whose
        enablers cost least. Return None if no condition is false.
        """
        candidates = [
            self._tables.enablers[condition] & ~members
            for condition in conditions
            if not self._is_true[condition]
        ]
        return min(candidates, key=self._estimate_cost, default=None)

    def _estimate_cost(self, transitions: int) -> tuple[int, int]:
        """Return a sort key that prefers the fewest enabled transitions, and then the fewest in all."""
        return self._count_enabled(transitions), transitions.bit_count()

    def _count_enabled(self, transitions: int) -> int:
        return (transitions & self.enabled).bit_count()


def to_bits(numbers: Iterable[int]) -> int:
    """Return a set of distinct numbers as an integer."""
    return sum(1 << number for number in numbers)
