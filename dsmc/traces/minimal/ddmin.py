"""Leaving out ever smaller parts (Zeller and Hildebrandt 2002: `ddmin`, with complements alone)."""

from __future__ import annotations

from collections.abc import Callable, Iterator

from dsmc.traces.minimal.acts import Act
from dsmc.traces.minimal.attempts import Attempts


def remove_acts(attempts: Attempts, may_go: Callable[[Act], bool]) -> None:
    """Shrink the best run until none of the acts that may go can be left out alone."""
    parts = 2
    while going := [n for n, act in enumerate(attempts.best.acts) if may_go(act)]:
        rests = (
            [act for n, act in enumerate(attempts.best.acts) if n not in part]
            for part in _split(going, min(parts, len(going)))
        )
        if attempts.try_each(rests):
            parts = max(parts - 1, 2)
        elif parts < len(going):
            parts *= 2
        else:
            return


def _split(places: list[int], parts: int) -> Iterator[frozenset[int]]:
    """The last ones first: what comes late carries less."""
    for part in reversed(range(parts)):
        yield frozenset(places[len(places) * part // parts : len(places) * (part + 1) // parts])
