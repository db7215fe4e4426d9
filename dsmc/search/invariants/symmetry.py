"""The renamings of a cube under the permutations of interchangeable names."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import NamedTuple

from dsmc.reduce.symmetry.permute import Permutation, Symmetric, count_pinned, generators
from dsmc.search.invariants.atoms import Cube, Vocabulary
from dsmc.search.invariants.budget import spend

#: The work of renaming one literal.
_LITERAL_WORK = 2e-7


class Renaming(NamedTuple):
    """What a permutation of names does to literals, and its inverse on names and on literals."""

    literals: dict[int, int]
    inverse: Permutation
    sources: dict[int, int]


class Image(NamedTuple):
    """A renamed cube. Unless it is the original, it is the `renaming` of an earlier image."""

    cube: Cube
    source: Image | None = None
    renaming: Renaming | None = None


def list_name_generators(group: Sequence[Symmetric]) -> list[Permutation]:
    """Return a few permutations of which all others in a group are composed."""
    pinned = count_pinned(tuple(group)).items()
    return [one for of, count in pinned for one in generators(of, count)]


def list_generators(vocabulary: Vocabulary, group: Sequence[Symmetric]) -> list[Renaming]:
    """Return a few renamings of which all others in a group are composed."""
    renamings = []
    for names in list_name_generators(group):
        literals = vocabulary.permute(names)
        inverse = {of: tuple(map(new.index, range(of.size))) for of, new in names.items()}
        renamings.append(Renaming(literals, inverse, {new: old for old, new in literals.items()}))
    return renamings


def list_images(cube: Cube, renamings: Sequence[Renaming]) -> Iterator[Image]:
    """Yield a cube, and then each different cube into which the renamings can turn it."""
    images = [Image(tuple(sorted(cube)))]
    seen = {images[0].cube}
    for image in images:
        yield image
        spend(_LITERAL_WORK * (len(cube) + 4) * len(renamings))
        for renaming in renamings:
            renamed = tuple(sorted(map(renaming.literals.__getitem__, image.cube)))
            if renamed not in seen:
                seen.add(renamed)
                images.append(Image(renamed, image, renaming))
