"""Divides the nodes of a large instance into one group for each node of a small instance."""

from __future__ import annotations

from collections.abc import Sequence
from itertools import chain, combinations, cycle, islice, product
from typing import TypeAlias

from dsmc.ir.types import Role

#: For each node of the large instance, the node of the small one that it imitates.
Grouping: TypeAlias = tuple[int, ...]
#: No hunt has the work to try more groupings than this.
_MOST = 64


def list_groupings(small: Sequence[Role], large: Sequence[Role]) -> list[Grouping]:
    """Return groupings, the most even first. There is none unless a role grows and none shrinks."""
    pairs = list(zip(small, large, strict=True))
    if small == large or any(few.size > many.size for few, many in pairs):
        return []
    divisions = product(*(_divide(few, many.size) for few, many in pairs))
    return [sum(division, ()) for division in islice(divisions, _MOST)]


def _divide(role: Role, size: int) -> list[Grouping]:
    """Share the added nodes evenly among all nodes, or among some: a fault budget may allow only one
    member of a group to fail.

    Each division comes in two orders. Adjacent members keep the order of a loop over the role, and added
    nodes at the end keep the numbers of the others.
    """
    nodes = range(role.first, role.first + role.size)
    added = size - role.size
    # These are the nodes that get copies. The largest subsets give the most even groups.
    counts = range(min(added, role.size), 0, -1)
    subsets = chain.from_iterable(combinations(nodes, count) for count in counts)
    at_end = [(*nodes, *islice(cycle(subset), added)) for subset in islice(subsets, _MOST)]
    if not at_end:
        return [tuple(nodes)]

    adjacent = [tuple(sorted(division)) for division in at_end]
    return list(dict.fromkeys([*adjacent, *at_end]))
