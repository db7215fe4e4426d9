"""The lemmas that the learner currently believes, and how it guesses a new one.

Each lemma says that no state lies in a cube, or in any renaming of it. A cube is *empty* if no sample lies
in it. `Lemmas.exclude` makes an empty cube as general as it can while all its renamings stay empty:

1. it drops literals, leaving for example "Vote(true, 2) is in flight, and its sender has not agreed";
2. it weakens literals: "Vote(true, 2) was sent, and ...";
3. it replaces messages by patterns: "Vote(true, _) was sent, and ...".

These are heuristics, on which no proof relies.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.base.work import add_work
from dsmc.search.invariants.atoms import Cube, Vocabulary, build_row, list_bits
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.samples import Sample, Samples
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import Image, Renaming, list_images
from dsmc.search.invariants.walks import Sampler

#: An empty cube is suspect if chance alone would have put fewer samples than this into it.
_SUSPECT = 3
#: The steps that are taken near a suspect cube before it becomes a lemma.
_PROBING_STEPS = 100
#: A cube gets at most this many samples from its renamings.
_RENAMED_SAMPLES = 4
#: It gets one fewer for each this many renamings that are tried, so that a large orbit is cut short.
_IMAGES_PER_SAMPLE = 40
#: A lemma of up to this many literals is not worth replacing by shorter ones.
SHORT = 3
#: An orbit with more cubes than this is too large to be listed again for each literal that is weakened.
_MANY_IMAGES = 1_000
#: The work of renaming one atom.
_ATOM_WORK = 5e-8


class _Guess(NamedTuple):
    """A cube and all its renamings, which are all empty."""

    cube: Cube
    orbit: list[Cube]


class Lemmas:
    """The guessed lemmas and stated invariants in the solver.

    Each is identified by its *activation variable*: its clauses apply only in queries that assume it.
    """

    def __init__(
        self,
        vocabulary: Vocabulary,
        circuit: Circuit,
        sampler: Sampler,
        renamings: Sequence[Renaming],
    ) -> None:
        self._vocabulary = vocabulary
        self._circuit = circuit
        self._renamings = renamings
        self._sampler = sampler
        self._samples = sampler.samples
        #: The row of the atoms which say that one particular message was sent.
        self._sent_messages = vocabulary.sent & ~build_row(vocabulary.patterns)

        #: One cube of each guess that is believed.
        self.cubes: dict[int, Cube] = {}
        #: The same for the guesses that were neither refuted nor found inductive.
        self.suspended: dict[int, Cube] = {}
        #: The property number of each stated invariant that is believed, and its literal in the circuit.
        self.stated: dict[int, int] = {}
        self._stated_literals: dict[int, int] = {}
        #: The lemma that excludes each cube of two literals.
        self._pairs: dict[Cube, int] = {}

    def __contains__(self, lemma: int) -> bool:
        return lemma in self.cubes or lemma in self.stated

    def add_stated(self, number: int, literal: int) -> int:
        """Believe an invariant of the spec, which a literal stands for. Return its variable."""
        lemma = self._circuit.add_input()
        self._circuit.add_clauses([(literal, -lemma)])
        self.stated[lemma] = number
        self._stated_literals[lemma] = literal
        return lemma

    def solve(self, goals: Sequence[int]) -> bool:
        """Return whether a state that satisfies all lemmas can make some literals true."""
        return self._circuit.solve([*self.stated, *self.cubes, *goals])

    def find_support(self, goals: Sequence[int]) -> frozenset[int]:
        """Return lemmas that exclude the goals of the last query, which was unsatisfiable.

        Each must be proved in turn, and long ones are often false. So the query is repeated without the
        longest ones, for as long as it stays unsatisfiable.
        """
        while True:
            core = frozenset(assumed for assumed in self._circuit.get_core() if assumed in self)
            lengths = [len(self.cubes[lemma]) for lemma in core if lemma in self.cubes]
            longest = max(lengths, default=0)
            if longest <= SHORT:
                return core

            shorter = [lemma for lemma, cube in self.cubes.items() if len(cube) < longest]
            needs_longest = self._circuit.solve([*self.stated, *shorter, *goals])
            if needs_longest:
                return core

    def suspend(self, lemma: int) -> None:
        """Stop believing a lemma, but leave it in the solver."""
        self.suspended[lemma] = self.cubes.pop(lemma)

    def resume(self) -> None:
        """Believe the suspended lemmas again."""
        self.cubes |= self.suspended
        self.suspended.clear()

    def remove(self, lemma: int) -> None:
        """Stop believing a lemma for good."""
        if lemma in self.cubes:
            del self.cubes[lemma]
        else:
            del self.stated[lemma]
        self._circuit.add_clauses([(-lemma,)])  # the solver may now discard its clauses

    # ------------------------------------------------------------ guessing

    def find_routine_gap(self, cube: Sequence[int]) -> Sequence[int]:
        """Return a simpler cube by which to exclude the solver's last model, or else the given `cube`.

        The model may satisfy a stated invariant only by an oddity outside the cube, such as a stray
        message in a sum. A lemma of one or two literals against that is better than a long one.
        """
        if not self.stated:
            return cube
        if self._samples.select(cube):
            return cube  # the counterexample seems to be real
        if find_pair(self._samples, cube):
            return cube  # it gives a short lemma itself

        invariants = [self._stated_literals[lemma] for lemma in self.stated]
        extended_cube = self._circuit.explain([*cube, *invariants])
        return find_pair(self._samples, extended_cube) or cube

    def exclude(self, cube: Sequence[int]) -> int:
        """Add a lemma that excludes a cube, and return 0. If the cube has samples, return their column."""
        samples = self._samples
        has_probed = False
        # Each failed pass has added samples to its short cube, so the next pass chooses another.
        while True:
            samples_inside = samples.select(cube)
            if samples_inside:
                return samples_inside

            short_cube = shorten(samples, cube)
            if not has_probed and count_expected(samples, short_cube) < _SUSPECT:
                # The cube may be empty only by chance, so try once to reach it before believing that.
                has_probed = True
                self._probe(short_cube)
                if samples.select(short_cube):
                    continue

            guess = self._try_cube(short_cube)
            if guess is not None:
                guess = self._weaken_literals(guess)
                guess = self._introduce_patterns(guess)
                self._add(guess)
                return 0

    def _probe(self, cube: Cube) -> None:
        """Try to reach a cube by short runs from the samples that miss it by one literal."""
        near_misses = list(leave_each_out(self._samples, cube))
        self._sampler.explore_near(near_misses, _PROBING_STEPS)
        self._samples.index()

    def _add(self, guess: _Guess) -> None:
        """Believe that no state lies in any renaming of a cube."""
        lemma = self._circuit.add_input()
        self.cubes[lemma] = guess.orbit[0]

        # Each clause says: if the lemma is switched on, some literal of this cube is false.
        clauses = []
        for cube in guess.orbit:
            negated_cube = [-literal for literal in cube]
            clauses.append((*negated_cube, -lemma))
        self._circuit.add_clauses(clauses)

        if len(guess.cube) == 2:
            self._pairs |= dict.fromkeys(guess.orbit, lemma)

    def _try_cube(self, cube: Cube) -> _Guess | None:
        """Return a cube with its orbit if all its renamings are empty, and otherwise None.

        In that case, a few of their samples are renamed into the cube, so that it is not tried again.
        """
        samples = self._samples
        orbit = []
        added = 0
        for image in list_images(cube, self._renamings):
            orbit.append(image.cube)
            if column := samples.select(image.cube):
                samples.add(_rename_back(samples.get_newest(column), image))
                added += 1
            # One sample refutes the cube. A few more are useful, but not worth listing a large orbit.
            enough = _RENAMED_SAMPLES - len(orbit) // _IMAGES_PER_SAMPLE
            if added and added >= enough:
                break

        if added:
            samples.index()
            return None
        return _Guess(cube, orbit)

    def _weaken_literals(self, guess: _Guess) -> _Guess:
        """Replace each literal by the weakest one that it implies, and that keeps the orbit empty.

        "This was sent" is the most useful: it stays true, so few steps can enter the cube.
        """
        if len(guess.cube) <= 1:
            return guess

        if len(guess.orbit) > _MANY_IMAGES:
            # Listing the orbit is slow, so first try all replacements at once.
            wider_cube = self._weaken_ignoring_orbit(guess.cube)
            if wider_cube == guess.cube:
                return guess
            if wider := self._try_cube(wider_cube):
                return wider

        for position in range(len(guess.cube)):
            literal = guess.cube[position]
            for weaker in self._list_weaker(literal, _drop_literal(guess.cube, position)):
                wider = self._try_cube(_replace_literal(guess.cube, position, weaker))
                if wider and self._ensure_implication(literal, weaker):
                    guess = wider
                    break
        return guess

    def _weaken_ignoring_orbit(self, cube: Cube) -> Cube:
        """Weaken each literal while the cube itself stays empty. Its renamings are not tested."""
        for position in range(len(cube)):
            literal = cube[position]
            for weaker in self._list_weaker(literal, _drop_literal(cube, position)):
                if self._ensure_implication(literal, weaker):
                    cube = _replace_literal(cube, position, weaker)
                    break
        return cube

    def _introduce_patterns(self, guess: _Guess) -> _Guess:
        """Replace each message by the widest pattern that keeps the orbit empty."""
        for position in range(len(guess.cube)):
            literal = guess.cube[position]
            for pattern in self._list_patterns(literal, _drop_literal(guess.cube, position)):
                if wider := self._try_cube(_replace_literal(guess.cube, position, pattern)):
                    guess = wider
                    break
        return guess

    def _list_patterns(self, literal: int, rest: Cube) -> list[int]:
        """Return the patterns that a literal implies and no sample of the cube `rest` has, widest first.

        `rest` has the other literals of an empty cube. With such a pattern in place of `literal`, the cube
        is still empty, and its lemma covers more messages.
        """
        samples = self._samples
        implied = self._vocabulary.covering.get(literal, 0)
        candidates = implied & ~samples.pack(set(rest))
        if not candidates:
            return []

        def measure_width(pattern: int) -> tuple[int, int]:
            return samples.count(pattern), len(self._vocabulary.patterns[pattern].members)

        absent = samples.find_absent(samples.select(rest), candidates)
        return sorted(list_bits(absent), key=measure_width, reverse=True)

    def _list_weaker(self, literal: int, rest: Cube) -> list[int]:
        """Return the literals that could replace one in the empty cube `literal and rest`, weakest first.

        The candidates are the other tests of the same scalar, and "was sent" for any message.
        """
        samples = self._samples
        candidates = self._sent_messages
        for sibling in self._vocabulary.atoms[abs(literal)].siblings:
            if not self._vocabulary.is_about_past(sibling):
                candidates |= samples.pack((sibling, -sibling))
        # A literal of `rest` would add nothing to the cube, and its negation would make it contradictory.
        negated_rest = [-other for other in rest]
        candidates &= ~samples.pack({literal, *rest, *negated_rest})

        # A quick filter: a consequence of the literal is true in any one of its samples.
        example = samples.get_newest(samples.get_column(literal))
        candidates &= samples.pack_row(example.row)

        keeping_empty = samples.unpack(samples.find_absent(samples.select(rest), candidates))
        weaker = [other for other in keeping_empty if self._seems_weaker(other, than=literal)]
        return sorted(weaker, key=samples.count, reverse=True)

    def _seems_weaker(self, candidate: int, than: int) -> bool:
        """Return whether the samples suggest that a literal is a useful consequence of another."""
        samples = self._samples
        if samples.select((-candidate,), samples.get_column(than)):
            return False  # a sample refutes the implication

        # An equivalent literal gains nothing, unless it is one that stays true.
        is_equivalent = samples.count(candidate) <= samples.count(than)
        if is_equivalent and not self._vocabulary.is_about_past(abs(candidate)):
            return False

        # Tests of one scalar are related by their meaning, as `x == 2` and `x >= 1` are. Any other
        # implication could be a coincidence of the samples, so it needs evidence.
        is_same_scalar = abs(candidate) in self._vocabulary.atoms[abs(than)].siblings
        return is_same_scalar or count_expected(samples, (than, -candidate)) >= CONVINCING

    def _ensure_implication(self, literal: int, weaker: int) -> bool:
        """Add a lemma that one literal implies another, unless that follows. Return whether it now does.

        Without it, a weakened cube might no longer exclude the counterexample that it was made for.
        """
        # The cube of the states in which the implication fails.
        exception = tuple(sorted((literal, -weaker)))
        has_own_lemma = self._pairs.get(exception) in self.cubes
        if has_own_lemma or not self.solve(exception):
            return True

        guess = self._try_cube(exception)
        if guess is None:
            return False
        self._add(guess)
        return True


def _drop_literal(cube: Cube, position: int) -> Cube:
    return cube[:position] + cube[position + 1 :]


def _replace_literal(cube: Cube, position: int, literal: int) -> Cube:
    return (*cube[:position], literal, *cube[position + 1 :])


def _rename_back(sample: Sample, image: Image) -> Sample:
    """Turn a sample of a renamed cube into one of the original cube. By symmetry, it is reachable too.

    Only the row is renamed now. The state is seldom needed, so the sample just records the renamings.
    """
    atoms = list(list_bits(sample.row))
    undone = list(sample.undone)
    # The image was reached from the original cube by a chain of renamings. Undo them, the last first.
    while image.source and image.renaming:
        preimages = image.renaming.sources
        atoms = [preimages[atom] for atom in atoms]
        undone.append(image.renaming)
        image = image.source

    # Unpacking and packing the row is charged like four more renamings.
    spend(_ATOM_WORK * len(atoms) * (len(undone) + 4))
    return Sample(sample.state, build_row(atoms), tuple(undone), sample.source)


# ---------------------------------------------------------------- generalising
# Cuts a cube without samples down to a few literals that still have none, and not by coincidence.
#
# A cube is *empty* if no sample satisfies it. Example: of 1,000 samples, 400 satisfy `a` and 500 satisfy `b`.
# If the two were independent, 200 would satisfy both. So if `a and b` is empty, that is convincing evidence
# for a lemma. If only 2 satisfied `a`, it could be chance.
#
# All of this is a heuristic. A poor choice costs time, but Z3 confirms no false lemma.

#: An empty cube is convincing if chance alone would have put this many samples into it.
CONVINCING = 30
#: All triples are tried only in a cube of at most this many literals.
_FEW_LITERALS = 24
#: The work for each literal of a cube, besides that of the queries about samples.
_LITERAL_WORK = 3e-6


def shorten(samples: Samples, cube: Sequence[int]) -> Cube:
    """Return a short subset of an empty cube that is empty too, and convincing if possible."""
    add_work(_LITERAL_WORK * len(cube))
    rarest_first = sorted(cube, key=samples.count)

    best = tuple(cube)
    best_evidence = -1.0
    for candidates in _list_candidates(samples, rarest_first):
        for candidate in candidates:
            evidence = count_expected(samples, candidate)
            if evidence > best_evidence:
                best = candidate
                best_evidence = evidence
        if best_evidence >= CONVINCING:
            break  # later groups cost more to find, and tend to be longer
    return best


def find_pair(samples: Samples, cube: Sequence[int]) -> Cube | None:
    """Return a convincing empty subset of a cube with at most two literals, if there is one."""
    add_work(_LITERAL_WORK * len(cube))
    rarest_first = sorted(cube, key=samples.count)

    shortest = next(_list_candidates(samples, rarest_first))
    if not shortest:
        return None
    best = max(shortest, key=lambda candidate: count_expected(samples, candidate))
    return best if count_expected(samples, best) >= CONVINCING else None


def count_expected(samples: Samples, cube: Cube) -> float:
    """Return how many samples a cube would have if one literal were independent of the others.

    It is the least such number over all literals.
    For a pair whose literals hold in 400 and 500 of 1,000 samples, it is 400 * 500 / 1,000 = 200.
    """
    if len(cube) == 1:
        return math.inf  # a literal that was never true is always worth trying as a lemma
    if len(cube) == 2:
        first, second = cube
        return samples.count(first) * samples.count(second) / samples.size

    estimates = []
    for literal, satisfying_others in zip(cube, leave_each_out(samples, cube), strict=True):
        estimates.append(samples.measure(satisfying_others) * samples.count(literal) / samples.size)
    return min(estimates)


def leave_each_out(samples: Samples, cube: Cube) -> Iterator[int]:
    """Yield for each literal of a cube the column of the samples that satisfy all the others."""
    # Combining the literals before it with those after it takes linear time in all.
    suffixes = [samples.all]
    for literal in reversed(cube[1:]):
        suffixes.append(samples.select((literal,), suffixes[-1]))

    prefix = samples.all
    for literal, suffix in zip(cube, reversed(suffixes), strict=True):
        yield prefix & suffix
        prefix = samples.select((literal,), prefix)


def _list_candidates(samples: Samples, literals: list[int]) -> Iterator[list[Cube]]:
    """Yield groups of empty subsets of some literals, the short ones first. Rare literals must come first."""
    rarest = literals[0]
    if samples.count(rarest) == 0:
        yield [(rarest,)]

    pairings = _pair_with_earlier(samples, literals)
    pairs: list[Cube] = []
    for pairing in pairings:
        pairs += [(other, pairing.literal) for other in samples.unpack(pairing.disjoint)]
    yield pairs

    # Minimal subsets of any length come last. Which one is found depends on the order of the literals.
    if len(literals) <= _FEW_LITERALS:
        yield from _list_empty_triples(samples, pairings)
        yield [_drop_needless(samples, literals)]
        yield [_drop_needless(samples, literals[::-1])]
    else:
        yield [_drop_needless(samples, _cover_greedily(samples, literals))]


class _Pairing(NamedTuple):
    """How a literal relates to those before it in a list. The sets are packed (see `Samples.pack`)."""

    literal: int
    #: The earlier literals that share no sample with it, and those that share one.
    disjoint: int
    overlapping: int


def _pair_with_earlier(samples: Samples, literals: list[int]) -> list[_Pairing]:
    """Find out for each literal which of the earlier ones share a sample with it."""
    pairings = []
    earlier = 0
    for literal in literals:
        disjoint = samples.find_disjoint(literal, earlier)
        pairings.append(_Pairing(literal, disjoint, overlapping=earlier & ~disjoint))
        earlier |= samples.pack((literal,))
    return pairings


def _list_empty_triples(samples: Samples, pairings: list[_Pairing]) -> Iterator[list[Cube]]:
    """Yield the empty triples that contain no empty pair, grouped by their last two literals.

    It starts from the end of the list, since frequent literals give the most convincing cubes.
    """
    for position in reversed(range(len(pairings))):
        last = pairings[position]
        for middle in reversed(pairings[1:position]):
            pair = (middle.literal, last.literal)
            satisfying_pair = samples.select(pair)
            if satisfying_pair:
                # The third literal must share samples with each of the two, but none with both at once.
                candidates = middle.overlapping & last.overlapping
                absent = samples.find_absent(satisfying_pair, candidates)
                yield [(first, *pair) for first in samples.unpack(absent)]


def _cover_greedily(samples: Samples, literals: list[int]) -> list[int]:
    """Build an empty subset of an empty cube, by always adding the literal that leaves the fewest samples.

    This is the lazy greedy algorithm for set cover: a literal never removes more samples than it would
    have earlier, so only the one that looks best has to be counted again.
    """
    # Each entry has the change in the number of samples when it was last counted, and the literal.
    heap = sorted((samples.count(literal) - samples.size, literal) for literal in literals)
    chosen = []
    remaining = samples.all
    while remaining:
        size = samples.measure(remaining)
        _, literal = heapq.heappop(heap)
        while True:
            survivors = samples.select((literal,), remaining)
            change = samples.measure(survivors) - size
            is_still_best = not heap or change <= heap[0][0]
            if is_still_best:
                break
            _, literal = heapq.heapreplace(heap, (change, literal))
        chosen.append(literal)
        remaining = survivors
    return chosen


def _drop_needless(samples: Samples, literals: list[int]) -> Cube:
    """Return a minimal empty subset of an empty cube. It prefers the first literals."""
    needed: list[int] = []
    while remaining := samples.select(needed):
        # Apply the literals in order. The one that removes the last sample is needed.
        for literal in literals:
            remaining = samples.select((literal,), remaining)
            if not remaining:
                needed.append(literal)
                break
    return tuple(needed)
