"""Cuts a cube without samples down to a few literals that still have none, and not by coincidence."""

from __future__ import annotations

import heapq
import math
from collections.abc import Iterator, Sequence

from dsmc.base.work import add_work
from dsmc.search.invariants.atoms import Cube
from dsmc.search.invariants.samples import Samples

#: A cube is convincing if chance alone would have put so many samples into it.
CONVINCING = 30
#: All triples are tried only in a cube of at most so many literals.
_FEW_LITERALS = 24
#: The work for each literal of a cube, besides that of the queries about samples.
_LITERAL_WORK = 3e-6


def shorten(samples: Samples, cube: Sequence[int]) -> Cube:
    """Return the first convincing part of a cube that has no sample, or else the most convincing."""
    add_work(_LITERAL_WORK * len(cube))
    best, most = tuple(cube), -1.0
    for candidates in _list_candidates(samples, sorted(cube, key=samples.count)):
        for candidate in candidates:
            if (expected := count_expected(samples, candidate)) > most:
                best, most = candidate, expected
        if most >= CONVINCING:
            break
    return best


def find_pair(samples: Samples, cube: Sequence[int]) -> Cube | None:
    """Return a convincing part of a cube that has no sample and at most two literals, if there is one."""
    add_work(_LITERAL_WORK * len(cube))
    pairs = next(_list_candidates(samples, sorted(cube, key=samples.count)))
    best = max(pairs, key=lambda pair: count_expected(samples, pair), default=None)
    return best if best and count_expected(samples, best) >= CONVINCING else None


def count_expected(samples: Samples, cube: Cube) -> float:
    """Return how many samples a cube would have if one literal were independent of the others.

    It is the least such number over all literals.
    """
    if len(cube) == 1:
        return math.inf
    if len(cube) == 2:
        return samples.count(cube[0]) * samples.count(cube[1]) / samples.size
    columns = zip(cube, leave_each_out(samples, cube), strict=True)
    return min(samples.measure(rest) * samples.count(one) for one, rest in columns) / samples.size


def leave_each_out(samples: Samples, cube: Cube) -> Iterator[int]:
    """Yield for each literal the samples that satisfy all the others."""
    suffixes = [samples.all]
    for literal in reversed(cube[1:]):
        suffixes.append(samples.select((literal,), suffixes[-1]))
    prefix = samples.all
    for literal, suffix in zip(cube, reversed(suffixes), strict=True):
        yield prefix & suffix
        prefix = samples.select((literal,), prefix)


def _list_candidates(samples: Samples, literals: list[int]) -> Iterator[list[Cube]]:
    """Yield groups of parts without samples, the short ones first. The literals are sorted by count."""
    if not samples.count(literals[0]):
        yield [(literals[0],)]
    earlier, disjoint = [0], []
    for literal in literals:
        disjoint.append(samples.find_disjoint(literal, earlier[-1]))
        earlier.append(earlier[-1] | samples.pack((literal,)))
    yield [(a, b) for b, some in zip(literals, disjoint, strict=True) for a in samples.unpack(some)]
    if len(literals) <= _FEW_LITERALS:
        for k in reversed(range(len(literals))):
            for j in reversed(range(1, k)):
                pair = literals[j], literals[k]
                if column := samples.select(pair):
                    thirds = earlier[j] & ~disjoint[j] & ~disjoint[k]
                    absent = samples.unpack(samples.find_absent(column, thirds))
                    yield [(third, *pair) for third in absent]
        yield [_drop_needless(samples, literals)]
        yield [_drop_needless(samples, literals[::-1])]
    else:
        yield [_drop_needless(samples, _cover_greedily(samples, literals))]


def _cover_greedily(samples: Samples, literals: list[int]) -> list[int]:
    """Keep adding the literal that leaves the fewest samples, until none is left."""
    kept, column = [], samples.all
    # A literal removes no more samples than it did before, so most need not be counted again.
    waiting = sorted((samples.count(one) - samples.size, one) for one in literals)
    while column:
        size, (_, literal) = samples.measure(column), heapq.heappop(waiting)
        while True:
            left = samples.select((literal,), column)
            change = samples.measure(left) - size
            if not waiting or change <= waiting[0][0]:
                break
            _, literal = heapq.heapreplace(waiting, (change, literal))
        kept.append(literal)
        column = left
    return kept


def _drop_needless(samples: Samples, literals: list[int]) -> Cube:
    """Return a minimal part without samples that prefers the first literals."""
    kept: list[int] = []
    while column := samples.select(kept):
        for literal in literals:
            if not (column := samples.select((literal,), column)):
                kept.append(literal)
                break
    return tuple(kept)
