"""Why something happens at a gate of a run, or nothing does."""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.checker.strategies.lineage.facts import Fact, Has, Within, equal
from dsmc.checker.strategies.lineage.gates import Gate, Round
from dsmc.checker.strategies.lineage.slots import Slot
from dsmc.checker.strategies.lineage.telling import Told
from dsmc.ir.system import Action
from dsmc.smt.monotone import TRUE, Id

if TYPE_CHECKING:
    from dsmc.checker.strategies.lineage.supports import Supports


class Happening:
    """Why gates of a run are gone through as they are."""

    def __init__(self, supports: Supports) -> None:
        self._of = supports
        self._run, self._slots, self._formulas = supports.run, supports.slots, supports.formulas

    def happens(self, place: int) -> Id:
        """Why the step of a gate is taken."""
        comes = self._comes(self._run.gates[place])
        return self._formulas.all([comes, self.accepted(place)])

    def accepted(self, place: int) -> Id:
        """Why just this step is taken if there is something to be taken."""
        gate, told = self._run.gates[place], self.taken(place)
        assert gate.step is not None
        before = gate.actions[: gate.actions.index(gate.step.action)]
        return self._formulas.all([
            *(self._unable(place, action) for action in before), self._of.all_at(told.why, place),
            self._of.all_at((c for c in told.path if c.concerns(_ANY)), place),
        ])  # fmt: skip

    def _comes(self, gate: Gate) -> Id:
        """Why there is something to be tried."""
        if gate.fault is not None:
            return self._formulas.literal(gate.fault, positive=True)
        if gate.timeout:
            return self._idle(self._run.rounds[gate.round - 1])
        return TRUE if gate.source is None else self._arrives(gate)

    def _arrives(self, gate: Gate) -> Id:
        assert gate.source is not None
        slot, place = gate.source.slot, self._run.rounds[gate.round - 1].arrivals
        if self._slots.is_bag(slot.variable):
            return self._of.passes(slot, Has(gate.source.message, gate.source.copy), place)
        return self._of.passes(slot, equal(self._slots.value(self._of.values(place), slot)), place)

    # ------------------------------------------------------------ where nothing happens

    def nothing(self, place: int, fact: Fact | None = None) -> Id:
        """Why no step is taken at a gate; or none that could break a fact."""
        gate = self._run.gates[place]
        if gate.others is not None:
            return self._no_others(place, gate.others)
        actions = [a for a in gate.actions if not self._is_harmless(gate, a, fact)]
        ways = [self._formulas.all(self._unable(place, action) for action in actions)] if all(
            not self._try(place, action).able for action in actions
        ) else []  # fmt: skip
        if gate.fault is not None and gate.fault not in self._run.faults:
            ways.append(self._formulas.literal(gate.fault, positive=False))
        if gate.timeout and not self._run.rounds[gate.round - 1].idle:
            ways.append(self._busy(self._run.rounds[gate.round - 1]))
        return self._formulas.any(ways)

    def _is_harmless(self, gate: Gate, action: Action, fact: Fact | None) -> bool:
        return fact is not None and self._of.static.writing(action, gate).keeps(fact)

    def _no_others(self, place: int, slot: Slot) -> Id:
        """Why there are no other messages in a place: those that arrive were there before the round."""
        place = min(place, self._run.rounds[self._run.gates[place].round - 1].arrivals)
        value = self._slots.value(self._of.values(place), slot)
        test = Within(value) if self._slots.is_bag(slot.variable) else equal(value)
        return self._of.passes(slot, test, place)

    # ------------------------------------------------------------ what becomes of actions

    def taken(self, place: int) -> Told:
        """What is known of the step that is taken at a gate."""
        step = self._run.gates[place].step
        assert step is not None
        told = self._try(place, step.action)
        assert told.able
        return told

    def _unable(self, place: int, action: Action) -> Id:
        """Why an action is not possible at a gate."""
        told = self._try(place, action)
        assert not told.able
        return self._of.all_at(told.why, place)

    def _try(self, place: int, action: Action) -> Told:
        gate = self._run.gates[place]
        arrived = gate.source is not None
        return self._of.teller.tell(action, gate.names, self._of.values(place), arrived=arrived)

    # ------------------------------------------------------------ rounds

    def _idle(self, round_: Round) -> Id:
        """Why nothing happens in a round before its timeouts."""
        places = range(round_.arrivals, round_.timeouts)
        return self._formulas.all(self.nothing(place) for place in places)

    def _busy(self, round_: Round) -> Id:
        """Why something happens in a round."""
        places = range(round_.arrivals, round_.timeouts)
        return self._formulas.any(
            self.happens(place) for place in places if self._run.gates[place].step is not None
        )


#: What concerns this concerns everything.
_ANY = Slot("")
