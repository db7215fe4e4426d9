"""Where a run that goes on for ever breaks a formula."""

from __future__ import annotations

from collections.abc import Iterator
from typing import NamedTuple, assert_never

from dsmc.ir import temporal as f
from dsmc.ir.evaluate import World
from dsmc.ir.expr import Expr, Let, Lit, Local, substitute, walk
from dsmc.ir.show import show
from dsmc.ir.system import System
from dsmc.ir.temporal import Formula
from dsmc.traces.explanation.why import Why, plain, said
from dsmc.traces.runs.lasso import Lasso, States

#: A number of steps, and a sentence about the state after them.
Fact = tuple[int, str]


class Goal(NamedTuple):
    """A condition that should become true after `since` steps. `names` has the values in its `text`."""

    condition: Expr
    since: int
    text: str
    names: dict[str, str]


def explain_lasso(system: System, formula: Formula, states: States, start: int) -> list[Fact]:
    """Why the formula is false, in time order. The last state is the one after `start` steps again.

    Time keeps counting in later iterations of the cycle, so it can exceed the length of the lasso.
    """
    return sorted(_Broken(system, states, start).why(formula, 0), key=lambda fact: fact[0])


def find_goal(system: System, formula: Formula, states: States, start: int) -> Goal | None:
    """Return the condition that a violated formula awaits in vain, if there is exactly one."""
    broken = _Broken(system, states, start)
    list(broken.why(formula, 0))
    return broken.goals[0] if len(broken.goals) == 1 else None


class _Broken(Lasso):
    """Looks at formulas at the places of a run."""

    def __init__(self, system: System, states: States, start: int) -> None:
        super().__init__(system, states, start)
        self.goals: list[Goal] = []

    # ------------------------------------------------------------ why

    def why(self, formula: Formula, place: int) -> Iterator[Fact]:
        """Sentences that say why it is false at a place."""
        match formula:
            case f.Now():
                yield place, f"{_text(formula)} is false {_at(place)}"
                yield from self._reasons(formula, place)
            case f.Both(left, right):
                yield from self.why(left if not self.holds(left, place) else right, place)
            case f.Either(f.Not() as given, then):
                yield from (*self.why(given, place), *self.why(then, place))
            case f.Either(left, right):
                yield from (*self.why(left, place), *self.why(right, place))
            case f.Always(of):
                yield from self.why(of, self._first(of, place, wanted=False))
            case f.Eventually(of):
                yield from self._never(of, place)
            case f.Next(of):
                yield from self.why(
                    of, place if self._stutters and place == self._start else place + 1
                )
            case f.Until(left, right):
                yield from self._not_until(left, right, place)
            case f.Not(f.Not(of)):
                yield from self.why(of, place)
            case f.Not(f.Eventually(f.Now() as now)):
                yield self._not_false(now, self._first(now, place, wanted=True, undefined=True))
            case f.Not(of):
                yield self._not_false(of, place)
            case _:
                assert_never(formula)

    def _not_false(self, of: Formula, place: int) -> Fact:
        """Behind a `not`, what has no value is as bad as what is true."""
        value = "true" if self.holds(of, place) else "undefined"
        return place, f"{_text(of)} is {value} {_at(place)}"

    def _never(self, of: Formula, place: int) -> Iterator[Fact]:
        match of:
            case f.Now():
                yield place, f"{_text(of)} is not true {_at(place)} or in any later state"
                text = said(of.span) or said(_stripped(of.expr).span) or "the goal"
                self.goals.append(Goal(_bind(of.expr), place, text, dict(_given(of.expr))))
                yield from ((place, line) for line in self._explain_cycle(of, place))
            case f.Always(inner):
                yield from self._again_and_again(inner, place)
            case _:
                yield place, f"{_text(of)} is not true {_at(place)} or in any later state"

    def _explain_cycle(self, now: f.Now, place: int) -> list[str]:
        """Why a condition is false in the cycle, and in which state if the values vary."""
        first = max(place, self._start)
        lines = {t: [line for _, line in self._reasons(now, t)] for t in self._onwards(place)}
        if self._stutters or all(other == lines[first] for other in lines.values()):
            return lines[first]
        return [f"  in the cycle, {_at(first)}:", *(f"  {line}" for line in lines[first])]

    def _again_and_again(self, inner: Formula, since: int) -> Iterator[Fact]:
        place = self._first(inner, max(since, self._start), wanted=False)
        (time, first), *rest = self.why(inner, place)
        round_ = len(self._states) - self._start > 1
        again = "again in every iteration of the cycle" if round_ else "this never changes"
        yield time, f"{first}, and {again}"
        yield from rest

    def _not_until(self, left: Formula, right: Formula, place: int) -> Iterator[Fact]:
        if any(self.holds(right, here) for here in self._onwards(place)):
            yield from self.why(left, self._first(left, place, wanted=False))  # it is true too late
        else:
            yield from self._never(right, place)

    def _first(self, of: Formula, place: int, *, wanted: bool, undefined: bool = False) -> int:
        onwards = self._onwards(place)
        return next(here for here in onwards if self.holds(of, here, undefined=undefined) == wanted)

    def _onwards(self, place: int) -> range:
        """The times from `place` on, until the states repeat."""
        return range(place, max(place, self._start) + len(self._states) - self._start)

    def _reasons(self, now: f.Now, place: int) -> Iterator[Fact]:
        """Why it is false at a place, if there is more to say than that."""
        world = World(self._functions, self._states[self._index(place)])
        for line in Why(world).false(_bind(now.expr), {}):
            if line != f"`{said(now.span)}` is false":
                yield place, f"  {line}"


def _text(formula: Formula) -> str:
    """The formula as it was written, with the values that it was written out for."""
    own = said(_stripped(formula.expr).span) if isinstance(formula, f.Now) else ""
    text = f"`{said(formula.span) or own or 'it'}`"
    given = list(dict.fromkeys(one for e in f.conditions(formula) for one in _given(e)))
    values = ", ".join(f"{name} = {value}" for name, value in given)
    return f"{text} with {values}" if given else text


def _bind(e: Expr) -> Expr:
    """The condition with the values of its quantified names written out."""
    while isinstance(e, Let) and isinstance(e.value, Lit):
        e = substitute(e.body, {e.name: e.value})
    return e


def _given(e: Expr) -> Iterator[tuple[str, str]]:
    """The values for names that a condition speaks of."""
    while isinstance(e, Let):
        used = any(isinstance(part, Local) and part.name == e.name for part in walk(e.body))
        if used and isinstance(e.value, Lit):
            yield plain(e.name), show(e.value.type, e.value.value)
        e = e.body


def _stripped(e: Expr) -> Expr:
    return _stripped(e.body) if isinstance(e, Let) else e


def _at(place: int) -> str:
    return f"after step {place}" if place else "in the initial state"
