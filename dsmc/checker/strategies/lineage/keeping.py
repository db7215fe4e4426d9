"""Which gates of a run matter to a fact: all others leave it as it is."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator

from dsmc.checker.strategies.lineage.facts import Fact
from dsmc.checker.strategies.lineage.gates import Gate, Run
from dsmc.checker.strategies.lineage.slots import Slot
from dsmc.checker.strategies.lineage.static import Static
from dsmc.smt.monotone import Id


class Chain:
    """The gates that matter to a fact, in order: where something happens, where the fact `may_end`, and where
    a fault would `settle` it.
    """

    def __init__(self, taken: set[int], may_end: set[int], settle: set[int]) -> None:
        self.may_end, self.settle = may_end, settle
        self._places = sorted(taken | may_end | settle)

    def last(self, place: int) -> int:
        """The last one before a place; -1 if there is none."""
        found = bisect_left(self._places, place)
        return self._places[found - 1] if found else -1

    def settling(self, place: int) -> Iterator[int]:
        """The gates before a place at which a fault would settle the fact for as long as to there."""
        for n in reversed(self._places[: bisect_left(self._places, place)]):
            if n in self.settle:
                yield n
            if n in self.may_end:
                return


class Keeping:
    """The gates of a run, by what they may write."""

    def __init__(self, run: Run, static: Static) -> None:
        self._gates = run.gates
        self._static = static
        self._alike = _alike(run)
        self._writers: dict[Slot, list[list[int]]] = {}
        self._chains: dict[Id, Chain] = {}

    def writers(self, slot: Slot) -> list[list[int]]:
        """The gates that may write a slot: together those that are alike."""
        if slot not in self._writers:
            alike = (ns for ns in self._alike if self._static.may(self._gates[ns[0]], slot))
            self._writers[slot] = list(alike)
        return self._writers[slot]

    def chain(self, number: Id, fact: Fact) -> Chain:
        """The gates that matter to a fact, which has a number."""
        if number not in self._chains:
            self._chains[number] = self._chain(fact)
        return self._chains[number]

    def _chain(self, fact: Fact) -> Chain:
        taken, may_end, settle = set[int](), set[int](), set[int]()
        for places in self.writers(fact.slot):
            gate = self._gates[places[0]]
            taken.update(n for n in places if self._gates[n].step is not None)
            if not self._static.keeps(gate, fact):
                may_end.update(places)
            elif self._is_settled(gate, fact):
                settle.update(places)
        return Chain(taken, may_end, settle)

    def _is_settled(self, gate: Gate, fact: Fact) -> bool:
        return gate.fault is not None and self._static.settles(gate, fact)


def _alike(run: Run) -> list[list[int]]:
    """The places of gates at which the same may happen."""
    found: dict[object, list[int]] = {}
    for n, gate in enumerate(run.gates):
        found.setdefault((gate.actions, gate.names, gate.others), []).append(n)
    return list(found.values())
