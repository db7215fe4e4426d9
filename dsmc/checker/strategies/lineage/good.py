"""Why a run is good."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.backends.python.machine import TracedStep
from dsmc.checker.strategies.lineage.judging import goal
from dsmc.checker.strategies.lineage.parts import Part, conjuncts
from dsmc.checker.strategies.lineage.schedule import Schedule
from dsmc.checker.strategies.lineage.supports import Supports
from dsmc.checker.strategies.lineage.things import Known, Scope, exactly
from dsmc.ir import expr as x
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.ops import RangeError
from dsmc.smt.monotone import Id


class Good:
    """Why a run does not break a property."""

    def __init__(self, schedule: Schedule, prop: y.Property, supports: Supports) -> None:
        self._schedule, self._prop = schedule, prop
        self._run, self._of = supports.run, supports
        self._formulas, self._reasons = supports.formulas, supports.teller.reasons

    def support(self) -> Id:
        """The faults that must not happen, and those that must."""
        end = len(self._run.gates)
        match self._prop:
            case y.Invariant(_, e):
                return self._formulas.all(self._always(e))
            case y.Quiescent(_, e):
                good = self._formulas.all(self._parts(e, len(self._run.rounds), [end]))
                return self._formulas.any([good, *self._works()])
            case y.Temporal():
                wanted = goal(self._prop)
                assert wanted is not None
                there = (self._true((wanted, {}), place) for place in (*self._writers(wanted), end))
                return self._formulas.any(
                    [*(why for why in there if why is not None), *self._works()]
                )
            case _:
                raise AssertionError(self._prop)

    # ------------------------------------------------------------ conditions

    def _always(self, e: x.Expr) -> Iterator[Id]:
        """Why a condition is true in all states, round by round.

        Where nothing happens facts can only stay: it is enough to look where a round begins, and before what
        may write something. A fault may have happened also where none did.
        """
        run, writers = self._run, self._writers(e)
        for number in range(len(run.rounds) + 1):
            start, end = run.start(number), run.start(number + 1)
            yield from self._parts(e, number, [start, *(n for n in writers if start < n < end)])

    def _parts(self, e: x.Expr, round_: int, places: list[int]) -> Iterator[Id]:
        """Why each part of a condition is true at some places of a round: for the reasons of this run, or of
        another one.
        """
        for number, part in enumerate(conjuncts(e, {})):
            name = self._formulas.name(("part", number, round_))
            found = [self._true(part, place) for place in places]
            if None not in found:
                self._formulas.because(
                    name, self._formulas.all(why for why in found if why is not None)
                )
            yield name

    def _true(self, part: Part, place: int) -> Id | None:
        """Why it is true at a place; None if it is not."""
        e, names = part
        scope = Scope(self._of.values(place), {n: Known(value) for n, value in names.items()}, {})
        try:
            if not self._reasons.value(e, scope):
                return None
        except RangeError:
            return None
        return self._of.at(self._reasons.truth(e, scope, wanted=True), place)

    def _writers(self, e: x.Expr) -> list[int]:
        """The steps, and the faults, that may write what a condition looks at."""
        slots = self._schedule.slots
        names = looked_at([e], self._reasons.functions)
        found = (self._of.keeping.writers(slot) for name in names for slot in slots.under(name))
        places = {n for alike in found for ns in alike for n in ns}
        gates = self._run.gates
        return sorted(n for n in places if gates[n].step is not None or gates[n].fault is not None)

    # ------------------------------------------------------------ work that is left

    def _works(self) -> Iterator[Id]:
        """Why there is work left in the end: each step that is possible then is a reason."""
        last = self._run.states[-1]
        for step in self._schedule.machine.steps_from(last):
            if step.target not in (None, last) and step.action.origin.kind.is_work:
                yield self._possible(step)

    def _possible(self, step: TracedStep) -> Id:
        """Why a step is possible, and changes something."""
        place = len(self._run.gates)
        scope = Scope(self._of.values(place), {}, {})
        params = {p.name for p in step.action.params}
        names = tuple((name, value) for name, value, _ in step.labels if name in params)
        told = self._of.teller.tell(step.action, names, scope.values)
        old = {slot: self._reasons.slot(slot, scope) for slot in told.written}
        if all(old[slot].value == new.value for slot, new in told.written.items()):
            return self._of.at(
                self._of.teller.all_of(step.action, scope), place
            )  # another choice does
        changed: Iterable[Id] = (
            exactly(one) for slot in old for one in (told.written[slot], old[slot])
        )
        return self._of.at(
            self._reasons.all([*(c.why() for c in (*told.why, *told.path)), *changed]), place
        )
