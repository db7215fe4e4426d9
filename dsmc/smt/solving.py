"""A solver that is asked again and again, within so many seconds in all."""

from __future__ import annotations

import time
from collections.abc import Iterable, Sequence
from typing import NoReturn

import z3

from dsmc.base.work import RESOURCE_UNITS, add_work
from dsmc.smt.models import Model
from dsmc.smt.scalar import Truth
from dsmc.smt.translation import check, make_solver, term

#: The work for finding a model that is easier to read.
_SOON = 2
_RESOURCES = "rlimit count"
#: Milliseconds: no limit at all.
_NO_END = 4_294_967_295


class GaveUp(Exception):
    """The solver does not know. `why` is told to the user."""

    def __init__(self, why: str) -> None:
        super().__init__(why)
        self.why = why


class Clock:
    """How much time is left; without `seconds` there is no end of it.

    If the seconds are the rest of a longer limit, messages name the one that was `given`.
    """

    def __init__(self, seconds: float | None = None, given: float | None = None) -> None:
        self._seconds = seconds
        self._given = given
        self._began = time.perf_counter()

    @property
    def gone(self) -> float:
        """The seconds since it began."""
        return time.perf_counter() - self._began

    def left(self) -> float | None:
        """The seconds that are left, None if there is no end. Raises `GaveUp` if there are none."""
        if self._seconds is None:
            return None
        if self.gone >= self._seconds:
            raise GaveUp(f"the limit of {self._given or self._seconds:g} seconds")
        return self._seconds - self.gone

    def limit_work(self, work: float) -> float:
        """Return the most work for a question that asks for some. Zero stands for any amount."""
        return work

    @property
    def milliseconds(self) -> int:
        """How long a solver may take: when it gives up, no time is left. Raises `GaveUp` if none is now."""
        left = self.left()
        return _NO_END if left is None else int(left * 1000) + 1


class Solver:
    """Facts, and questions whether something else can be true as well.

    Each question may take this much `work`, or with 0 any amount.
    """

    def __init__(self, clock: Clock, work: float = 0) -> None:
        self.clock = clock
        self._work = work
        self._solver = make_solver()
        self._questions = 0

    def add(self, *facts: Truth) -> None:
        """What is true from now on."""
        for fact in facts:
            self._solver.add(term(fact))

    def add_at_most_one(self, names: Sequence[Truth]) -> None:
        """No two of them are true from now on."""
        self._solver.add(z3.AtMost(*map(term, names), 1))

    def model(self, wanted: Truth, assumed: Iterable[Truth] = ()) -> Model | None:
        """A model where something is true; None if there is none. Raises `GaveUp`.

        What was learned from a question serves the next: so it is asked under a name of its own.
        """
        if wanted is False:
            return None
        self._questions += 1
        question = z3.Bool(f"question.{self._questions}", self._solver.ctx)
        self._solver.add(z3.Implies(question, term(wanted)))
        is_possible = self._possible(self._work, question, *map(term, assumed))
        found = self._solver.model() if is_possible else None
        self._solver.add(z3.Not(question))
        return found

    def small(self, wanted: Truth, assumed: Iterable[Truth], little: Truth) -> Model | None:
        """A model that is easy to read, if one is found soon."""
        self._solver.push()
        self._solver.add(term(wanted), term(little))
        try:
            is_possible = self._possible(_SOON, *map(term, assumed))
            return self._solver.model() if is_possible else None
        except GaveUp:
            return None
        finally:
            self._solver.pop()

    def _possible(self, work: float, *assumed: z3.BoolRef) -> bool:
        units = int(self.clock.limit_work(work) * RESOURCE_UNITS)
        self._solver.set(timeout=self.clock.milliseconds, rlimit=units)
        before = count_resources(self._solver)
        answer = check(self._solver, assumed)
        used = count_resources(self._solver) - before
        add_work(used / RESOURCE_UNITS)
        if answer == z3.unknown:
            if units and used >= units:
                raise GaveUp("the solver's resource limit")  # Z3 may call that a cancellation
            give_up(self._solver, self.clock)
        return bool(answer == z3.sat)


def count_resources(solver: z3.Solver) -> int:
    """Return the resource units that Z3 has used in the solver's context."""
    statistics = solver.statistics()
    # Reading all of the hundred entries takes as long as a small query. This one is among the last.
    entries = (statistics[index] for index in reversed(range(len(statistics))))
    return next((int(value) for key, value in entries if key == _RESOURCES), 0)


def give_up(solver: z3.Solver, clock: Clock) -> NoReturn:
    """Say why the solver did not answer: the time is over, the user stopped it, or it does not know."""
    clock.left()
    reason = solver.reason_unknown()
    if "interrupt" in reason or "cancel" in reason:  # the latter while it prepares itself
        raise KeyboardInterrupt
    raise GaveUp(f"the solver returned unknown: {reason}")
