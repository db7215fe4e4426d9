"""Translates an LTL formula into a generalised Büchi automaton, by the tableau construction.

Gerth, Peled, Vardi, Wolper: Simple on-the-fly automatic verification of linear temporal logic, 1995.
"""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import Frozen, replace
from dsmc.engine.liveness.ltl import FALSE, And, Fact, Next, Normal, Or, Release, Until


class Location(Frozen):
    """A state of the automaton: the formulas that are true `now`, and those due `next`."""

    now: frozenset[Normal]
    next: frozenset[Normal]

    @property
    def guard(self) -> tuple[int, ...]:
        """The facts that a system state must have to be paired with this location."""
        return tuple(formula.bits for formula in self.now if isinstance(formula, Fact))


class BuchiAutomaton(Frozen):
    """An automaton with numbered locations. It accepts if each acceptance set recurs forever."""

    locations: tuple[Location, ...]
    initial: tuple[int, ...]
    successors: tuple[tuple[int, ...], ...]
    acceptance: tuple[frozenset[int], ...]


def build_automaton(
    formula: Normal, check_limits: Callable[[], None] = lambda: None
) -> BuchiAutomaton:
    """Return an automaton that accepts exactly the runs that satisfy a formula.

    Its size may be exponential, so `check_limits` is called regularly and may raise.
    """
    tableau = _Tableau(check_limits)
    initial = tableau.expand(frozenset({formula}))
    # `expand` appends new locations to the list, which thus serves as the queue.
    successors = [tableau.expand(location.next) for location in tableau.locations]
    locations = tuple(tableau.locations)
    subformulas = (part for location in locations for part in location.now)
    untils = dict.fromkeys(part for part in subformulas if isinstance(part, Until))
    acceptance = tuple(_find_accepting(locations, until) for until in untils)
    return BuchiAutomaton(locations, initial, tuple(successors), acceptance)


def _find_accepting(locations: tuple[Location, ...], until: Until) -> frozenset[int]:
    """Return the acceptance set of an `until`: the locations that do not postpone its goal."""
    return frozenset(
        number
        for number, location in enumerate(locations)
        if until not in location.now or until.right in location.now
    )


class _Branch(Frozen):
    """A branch of the tableau. It becomes a location once no formula is `unprocessed`."""

    unprocessed: tuple[Normal, ...]
    now: frozenset[Normal] = frozenset()
    next: frozenset[Normal] = frozenset()

    def require(self, *formulas: Normal) -> _Branch:
        """Return the branch with more formulas that must be true now."""
        known = self.now.union(self.unprocessed)
        added = (formula for formula in dict.fromkeys(formulas) if formula not in known)
        return replace(self, unprocessed=(*self.unprocessed, *added))

    def postpone(self, formula: Normal) -> _Branch:
        """Return the branch with a formula that must be true after the next step."""
        return replace(self, next=self.next | {formula})

    def split(self) -> list[_Branch]:
        """Apply the tableau rule of the first unprocessed formula, and return the new branches.

        A formula that the branch already implies needs no alternative.
        """
        formula = self.unprocessed[0]
        rest = replace(self, unprocessed=self.unprocessed[1:], now=self.now | {formula})
        match formula:
            case Fact():
                return [] if formula == FALSE else [rest]
            case And(left, right):
                return [rest.require(left, right)]
            case Or(left, right) if left in self.now or right in self.now:
                return [rest]
            case Or(left, right):
                return [rest.require(left), rest.require(right)]
            case Next(operand):
                return [rest.postpone(operand)]
            case Until(_, right) if right in self.now:
                return [rest]
            case Until(left, right):
                return [rest.require(right), rest.require(left).postpone(formula)]
            case Release(left, right) if left in self.now:
                return [rest.require(right)]
            case Release(left, right):
                return [rest.require(left, right), rest.require(right).postpone(formula)]


class _Tableau:
    """The locations that were constructed so far, numbered in order of discovery."""

    def __init__(self, check_limits: Callable[[], None]) -> None:
        self._check_limits = check_limits
        self.locations: list[Location] = []
        self._numbers: dict[Location, int] = {}

    def expand(self, formulas: frozenset[Normal]) -> tuple[int, ...]:
        """Return the numbers of the locations that cover all ways to satisfy the formulas."""
        found: dict[int, None] = {}
        branches = [_Branch(tuple(sorted(formulas, key=repr)))]
        seen: set[tuple[frozenset[Normal], ...]] = set()
        while branches:
            self._check_limits()
            branch = branches.pop()
            key = frozenset(branch.unprocessed), branch.now, branch.next
            if key in seen:
                continue
            seen.add(key)
            if branch.unprocessed:
                branches += branch.split()
            else:
                found[self._intern(Location(branch.now, branch.next))] = None
        return tuple(found)

    def _intern(self, location: Location) -> int:
        """Return the number of a location, adding it if it is new."""
        if location not in self._numbers:
            self._numbers[location] = len(self.locations)
            self.locations.append(location)
        return self._numbers[location]
