"""The lemmas that the learner currently believes. Each says that no state lies in a cube."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.search.invariants.atoms import Cube, Test, Vocabulary, list_bits
from dsmc.search.invariants.budget import spend
from dsmc.search.invariants.generalising import (
    CONVINCING,
    count_expected,
    find_pair,
    leave_each_out,
    shorten,
)
from dsmc.search.invariants.samples import Sample
from dsmc.search.invariants.sat import Circuit
from dsmc.search.invariants.symmetry import Image, Renaming, list_images
from dsmc.search.invariants.walks import Sampler

#: A cube is suspect if chance alone would have put fewer samples into it. Before it becomes a lemma,
#: so many steps are taken from the samples that miss it by one literal.
_SUSPECT, _PROBING_STEPS = 3, 100
#: So many renamings of a refuted cube give it a sample, and one fewer for each so many that are tried.
_RENAMED_SAMPLES, _IMAGES_PER_SAMPLE = 4, 40
#: A lemma of so many literals is not worth replacing by shorter ones.
SHORT = 3
#: The renamings of a cube with more than so many are not listed again for each literal that is widened.
_MANY_IMAGES = 1_000
#: The work of renaming one atom.
_ATOM_WORK = 5e-8


class Lemmas:
    """Cubes that no sample satisfies, however it is renamed.

    `cubes` has each lemma under the variable that switches it on in the solver, with all its renamings.
    `stated` has the number of each invariant of the spec that is believed too, under such a variable.
    """

    def __init__(
        self,
        vocabulary: Vocabulary,
        circuit: Circuit,
        sampler: Sampler,
        renamings: Sequence[Renaming],
    ) -> None:
        self._atoms, self._circuit, self._renamings = vocabulary.atoms, circuit, renamings
        self._sampler, self._samples = sampler, sampler.samples
        self._covering, self._patterns = vocabulary.covering, vocabulary.patterns
        self._sent = vocabulary.sent & ~self._samples.pack(vocabulary.patterns)
        self.cubes: dict[int, Cube] = {}
        self.stated: dict[int, int] = {}
        self._conditions: dict[int, int] = {}
        #: The guesses that were neither refuted nor found inductive.
        self.suspended: dict[int, Cube] = {}
        #: The lemma that each renamed pair of literals belongs to.
        self._pairs: dict[Cube, int] = {}

    def __contains__(self, lemma: int) -> bool:
        return lemma in self.cubes or lemma in self.stated

    def add_stated(self, number: int, literal: int) -> int:
        """Believe an invariant of the spec, which a literal stands for. Return its variable."""
        lemma = self._circuit.add_input()
        self._circuit.add_clauses([(literal, -lemma)])
        self.stated[lemma], self._conditions[lemma] = number, literal
        return lemma

    def solve(self, goals: Sequence[int]) -> bool:
        """Return whether a state that satisfies all lemmas can make some literals true."""
        return self._circuit.solve([*self.stated, *self.cubes, *goals])

    def find_support(self, goals: Sequence[int]) -> frozenset[int]:
        """Return lemmas that exclude the goals of the last query, which was unsatisfiable.

        Each must be shown in turn, and long ones are often false, so it prefers short ones.
        """
        while True:
            core = frozenset(filter(self.__contains__, self._circuit.get_core()))
            longest = max((len(self.cubes.get(lemma, ())) for lemma in core), default=0)
            shorter = (lemma for lemma, cube in self.cubes.items() if len(cube) < longest)
            if longest <= SHORT or self._circuit.solve([*self.stated, *shorter, *goals]):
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
        del (self.cubes if lemma in self.cubes else self.stated)[lemma]
        self._circuit.add_clauses([(-lemma,)])

    def find_routine_gap(self, cube: Sequence[int]) -> Sequence[int]:
        """Return a very short cube to exclude in place of one from the last model, or else that one.

        The state may satisfy a stated invariant only by an oddity elsewhere, such as a stray message.
        """
        if not self.stated or self._samples.select(cube) or find_pair(self._samples, cube):
            return cube
        whole = self._circuit.explain([*cube, *(self._conditions[one] for one in self.stated)])
        return find_pair(self._samples, whole) or cube

    def exclude(self, cube: Sequence[int]) -> int:
        """Add a lemma that excludes a cube. If the cube has samples, return their column instead."""
        may_probe = True
        while not (column := self._samples.select(cube)):
            short = shorten(self._samples, cube)
            if may_probe and count_expected(self._samples, short) < _SUSPECT:
                may_probe = False
                self._sampler.explore_near(
                    list(leave_each_out(self._samples, short)), _PROBING_STEPS
                )
                self._samples.index()
                if self._samples.select(short):
                    continue
            if images := self._list_empty_images(short):
                self._add(self._open_fields(*self._widen(short, images)))
                break
        return column

    def _add(self, images: list[Cube]) -> None:
        lemma = self._circuit.add_input()
        self.cubes[lemma] = images[0]
        self._circuit.add_clauses([(*(-one for one in cube), -lemma) for cube in images])
        if len(images[0]) == 2:
            self._pairs |= dict.fromkeys(images, lemma)

    def _list_empty_images(self, cube: Cube) -> list[Cube]:
        """Return all renamings of a cube if none has a sample. Otherwise the cube gets one too."""
        images, samples, found = [], self._samples, 0
        for image in list_images(cube, self._renamings):
            if column := samples.select(image.cube):
                samples.add(_rename_back(next(samples.list_samples(column)), image))
                found += 1
            images.append(image.cube)
            if found and found + len(images) // _IMAGES_PER_SAMPLE >= _RENAMED_SAMPLES:
                break
        if not found:
            return images
        samples.index()
        return []

    def _widen(self, cube: Cube, images: list[Cube]) -> tuple[Cube, list[Cube]]:
        """Replace literals by weaker ones while the cube stays empty, and return it with its renamings.

        "This was sent" is the most useful: it stays true, so few steps can enter the cube.
        """
        if len(images) > _MANY_IMAGES and len(cube) > 1:
            wider = self._widen_unrenamed(cube)
            if found := images if wider == cube else self._list_empty_images(wider):
                return wider, found
        for position in range(len(cube) if len(cube) > 1 else 0):
            literal, rest = cube[position], cube[:position] + cube[position + 1 :]
            for weaker in self._list_weaker(literal, rest):
                wider = (*rest[:position], weaker, *rest[position:])
                if (found := self._list_empty_images(wider)) and self._link(literal, weaker):
                    cube, images = wider, found
                    break
        return cube, images

    def _widen_unrenamed(self, cube: Cube) -> Cube:
        """Widen a cube as far as its own samples allow, regardless of those of its renamings."""
        for position, literal in enumerate(cube):
            rest = cube[:position] + cube[position + 1 :]
            linked = (one for one in self._list_weaker(literal, rest) if self._link(literal, one))
            cube = (*rest[:position], next(linked, literal), *rest[position:])
        return cube

    def _open_fields(self, cube: Cube, images: list[Cube]) -> list[Cube]:
        """Replace messages by patterns while the cube stays empty, and return its renamings."""
        for position in range(len(cube)):
            rest = cube[:position] + cube[position + 1 :]
            for pattern in self._list_patterns(cube[position], rest):
                wider = (*rest[:position], pattern, *rest[position:])
                if found := self._list_empty_images(wider):
                    cube, images = wider, found
                    break
        return images

    def _list_patterns(self, literal: int, rest: Cube) -> list[int]:
        """Return the patterns of a message that the samples say exclude the rest, widest first."""
        if not (covering := self._covering.get(literal, 0) & ~self._samples.pack(set(rest))):
            return []
        absent = self._samples.find_absent(self._samples.select(rest), covering)
        return sorted(
            list_bits(absent),
            key=lambda n: (self._samples.count(n), len(self._patterns[n].members)),
            reverse=True,
        )

    def _list_weaker(self, literal: int, rest: Cube) -> list[int]:
        """Return what the samples say follows from a literal and excludes the rest, weakest first."""
        samples, siblings = self._samples, self._atoms[abs(literal)].siblings
        unsent = (n for n in siblings if self._atoms[n].test is not Test.WAS_SENT)
        related = self._sent | samples.pack(one for n in unsent for one in (n, -n))
        related &= ~samples.pack({literal, *rest, *(-one for one in rest)})
        related &= samples.pack_row(next(samples.list_samples(samples.get_column(literal))).row)
        excluded = samples.unpack(samples.find_absent(samples.select(rest), related))
        column, weaker = samples.get_column(literal), []
        for other in excluded:
            is_sent = self._atoms[abs(other)].test is Test.WAS_SENT
            if samples.select((-other,), column):
                continue
            if not is_sent and samples.count(other) <= samples.count(literal):
                continue  # it is equivalent
            if abs(other) in siblings or count_expected(samples, (literal, -other)) >= CONVINCING:
                weaker.append(other)
        return sorted(weaker, key=samples.count, reverse=True)

    def _link(self, literal: int, weaker: int) -> bool:
        """Make sure that the lemmas say that one literal implies another. Return whether they can."""
        pair = tuple(sorted((literal, -weaker)))
        if self._pairs.get(pair) in self.cubes or not self.solve(pair):
            return True
        if images := self._list_empty_images(pair):
            self._add(images)
        return bool(images)


def _rename_back(sample: Sample, image: Image) -> Sample:
    """Turn a sample of an image into one of the original cube. By symmetry, it is reachable too."""
    atoms, undone = list(list_bits(sample.row)), list(sample.undone)
    while image.source and image.renaming:
        atoms = list(map(image.renaming.sources.__getitem__, atoms))
        undone.append(image.renaming)
        image = image.source
    spend(_ATOM_WORK * len(atoms) * (len(undone) + 4))
    return Sample(sample.state, sum(1 << atom for atom in atoms), tuple(undone), sample.source)
