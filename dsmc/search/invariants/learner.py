"""Learns lemmas backwards from the properties, until together they are inductive.

A property or lemma has *obligations*: conditions that no state may satisfy if it satisfies all lemmas.
A state that does is a counterexample to induction. If no sample resembles it, a new lemma excludes it.
Otherwise that sample decides the property, or its successor refutes the lemma.

An invariant of the spec can be a lemma too. Its obligations are then that no step breaks it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from dsmc.base.work import measure_work
from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.blasting import Blaster
from dsmc.search.invariants.budget import stop_after
from dsmc.search.invariants.encoding import Encoding, Violation
from dsmc.search.invariants.lemmas import SHORT, Lemmas
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import Renaming
from dsmc.search.invariants.walks import Sampler
from dsmc.smt.scalar import Truth

#: The steps that are sampled near a state that refutes a lemma.
NEARBY_STEPS = 100
#: So many samples are expanded to find a state that refutes a lemma.
_TRIES = 4
#: The work that each property gets in the first round. It doubles in each further one.
_FIRST_TURN = 0.25
IMPRECISE = "the lemmas cannot tell apart the states that the proof depends on"


class Obligation(NamedTuple):
    """Literals that must not be true together, and the action of the step that they describe."""

    literals: tuple[int, ...]
    action: int | None


class _Claim:
    """A property or lemma: its obligations, and for those that were shown, the lemmas that it took."""

    def __init__(self, obligations: Sequence[Obligation | Violation]) -> None:
        self.obligations = obligations
        self.uses: dict[int, frozenset[int]] = {}

    def list_used(self) -> list[int]:
        return sorted(frozenset[int]().union(*self.uses.values()))


class Learner:
    """Learns an invariant for the properties that are added."""

    def __init__(
        self,
        encoding: Encoding,
        vocabulary: Vocabulary,
        circuit: Circuit,
        sampler: Sampler,
        renamings: Sequence[Renaming],
    ) -> None:
        self.circuit, self.sampler, self._samples = circuit, sampler, sampler.samples
        self._moves = [move for move in encoding.moves if move.action >= 0]
        self.blaster = Blaster(encoding, vocabulary, circuit)
        self.lemmas = Lemmas(vocabulary, circuit, sampler, renamings)
        self._properties: dict[int, _Claim] = {}
        self._claims: dict[int, _Claim] = {}
        #: The properties that a sample decides, and those for which the atoms are too coarse.
        self.decided: set[int] = set()
        self.imprecise: set[int] = set()
        #: The number of lemmas that were tried and refuted.
        self.refuted = 0
        #: Whether all samples are known to be reachable.
        self._is_exact = True

    @property
    def tried(self) -> int:
        """The number of lemmas that were guessed."""
        return self.refuted + len(self.lemmas.cubes) + len(self.lemmas.suspended)

    def add_property(self, number: int, violations: Sequence[Violation]) -> None:
        """Try to prove a property too."""
        self._properties[number] = _Claim(violations)

    def add_invariant(
        self, number: int, condition: Truth, breaches: Sequence[Violation], work: float
    ) -> None:
        """Try to prove an invariant that all initial states satisfy, and use it as a lemma.

        If its gates take more than some work, as those of a long sum do, only Z3 uses it.
        """
        literal, samples, failing = self.circuit.true, self._samples, 0
        with stop_after(work):
            literal = self.blaster.translate(condition)
            failing = samples.all & self.circuit.simulate(-literal, samples.get_column)
        oldest = samples.list_samples(failing & -failing)
        if any(self.sampler.decides(one, number) for one in oldest):
            self.give_up([number])
        else:
            lemma = self.lemmas.add_stated(number, literal)
            self.add_property(number, [one for one in breaches if one.action != -1])
            self._claims[lemma] = self._properties[number]

    def consult(
        self,
        refute: Callable[[Truth, Collection[int]], Collection[int] | None],
        learnt: Collection[int] = (),
    ) -> None:
        """Offer the open obligations of the properties to a solver that assumes some `learnt` lemmas.

        Of the stated invariants that it is given, it returns those that exclude a condition.
        """
        stated = {number: lemma for lemma, number in self.lemmas.stated.items()}
        for claim in self._properties.values() if stated else ():
            for position in self._list_unshown(claim):
                violation = claim.obligations[position]
                assert isinstance(violation, Violation)
                if (needed := refute(violation.condition, stated)) is not None:
                    claim.uses[position] = frozenset((*learnt, *(stated[n] for n in needed)))

    def give_up(self, numbers: Collection[int]) -> None:
        """Record that samples decide some properties. That counts only if they are surely reachable."""
        if self._is_exact:
            self.decided.update(numbers)
            self.drop(numbers)
        else:
            self.imprecise.update(numbers)

    def drop(self, numbers: Collection[int]) -> None:
        """Stop trying to prove some properties, and to use them as lemmas."""
        self._properties = {n: claim for n, claim in self._properties.items() if n not in numbers}
        for lemma, number in list(self.lemmas.stated.items()):
            if number in numbers:
                del self._claims[lemma]
                self.lemmas.remove(lemma)

    def learn(self, required: Collection[int], work: float) -> bool:
        """Go on until every property is proved or decided, or a `required` one is decided.

        The properties take turns, so that a hard one does not starve the others.
        Return whether none is left open, or nothing more is needed.
        """
        end, turn = measure_work() + work, _FIRST_TURN
        while waiting := self._list_waiting():
            for number in waiting:
                with stop_after(min(turn, end - measure_work())):
                    while not self._sweep(number):
                        pass
                if not self.decided.isdisjoint(required):
                    return True
                if measure_work() >= end or not self.imprecise.isdisjoint(required):
                    return False
            turn *= 2
        return self.find_invariant()[0] == self._properties.keys()

    def _list_waiting(self) -> list[int]:
        premises = self.find_premises()
        return sorted(n for n in premises.keys() - self.imprecise if premises[n] is None)

    def find_invariant(self) -> tuple[frozenset[int], list[Cube]]:
        """Return the properties whose lemmas are inductive by now, and those lemmas."""
        proved, needed = set(), dict[int, None]()
        for number, claim in self._properties.items():
            if (lemmas := self._list_needed(claim)) is not None:
                proved.add(number)
                needed |= lemmas
        cubes = self.lemmas.cubes
        return frozenset(proved), [cubes[lemma] for lemma in needed if lemma in cubes]

    def find_premises(self) -> dict[int, frozenset[int] | None]:
        """Return for each property the stated invariants that complete its proof, or else None."""
        stated, premises = self.lemmas.stated, dict[int, frozenset[int] | None]()
        for number, claim in self._properties.items():
            needed = self._list_needed(claim, stated)
            premises[number] = (
                None if needed is None else frozenset(stated[n] for n in needed if n in stated)
            )
        return premises

    def list_open(self, number: int) -> Iterator[Obligation]:
        """Yield the obligations of a property that are not shown."""
        claim = self._properties[number]
        return (self._translate(claim.obligations[n]) for n in self._list_unshown(claim))

    def settle(self, work: float) -> None:
        """Suspend the guesses that are not inductive, given the stated invariants. Guess no further ones."""
        lemmas = self.lemmas
        for lemma, cube in list(lemmas.cubes.items()):
            if len(cube) > SHORT and lemma not in self._claims:
                lemmas.suspend(lemma)
        with stop_after(work):
            while broken := [n for n in lemmas.cubes if not self._test(self._get_claim(n))]:
                for lemma in broken:
                    lemmas.suspend(lemma)
        for lemma in list(lemmas.cubes):
            if (
                lemma not in self._claims
                or self._list_needed(self._claims[lemma], lemmas.stated) is None
            ):
                lemmas.suspend(lemma)
        for claim in self._properties.values():
            with stop_after(work / len(self._properties)):
                self._test(claim)

    def _list_needed(self, root: _Claim, granted: Collection[int] = ()) -> dict[int, None] | None:
        """Return the lemmas on which a claim rests, or None if an obligation is open and not `granted`."""
        needed, claims = dict[int, None](), [root]
        for claim in claims:
            if len(claim.uses) < len(claim.obligations):
                return None
            for lemma in claim.list_used():
                if lemma not in self._claims or lemma not in self.lemmas:
                    return None
                if lemma not in needed:
                    needed[lemma] = None
                    claims += [] if lemma in granted else [self._claims[lemma]]
        return needed

    def _sweep(self, number: int) -> bool:
        """Show the open obligations of a property and its lemmas. Return whether it needs no other sweep."""
        if failure := self._show(self._properties[number]):
            if self._is_decided(number, *failure):
                self.give_up([number])
            else:
                self.imprecise.add(number)
            return True
        before, waiting, seen = self.refuted, self._properties[number].list_used(), set[int]()
        for lemma in waiting:
            if lemma in seen or lemma not in self.lemmas.cubes:
                continue
            seen.add(lemma)
            claim = self._get_claim(lemma)
            if self._samples.select(self.lemmas.cubes[lemma]):
                self._remove(lemma)
            elif failure := self._show(claim):
                if not self._refute(lemma, *failure):
                    self.imprecise.add(number)
                    return True
            else:
                waiting += claim.list_used()
        return before == self.refuted

    def _is_decided(self, number: int, column: int, action: int | None) -> bool:
        """Return whether the reference engine agrees that the samples of a column decide a property."""
        for sample in islice(self._samples.list_samples(column), _TRIES):
            if action is not None and action >= 0:
                self.sampler.list_successors(sample, action)  # they may only exceed a bound
            if self.sampler.decides(sample, number):
                return True
        return False

    def _get_claim(self, lemma: int) -> _Claim:
        if lemma not in self._claims:
            self._claims[lemma] = _Claim(list(self._list_obligations(lemma)))
        return self._claims[lemma]

    def _list_obligations(self, lemma: int) -> Iterator[Obligation]:
        """Yield one for each move that may lead into the cube of a lemma."""
        cube, false = self.lemmas.cubes[lemma], -self.circuit.true
        for move in self._moves:
            if move.chosen is not False:
                after = tuple(self.blaster.translate_after(one, move) for one in cube)
                if after != cube and false not in after:
                    yield Obligation((self.blaster.translate(move.chosen), *after), move.action)

    def _list_unshown(self, claim: _Claim) -> Iterator[int]:
        for number in range(len(claim.obligations)):
            if number not in claim.uses or not all(n in self.lemmas for n in claim.uses[number]):
                yield number

    def _translate(self, one: Obligation | Violation) -> Obligation:
        """The violations of a property get their gates only if Z3 has not excluded them."""
        if isinstance(one, Violation):
            return Obligation((self.blaster.translate(one.condition),), one.action)
        return one

    def _test(self, claim: _Claim) -> bool:
        """Return whether the present lemmas show the obligations of a claim."""
        for number in self._list_unshown(claim):
            literals, _ = self._translate(claim.obligations[number])
            if self.lemmas.solve(literals):
                return False
            claim.uses[number] = self.lemmas.find_support(literals)
        return True

    def _show(self, claim: _Claim) -> tuple[int, int | None] | None:
        """Add lemmas until a claim's obligations hold. If some samples fail one, return their column
        and the action.
        """
        lemmas = self.lemmas
        for number in self._list_unshown(claim):
            literals, action = self._translate(claim.obligations[number])
            claim.uses.pop(number, None)
            while lemmas.solve(literals):
                cube = self.circuit.explain(literals)
                is_property = isinstance(claim.obligations[number], Violation)
                excluded = lemmas.find_routine_gap(cube) if is_property else cube
                if (column := lemmas.exclude(excluded)) and excluded is cube:
                    return column, action
            claim.uses[number] = lemmas.find_support(literals)
        return None

    def _refute(self, lemma: int, column: int, action: int | None) -> bool:
        """Sample the state that refutes a lemma, which an action reaches from one of a column's samples.

        Return whether there is one.
        """
        assert action is not None
        samples, sampler = self._samples, self.sampler
        cube = samples.pack(self.lemmas.cubes[lemma])
        for copies in (0, 2, 3):  # the atoms do not tell two copies of a message from three
            for source in islice(samples.list_samples(column), _TRIES):
                for target in sampler.list_successors(source, action, copies):
                    if samples.pack_row(target.row) & cube == cube:
                        self._is_exact &= not copies
                        samples.add(target)
                        sampler.explore_from(target, NEARBY_STEPS)
                        samples.index()
                        self._remove(lemma)
                        return True
        return False

    def _remove(self, lemma: int) -> None:
        self.lemmas.remove(lemma)
        del self._claims[lemma]
        self.refuted += 1
