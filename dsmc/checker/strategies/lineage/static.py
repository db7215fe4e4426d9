"""What gates may write, and leave true, whatever the state."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.checker.strategies.lineage.facts import Fact
from dsmc.checker.strategies.lineage.gates import Gate, Names
from dsmc.checker.strategies.lineage.slots import Slot, Slots
from dsmc.checker.strategies.lineage.writes import Writing
from dsmc.ir.faults import TRANSPORT, list_faults
from dsmc.ir.system import Action


class Static:
    """What gates may write, whatever the state: known once for all runs."""

    def __init__(self, slots: Slots) -> None:
        self._slots = slots
        self._known: dict[tuple[str, Names, Slot | None], Writing] = {}

    def writing(self, action: Action, gate: Gate) -> Writing:
        """What an action may write at a gate."""
        key = (action.name, gate.names, gate.others)
        if key not in self._known:
            self._known[key] = Writing(self._slots, action, dict(gate.names), self._ends(gate))
        return self._known[key]

    def _ends(self, gate: Gate) -> Slot | None:
        bag = gate.others is not None and self._slots.is_bag(gate.others.variable)
        return gate.others if bag else None

    def may(self, gate: Gate, slot: Slot) -> bool:
        """May a slot be written at a gate?"""
        return any(self.writing(action, gate).may(slot) for action in self._of(gate))

    def keeps(self, gate: Gate, fact: Fact) -> bool:
        """Is a fact true after the gate, whatever happens there?"""
        return all(self.writing(action, gate).keeps(fact) for action in self._of(gate))

    def before(self, gate: Gate, fact: Fact) -> list[Fact]:
        """What is enough before a gate for a fact to be true after it, whatever happens; empty: not known."""
        found = [self.writing(action, gate).before(fact) for action in self._of(gate)]
        return [one for one in found if one] if all(found) else []

    def adds(self, gate: Gate, slot: Slot) -> bool:
        """May there be a message more after the gate?"""
        return any(self.writing(action, gate).adds(slot) for action in self._of(gate))

    def settles(self, gate: Gate, fact: Fact) -> bool:
        """Is a fact true after the gate if its fault was to happen there?"""
        return all(self.writing(action, gate).settles(fact) for action in self._of(gate))

    def _of(self, gate: Gate) -> Iterable[Action]:
        """The actions that matter: faults of a message that is not there change nothing but it."""
        if gate.others is None:
            return gate.actions
        return [a for a in gate.actions if not self._is_of_message(a)]

    def _is_of_message(self, action: Action) -> bool:
        return action.origin.fault in list_faults(TRANSPORT) and not action.origin.node
