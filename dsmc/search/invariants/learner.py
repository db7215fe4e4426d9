"""Learns lemmas backwards from the properties, until together they are inductive.

A *claim* is a property or a lemma. It has proof *obligations*: conditions that no state may satisfy if it
satisfies all lemmas. An obligation is *discharged* once a solver has shown this, and the lemmas that the
solver needed are its *support*. It is *open* until then, and again when one of those is withdrawn.

A state that satisfies all lemmas and an obligation's condition is a counterexample to induction. If no
sample resembles it, a new lemma excludes it. Otherwise that sample decides the property, or its successor
refutes the lemma.

An invariant of the spec can be a lemma too. Its obligations are then that no step violates it.

Properties are identified by their numbers, and lemmas by their activation variables (see `Lemmas`).
No proof relies on this module, since `rounds.py` checks its result.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable, Collection, Iterator, Sequence
from itertools import chain, islice
from typing import NamedTuple

from dsmc.base.work import measure_work
from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.blasting import Blaster
from dsmc.search.invariants.budget import stop_after
from dsmc.search.invariants.encoding import INITIALISATION, Encoding, Violation
from dsmc.search.invariants.lemmas import SHORT, Lemmas
from dsmc.search.invariants.samples import Sample
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import Renaming
from dsmc.search.invariants.walks import Sampler
from dsmc.smt.scalar import Truth

#: The steps that are sampled near a state that refutes a lemma.
NEARBY_STEPS = 100
#: The number of samples that are tried to confirm a counterexample in the reference engine.
_TRIES = 4
#: The work that each property gets in its first turn. It doubles in each further one.
_FIRST_TURN = 0.25
IMPRECISE = "the lemmas cannot tell apart the states that the proof depends on"


class Obligation(NamedTuple):
    """Literals that must not be true together, and the action of the step that they describe."""

    literals: tuple[int, ...]
    action: int | None


class _Counterexample(NamedTuple):
    """Samples that seem to fail an obligation, so that no lemma can discharge it."""

    column: int
    #: The action of the obligation.
    action: int | None


class _Claim:
    """The obligations of a property or lemma, and how far they are discharged."""

    def __init__(self, obligations: Sequence[Obligation | Violation]) -> None:
        #: A lemma has literals of the circuit, and a property has SMT formulas.
        self.obligations = obligations
        #: The lemmas with which each obligation was discharged, by its position.
        self.support: dict[int, frozenset[int]] = {}

    def list_support(self) -> list[int]:
        """Return the lemmas that support any of the obligations, the oldest first."""
        return sorted(set(chain.from_iterable(self.support.values())))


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
        self.circuit = circuit
        self.sampler = sampler
        self._samples = sampler.samples
        # All initial states are samples, so the initialisation violates no lemma.
        self._moves = [move for move in encoding.moves if move.action != INITIALISATION]
        self.blaster = Blaster(encoding, vocabulary, circuit)
        self.lemmas = Lemmas(vocabulary, circuit, sampler, renamings)

        self._properties: dict[int, _Claim] = {}
        #: The claims of the stated invariants, and of the guessed lemmas that have been examined.
        self._lemma_claims: dict[int, _Claim] = {}
        #: The properties that a sample decides.
        self.decided: set[int] = set()
        #: The properties for which the atoms are too coarse.
        self.imprecise: set[int] = set()
        #: The number of lemmas that were tried and refuted.
        self.refuted = 0
        #: It becomes false when `_sample_refutation` has to change the number of copies of a message.
        self._are_samples_reachable = True

    @property
    def tried(self) -> int:
        """The number of lemmas that were guessed."""
        return self.refuted + len(self.lemmas.cubes) + len(self.lemmas.suspended)

    # ------------------------------------------------------------ what to prove

    def add_property(self, number: int, violations: Sequence[Violation]) -> None:
        """Add a property to prove, given all the ways to decide it."""
        self._properties[number] = _Claim(violations)

    def add_invariant(
        self, number: int, condition: Truth, breaches: Sequence[Violation], work: float
    ) -> None:
        """Add a stated invariant, both to prove and to use as a lemma, unless a sample violates it.

        If building its gates takes more than `work`, as for a long sum, only `consult` can use it.
        """
        samples = self._samples
        # These defaults stay if the work runs out. A lemma that is just `true` tells the circuit nothing.
        literal = self.circuit.true
        violating = 0
        with stop_after(work):
            literal = self.blaster.translate(condition)
            # Evaluate the negated invariant on all samples at once, with one bit for each.
            violating = samples.all & self.circuit.simulate(-literal, samples.get_column)

        # The circuit is not exact, so the reference engine has the last word.
        if violating and self.sampler.decides(samples.get_oldest(violating), number):
            self.give_up([number])
            return

        # The sampler has already tested every initial state.
        in_steps = [breach for breach in breaches if breach.action != INITIALISATION]
        self.add_property(number, in_steps)
        lemma = self.lemmas.add_stated(number, literal)
        # The property and the lemma share one claim, so proving either proves both.
        self._lemma_claims[lemma] = self._properties[number]

    def give_up(self, numbers: Collection[int]) -> None:
        """Record that samples decide some properties. That counts only if they are surely reachable."""
        if self._are_samples_reachable:
            self.decided.update(numbers)
            self.drop(numbers)
        else:
            self.imprecise.update(numbers)

    def drop(self, numbers: Collection[int]) -> None:
        """Stop trying to prove some properties, and to use them as lemmas."""
        for number in numbers:
            self._properties.pop(number, None)
        for lemma, number in list(self.lemmas.stated.items()):
            if number in numbers:
                del self._lemma_claims[lemma]
                self.lemmas.remove(lemma)

    # ------------------------------------------------------------ learning

    def consult(
        self,
        refute: Callable[[Truth, Collection[int]], Collection[int] | None],
        learnt: Collection[int] = (),
    ) -> None:
        """Let another solver discharge open obligations of the properties with the stated invariants.

        `refute(condition, invariants)` returns those of the invariants that exclude the condition, or
        None if they allow it. It may also assume the `learnt` lemmas, so these all count as support.
        """
        lemma_of = {number: lemma for lemma, number in self.lemmas.stated.items()}
        if not lemma_of:
            return

        for claim in self._properties.values():
            for position in self._list_open_positions(claim):
                violation = claim.obligations[position]
                assert isinstance(violation, Violation)
                needed_invariants = refute(violation.condition, lemma_of.keys())
                if needed_invariants is not None:
                    stated_lemmas = [lemma_of[number] for number in needed_invariants]
                    claim.support[position] = frozenset((*learnt, *stated_lemmas))

    def learn(self, required: Collection[int], work: float) -> bool:
        """Guess lemmas until every property is proved or decided, or the work is spent.

        The properties take turns, so that a hard one does not starve the others. Learning also ends as
        soon as a `required` property cannot be proved. Return whether the outcome is conclusive: each
        property is proved or decided, or a required one is decided.
        """
        deadline = measure_work() + work
        turn_work = _FIRST_TURN
        while waiting := self._list_waiting():
            for number in waiting:
                with stop_after(min(turn_work, deadline - measure_work())):
                    is_finished = False
                    while not is_finished:
                        is_finished = self._sweep(number)

                if not self.decided.isdisjoint(required):
                    return True
                if measure_work() >= deadline or not self.imprecise.isdisjoint(required):
                    return False
            turn_work *= 2

        proved, _ = self.find_invariant()
        return proved == self._properties.keys()

    def _list_waiting(self) -> list[int]:
        """Return the properties that need more lemmas, and for which the atoms may be fine enough."""
        premises = self.find_premises()
        unfinished = {number for number, needed in premises.items() if needed is None}
        return sorted(unfinished - self.imprecise)

    def _sweep(self, number: int) -> bool:
        """Discharge the open obligations of a property, and of all guessed lemmas on which it rests.

        Return False if another sweep is needed, because a refuted lemma has reopened obligations.
        """
        claim = self._properties[number]
        counterexample = self._discharge(claim)
        if counterexample is None:
            return self._sweep_lemmas(number, claim.list_support())

        # No lemma may exclude a sample. Either it really decides the property, or the atoms cannot
        # distinguish it from a state that does.
        if self._is_decided(number, counterexample):
            self.give_up([number])
        else:
            self.imprecise.add(number)
        return True

    def _sweep_lemmas(self, number: int, support: list[int]) -> bool:
        """Discharge or refute the lemmas that support a property, then those that support them, and so on.

        Return whether the property needs no other sweep.
        """
        refuted_before = self.refuted
        waiting = deque(support)
        visited: set[int] = set()
        while waiting:
            lemma = waiting.popleft()
            # A lemma without a cube is withdrawn, or is a stated invariant, which has its own turn.
            if lemma in visited or lemma not in self.lemmas.cubes:
                continue
            visited.add(lemma)

            claim = self._get_claim(lemma)
            cube = self.lemmas.cubes[lemma]
            if self._samples.select(cube):  # a newer sample refutes it
                self._remove_refuted(lemma)
                continue

            counterexample = self._discharge(claim)
            if counterexample is None:
                waiting += claim.list_support()
            elif self._sample_refutation(cube, counterexample):
                self._remove_refuted(lemma)
            else:
                self.imprecise.add(number)
                return True
        return self.refuted == refuted_before

    def _discharge(self, claim: _Claim) -> _Counterexample | None:
        """Guess lemmas until all obligations of a claim are discharged, or until samples fail one."""
        lemmas = self.lemmas
        for position in self._list_open_positions(claim):
            is_property = isinstance(claim.obligations[position], Violation)
            obligation = self._translate(claim.obligations[position])
            claim.support.pop(position, None)

            # Each solution is a counterexample to induction, which a new lemma has to exclude.
            while lemmas.solve(obligation.literals):
                # Generalise the solver's state to a cube of states that fail in the same way.
                bad_cube = self.circuit.explain(obligation.literals)
                to_exclude = lemmas.find_routine_gap(bad_cube) if is_property else bad_cube
                samples_inside = lemmas.exclude(to_exclude)
                # Samples in a substitute for the bad cube say nothing about the obligation.
                if samples_inside and to_exclude is bad_cube:
                    return _Counterexample(samples_inside, obligation.action)

            claim.support[position] = lemmas.find_support(obligation.literals)
        return None

    def _is_decided(self, number: int, counterexample: _Counterexample) -> bool:
        """Return whether the reference engine agrees that a counterexample decides a property."""
        action = counterexample.action
        for sample in islice(self._samples.list_samples(counterexample.column), _TRIES):
            if action is not None and action != INITIALISATION:
                # This raises `OutgrownError` if the step merely exceeds a sampled bound.
                self.sampler.list_successors(sample, action)
            if self.sampler.decides(sample, number):
                return True
        return False

    def _sample_refutation(self, cube: Cube, counterexample: _Counterexample) -> bool:
        """Add a sample in a lemma's cube by taking a counterexample's step. Return whether that worked."""
        # Try the samples as they are (0) first. The atoms do not distinguish two copies of a message
        # from three, so the solver may have meant another number than the samples have.
        for copies in (0, 2, 3):
            target = self._find_successor_in(cube, counterexample, copies)
            if target is None:
                continue
            if copies:
                self._are_samples_reachable = False
            self._samples.add(target)
            # The random runs have missed this state, and probably its neighbours too.
            self.sampler.explore_from(target, NEARBY_STEPS)
            self._samples.index()
            return True
        return False

    def _find_successor_in(
        self, cube: Cube, counterexample: _Counterexample, copies: int
    ) -> Sample | None:
        """Return a state in a cube that a counterexample's action reaches from one of its newest samples.

        See `Sampler.list_successors` for `copies`.
        """
        assert counterexample.action is not None
        samples = self._samples
        wanted_literals = samples.pack(cube)
        for source in islice(samples.list_samples(counterexample.column), _TRIES):
            for target in self.sampler.list_successors(source, counterexample.action, copies):
                missing_literals = wanted_literals & ~samples.pack_row(target.row)
                if not missing_literals:
                    return target
        return None

    def _remove_refuted(self, lemma: int) -> None:
        self.lemmas.remove(lemma)
        del self._lemma_claims[lemma]
        self.refuted += 1

    # ------------------------------------------------------------ results

    def find_invariant(self) -> tuple[frozenset[int], list[Cube]]:
        """Return the properties whose proofs are complete, and the cubes of the lemmas that they need."""
        proved = set()
        needed = []
        for number, claim in self._properties.items():
            support = self._close_support(claim)
            if support is not None:
                proved.add(number)
                needed += support

        cubes = self.lemmas.cubes
        needed_cubes = [cubes[lemma] for lemma in dict.fromkeys(needed) if lemma in cubes]
        return frozenset(proved), needed_cubes

    def find_premises(self) -> dict[int, frozenset[int] | None]:
        """Return for each property the stated invariants that its proof assumes.

        A property gets None if its proof is incomplete even with all of them granted.
        """
        stated = self.lemmas.stated
        premises: dict[int, frozenset[int] | None] = {}
        for number, claim in self._properties.items():
            support = self._close_support(claim, granted=stated)
            if support is None:
                premises[number] = None
            else:
                premises[number] = frozenset(stated[lemma] for lemma in support if lemma in stated)
        return premises

    def _close_support(self, root: _Claim, granted: Collection[int] = ()) -> list[int] | None:
        """Return all lemmas on which a claim rests, directly or not, or None if an obligation is open.

        The obligations of the `granted` lemmas are ignored.
        Lemmas may support each other in a cycle: induction assumes them before a step, and shows them after
        it.
        """
        needed: dict[int, None] = {}  # an ordered set
        waiting = deque([root])
        while waiting:
            claim = waiting.popleft()
            if len(claim.support) < len(claim.obligations):
                return None
            for lemma in claim.list_support():
                if lemma not in self._lemma_claims or lemma not in self.lemmas:
                    return None  # it was never examined, or it is withdrawn
                if lemma not in needed:
                    needed[lemma] = None
                    if lemma not in granted:
                        waiting.append(self._lemma_claims[lemma])
        return list(needed)

    def list_open(self, number: int) -> Iterator[Obligation]:
        """Yield the open obligations of a property."""
        claim = self._properties[number]
        for position in self._list_open_positions(claim):
            yield self._translate(claim.obligations[position])

    def settle(self, work: float) -> None:
        """Reduce the guesses to a subset that is inductive, given the stated invariants.

        The others are suspended. The properties are then tested against what is left.
        """
        lemmas = self.lemmas
        # A long guess that was never examined is unlikely to be worth the work.
        for lemma, cube in list(lemmas.cubes.items()):
            if len(cube) > SHORT and lemma not in self._lemma_claims:
                lemmas.suspend(lemma)

        with stop_after(work):
            # Suspending a guess may take away the support of others, so repeat until none fails.
            while failing := self._list_non_inductive():
                for lemma in failing:
                    lemmas.suspend(lemma)

        # If the work ran out before the fixed point, some guesses still lack a complete proof.
        for lemma in list(lemmas.cubes):
            claim = self._lemma_claims.get(lemma)
            if claim is None or self._close_support(claim, granted=lemmas.stated) is None:
                lemmas.suspend(lemma)

        for claim in self._properties.values():
            with stop_after(work / len(self._properties)):
                self._discharge_without_guessing(claim)

    def _list_non_inductive(self) -> list[int]:
        """Return the guesses that a step can violate from a state that satisfies all present lemmas."""
        return [
            lemma
            for lemma in self.lemmas.cubes
            if not self._discharge_without_guessing(self._get_claim(lemma))
        ]

    def _discharge_without_guessing(self, claim: _Claim) -> bool:
        """Discharge the obligations of a claim with the present lemmas. Return whether they suffice."""
        for position in self._list_open_positions(claim):
            obligation = self._translate(claim.obligations[position])
            if self.lemmas.solve(obligation.literals):
                return False
            claim.support[position] = self.lemmas.find_support(obligation.literals)
        return True

    # ------------------------------------------------------------ obligations

    def _get_claim(self, lemma: int) -> _Claim:
        """Return the claim of a guessed lemma. Its obligations are built when it is first needed."""
        if lemma not in self._lemma_claims:
            self._lemma_claims[lemma] = _Claim(list(self._list_obligations(lemma)))
        return self._lemma_claims[lemma]

    def _list_obligations(self, lemma: int) -> Iterator[Obligation]:
        """Yield an obligation for each move that may lead into the cube of a lemma."""
        cube = self.lemmas.cubes[lemma]
        for move in self._moves:
            if move.chosen is False:
                continue
            cube_after = tuple(self.blaster.translate_after(literal, move) for literal in cube)
            if cube_after == cube or self.circuit.false in cube_after:
                continue  # the move does not affect the cube, or always ends outside it
            is_taken = self.blaster.translate(move.chosen)
            yield Obligation((is_taken, *cube_after), move.action)

    def _list_open_positions(self, claim: _Claim) -> Iterator[int]:
        """Yield the positions of the obligations that have no support, or have lost a part of it."""
        for position in range(len(claim.obligations)):
            support = claim.support.get(position)
            if support is None or any(lemma not in self.lemmas for lemma in support):
                yield position

    def _translate(self, obligation: Obligation | Violation) -> Obligation:
        """Return an obligation as literals of the circuit.

        A property's formulas are translated this late because those that `consult` discharges need no gates.
        """
        if isinstance(obligation, Violation):
            literal = self.blaster.translate(obligation.condition)
            return Obligation((literal,), obligation.action)
        return obligation
