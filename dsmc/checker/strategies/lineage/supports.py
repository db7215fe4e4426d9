"""The support of what is true in a run: which faults must not happen, and which must, that it stays true.

A fact says that a slot passes a test at a place of the run. It was made by the last gate before that may
write the slot, or was true before it and left so: because the gate cannot break it, whatever the state; or
because nothing happens there, and why; or because what happens there leaves it so, and why. Each reason
leads to facts at places before, and at last to faults. So a support is a proof: where it is true of other
faults, the fact is true in the run of those.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator

from dsmc.checker.strategies.lineage.facts import Fact, Has, Test, Within, equal, holds
from dsmc.checker.strategies.lineage.gates import Fault, Gate, Round, Run
from dsmc.checker.strategies.lineage.slots import Slot, Slots, Values
from dsmc.checker.strategies.lineage.static import Static
from dsmc.checker.strategies.lineage.telling import Teller, Trial
from dsmc.checker.strategies.lineage.things import Condition
from dsmc.ir.system import Action
from dsmc.smt.monotone import FALSE, TRUE, AtLeast, Formulas, Id, Literal


class Learned:
    """What all runs from a state tell of facts at the beginnings of rounds.

    A round depends on the state before it, and its faults: what is found of one is so in all that are alike.
    """

    def __init__(self, slots: Slots, static: Static, teller: Teller) -> None:
        self.slots, self.static, self.teller = slots, static, teller
        self.formulas: Formulas[Fault] = Formulas()
        self.named: dict[Id, tuple[Id, int]] = {}  # a fact, before a round
        self.behind: dict[object, list[Id]] = {}  # what is known by name, in reasons


class Supports:
    """The supports of one run."""

    def __init__(self, run: Run, learned: Learned) -> None:
        self.run, self.formulas, self._learned = run, learned.formulas, learned
        self._rounds = [run.alike(n) for n in range(len(run.rounds))]
        self._waiting: list[Id] = []
        self._asked: set[Id] = set()
        self.slots, self.static, self.teller = learned.slots, learned.static, learned.teller
        self.keeping = Keeping(run, self.static)
        self._happening = Happening(self)
        self._known = self.teller.reasons.formulas
        self._at: dict[tuple[Id, int], Id] = {}

    def values(self, place: int) -> Values:
        """The state before the gate at a place; after the last gate, the last one."""
        return self.run.values[self.run.before(place)]

    # ------------------------------------------------------------ what reasons come to

    def at(self, reason: Id, place: int) -> Id:
        """What a reason, which is made of facts about the state, comes to at a place."""
        node = self._known.nodes[reason]
        if isinstance(node, Literal):
            return self._fact(reason, self._known.atoms[node.atom], place)
        assert isinstance(node, AtLeast)
        key = (reason, place)
        if key not in self._at:
            parts = [self.at(part, place) for part in node.parts]
            self._at[key] = self.formulas.at_least(node.count, parts)
        return self._at[key]

    def all_at(self, conditions: Iterable[Condition], place: int) -> Id:
        """All of some conditions of the step at a place."""
        return self.formulas.all(self.at(c.why(), place) for c in conditions)

    def passes(self, slot: Slot, test: Test, place: int) -> Id:
        """Why a slot passes a test at a place, where it does."""
        return self.at(self.teller.reasons.fact(slot, test), place)

    # ------------------------------------------------------------ facts

    def _fact(self, number: Id, fact: Fact, place: int) -> Id:
        """Why a fact is true at a place: because of the last gate of the round that matters to it."""
        round_ = self.run.round(place)
        last = self.keeping.chain(number, fact).last(place)
        if last < self.run.start(round_):
            return TRUE if last < 0 else self._name(number, round_)
        key = (number, -1 - last)
        if key not in self._at:
            self._at[key] = self._after(last, number, fact)
        return self._at[key]

    # ------------------------------------------------------------ rounds

    def _name(self, number: Id, round_: int) -> Id:
        """That a fact is true before a round."""
        name = self.formulas.name((number, round_))
        self._learned.named[name] = (number, round_)
        self._ask(name)
        return name

    def _ask(self, name: Id) -> None:
        if name not in self._asked:
            self._asked.add(name)
            self._waiting.append(name)

    def learn(self) -> None:
        """Find out why the facts are true that have been asked for so far, and those behind them."""
        behind = self._learned.behind
        while self._waiting:
            name = self._waiting.pop()
            number, round_ = self._learned.named[name]
            key = (name, self._rounds[round_ - 1])
            if key not in behind:
                reason = self._through(number, round_ - 1)
                self.formulas.because(name, reason)
                behind[key] = [n for n in self.formulas.inside(reason) if n in self._learned.named]
            for inner in behind[key]:
                self._ask(inner)

    def _through(self, number: Id, round_: int) -> Id:
        """Why a fact is true after a round."""
        node = self._known.nodes[number]
        assert isinstance(node, Literal)
        fact = self._known.atoms[node.atom]
        last = self.keeping.chain(number, fact).last(self.run.start(round_ + 1))
        if last < self.run.start(round_):
            return self._name(number, round_) if round_ else TRUE
        return self._after(last, number, fact)

    def _after(self, place: int, number: Id, fact: Fact) -> Id:
        """Why it is true after a gate that matters to it."""
        chain = self.keeping.chain(number, fact)
        before = holds(fact.test, self.slots.value(self.values(place), fact.slot))
        old = self._fact(number, fact, place) if before else FALSE
        made = self._made(place, fact, old, stays=place not in chain.may_end)
        settling = {place} & chain.settle if before else chain.settling(place + 1)
        return self.formulas.any([made, self._always(place, fact), *map(self._settled, settling)])

    def _always(self, place: int, fact: Fact) -> Id:
        """Why it is true after a gate, whatever happens there."""
        value = self.slots.value(self.values(place), fact.slot)
        enough = self.static.before(self.run.gates[place], fact)
        if not enough or not all(holds(one.test, value) for one in enough):
            return FALSE
        return self.formulas.all(self.passes(one.slot, one.test, place) for one in enough)

    def _settled(self, place: int) -> Id:
        """A fault that did not happen, but would have made a fact true for good: a node that is down may have
        stopped at another time.
        """
        fault = self.run.gates[place].fault
        assert fault is not None
        return self.formulas.literal(fault, positive=True)

    def _made(self, place: int, fact: Fact, old: Id, *, stays: bool) -> Id:
        """Why it is true because of what it was, and of what happens: `stays` if nothing there can end it."""
        gate = self.run.gates[place]
        if gate.step is None:
            nothing = TRUE if stays else self._happening.nothing(place, fact)
            return self.formulas.all([old, nothing])
        if stays and fact.slot not in self._happening.taken(place).written:
            return old
        return self.formulas.any([old if stays else FALSE, self._by(place, fact, old)])

    def _by(self, place: int, fact: Fact, old: Id) -> Id:
        """Why it is true because of what happens at a gate."""
        gate, told = self.run.gates[place], self._happening.taken(place)
        path = self.all_at((c for c in told.path if c.concerns(fact.slot)), place)
        written = told.written.get(fact.slot)
        made = old if written is None else self.at(written.why(fact.test), place)
        body = self.formulas.all([path, made])
        ways = [self.formulas.all([body, self._happening.happens(place)]), self._gone(place, fact)]
        if old != FALSE and self._is_alone(gate, fact):
            ways.append(self.formulas.all([body, old]))
        return self.formulas.any(ways)

    def _gone(self, place: int, fact: Fact) -> Id:
        """Why a message that arrives here is not in flight any more: if it was there, it is taken; if it
        was not there before the round, it is not there yet.
        """
        source, test = self.run.gates[place].source, fact.test
        if source is None or (source.slot, source.copy) != (fact.slot, 1):
            return FALSE
        if not isinstance(test, Within) or self._is_sent(fact.slot, place):
            return FALSE
        more = Within(tuple(sorted((*test.elements, source.message))))
        there = self.passes(fact.slot, more, place)
        return self.formulas.all([there, self._happening.accepted(place)])

    def _is_sent(self, slot: Slot, place: int) -> bool:
        """May there have come more messages in the round, up to a gate?"""
        arrivals = self.run.rounds[self.run.gates[place].round - 1].arrivals
        return any(
            arrivals <= n <= place and self.static.adds(self.run.gates[n], slot)
            for places in self.keeping.writers(slot) for n in places
        )  # fmt: skip

    def _is_alone(self, gate: Gate, fact: Fact) -> bool:
        """If nothing happens there, or what happened here, is it all that can happen to the fact?"""
        assert gate.step is not None
        taken = gate.step.action
        if any(p.name not in dict(gate.names) for p in taken.params):
            return False
        return all(
            self.static.writing(action, gate).keeps(fact) for action in gate.actions
            if action is not taken
        )  # fmt: skip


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

    def taken(self, place: int) -> Trial:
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

    def _try(self, place: int, action: Action) -> Trial:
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


# ---------------------------------------------------------------- keeping
# Which gates of a run matter to a fact: all others leave it as it is.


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
