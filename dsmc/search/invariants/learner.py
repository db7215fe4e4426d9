"""Learns lemmas backwards from the properties, until together they are inductive.

A property or lemma has *obligations*: conditions that no state may satisfy if it satisfies all lemmas.
A state that does is a counterexample to induction. If no sample resembles it, a new lemma excludes it.
Otherwise that sample decides the property, or its successor refutes the lemma.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from itertools import islice
from typing import NamedTuple

from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.blasting import Blaster
from dsmc.search.invariants.budget import DeclinedError
from dsmc.search.invariants.encoding import Encoding, Violation
from dsmc.search.invariants.lemmas import Lemmas
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import Renaming
from dsmc.search.invariants.walks import Sampler

#: The steps that are sampled near a state that refutes a lemma.
NEARBY_STEPS = 100
#: So many samples are expanded to find a state that refutes a lemma.
_TRIES = 4
IMPRECISE = "the lemmas cannot tell apart the states that the proof depends on"


class _Obligation(NamedTuple):
    """Literals that must not be true together, and the action of the step that they describe."""

    literals: tuple[int, ...]
    action: int | None


class _Claim:
    """A property or lemma: its obligations, and for those that were shown, the lemmas that it took."""

    def __init__(self, obligations: list[_Obligation]) -> None:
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
        self._circuit, self._sampler, self._samples = circuit, sampler, sampler.samples
        self._moves = [move for move in encoding.moves if move.action >= 0]
        self._blaster = Blaster(encoding, vocabulary, circuit)
        self._lemmas = Lemmas(vocabulary, circuit, sampler, renamings)
        self._properties: dict[int, _Claim] = {}
        self._claims: dict[int, _Claim] = {}
        #: The properties that a sample decides, and those for which that sample is surely reachable.
        self.decided: set[int] = set()
        self.reached: set[int] = set()
        #: The number of lemmas that were tried and refuted.
        self.refuted = 0
        #: Whether all samples are known to be reachable.
        self._is_exact = True

    @property
    def tried(self) -> int:
        """The number of lemmas that were guessed."""
        return self.refuted + len(self._lemmas.cubes)

    def add_property(self, number: int, violations: Sequence[Violation]) -> None:
        """Try to prove a property too. Raises `Unsupported`."""
        translate = self._blaster.translate
        obligations = [_Obligation((translate(one.condition),), one.action) for one in violations]
        self._properties[number] = _Claim(obligations)

    def give_up(self, numbers: Collection[int]) -> None:
        """Record that samples decide some properties."""
        self.decided.update(numbers)
        self.reached.update(numbers if self._is_exact else ())

    def learn(self, required: int) -> None:
        """Go on until every property is proved or decided, or the `required` one is decided."""
        while required not in self.decided and not self._sweep(required):
            pass

    def find_invariant(self) -> tuple[frozenset[int], list[Cube]]:
        """Return the properties whose lemmas are inductive by now, and those lemmas."""
        proved, needed = set(), dict[int, None]()
        for number, claim in self._properties.items():
            if number not in self.decided and (lemmas := self._list_needed(claim)) is not None:
                proved.add(number)
                needed |= lemmas
        return frozenset(proved), [self._lemmas.cubes[lemma] for lemma in needed]

    def _list_needed(self, root: _Claim) -> dict[int, None] | None:
        """Return the lemmas on which a claim rests, or None if one of their obligations is open."""
        needed, claims = dict[int, None](), [root]
        for claim in claims:
            if len(claim.uses) < len(claim.obligations):
                return None
            for lemma in claim.list_used():
                if lemma not in self._claims:
                    return None
                if lemma not in needed:
                    needed[lemma] = None
                    claims.append(self._claims[lemma])
        return needed

    def _sweep(self, required: int) -> bool:
        """Show the open obligations of all that the properties need. Return whether nothing failed."""
        before, waiting = (self.refuted, len(self.decided)), list[int]()
        for number, claim in self._properties.items():
            if number not in self.decided:
                if self._show(claim) is None:
                    waiting += claim.list_used()
                else:
                    self.give_up([number])
            if required in self.decided:
                return False
        seen = set[int]()
        for lemma in waiting:
            if lemma in seen or lemma not in self._lemmas.cubes:
                continue
            seen.add(lemma)
            if lemma not in self._claims:
                self._claims[lemma] = _Claim(list(self._list_obligations(lemma)))
            if self._samples.select(self._lemmas.cubes[lemma]):
                self._remove(lemma)
            elif failure := self._show(self._claims[lemma]):
                self._refute(lemma, *failure)
            else:
                waiting += self._claims[lemma].list_used()
        return before == (self.refuted, len(self.decided))

    def _list_obligations(self, lemma: int) -> Iterator[_Obligation]:
        """Yield one for each move that may lead into the cube of a lemma."""
        cube, false = self._lemmas.cubes[lemma], -self._circuit.true
        for move in self._moves:
            if move.chosen is not False:
                after = tuple(self._blaster.translate_after(one, move) for one in cube)
                if after != cube and false not in after:
                    yield _Obligation((self._blaster.translate(move.chosen), *after), move.action)

    def _show(self, claim: _Claim) -> tuple[int, int | None] | None:
        """Add lemmas until a claim's obligations hold. If some samples fail one, return their column
        and the action.
        """
        lemmas = self._lemmas
        for number, (literals, action) in enumerate(claim.obligations):
            if number in claim.uses and lemmas.cubes.keys() >= claim.uses[number]:
                continue
            claim.uses.pop(number, None)
            while lemmas.solve(literals):
                if column := lemmas.exclude(self._circuit.explain(literals)):
                    return column, action
            claim.uses[number] = lemmas.find_support(literals)
        return None

    def _refute(self, lemma: int, column: int, action: int | None) -> None:
        """Sample the state that refutes a lemma, which an action reaches from one of a column's samples."""
        assert action is not None
        samples, sampler = self._samples, self._sampler
        cube = samples.pack(self._lemmas.cubes[lemma])
        for copies in (0, 2, 3):  # the atoms do not tell two copies of a message from three
            for source in islice(samples.list_samples(column), _TRIES):
                for target in sampler.list_successors(source, action, copies):
                    if samples.pack_row(target.row) & cube == cube:
                        self._is_exact &= not copies
                        samples.add(target)
                        sampler.explore_from(target, NEARBY_STEPS)
                        samples.index()
                        self._remove(lemma)
                        return
        raise DeclinedError(IMPRECISE)

    def _remove(self, lemma: int) -> None:
        self._lemmas.remove(lemma)
        del self._claims[lemma]
        self.refuted += 1
