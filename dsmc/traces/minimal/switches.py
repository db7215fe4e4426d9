"""Fewer switches: steps of one node are moved together where those between do not mind."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby

from dsmc.traces.minimal.acts import Act
from dsmc.traces.minimal.order import switches


def list_regroupings(acts: Sequence[Act]) -> Iterator[list[Act]]:
    """Yield the orders with fewer switches in which one block of a thread's steps has joined that
    thread's previous or next block.
    """
    blocks, count = [list(block) for _, block in groupby(acts, lambda a: a.actor)], switches(acts)
    for n, block in enumerate(blocks):
        rest = [*blocks[:n], *blocks[n + 1 :]]
        same = [k for k, other in enumerate(rest) if other[0].actor == block[0].actor]
        behind_previous, before_next = [k + 1 for k in same if k < n], [k for k in same if k >= n]
        for place in (*behind_previous[-1:], *before_next[:1]):
            moved = [act for one in (*rest[:place], block, *rest[place:]) for act in one]
            if switches(moved) < count:
                yield moved
