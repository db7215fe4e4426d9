"""Proposes orders of the levels, from the slots that steps have used together in random runs."""

from __future__ import annotations

import statistics
from collections.abc import Sequence

from dsmc.search.diagrams.levels import Levels
from dsmc.search.diagrams.sample import Sample
from dsmc.search.native.binding.diagrams import Diagrams

#: The weight of a step that uses one level. Annealing computes with integers.
_UNIT_WEIGHT = 1000
#: The first temperature, relative to the weight of the steps that use an average level, and the last one.
_HEAT = 8
_COOLING = 0.01
#: Annealing makes up to this many sweeps, and fewer if that would take more than this many elementary moves.
_MOST_SWEEPS = 400
_LEAST_SWEEPS = 10
_MOST_MOVES = 30_000_000


def propose_order(diagrams: Diagrams, levels: Levels, sample: Sample, seed: int) -> list[int]:
    """Return an order in which the levels of each step lie close together. Each seed gives another."""
    used_together = dict.fromkeys(
        tuple(levels.list_levels(slots)) for slots in sample.uses.values()
    )
    # It matters more for a step that uses few levels, since it can become really local.
    spans = {
        span: round(_UNIT_WEIGHT / len(span) ** 0.5) for span in used_together if len(span) > 1
    }
    order = list(range(len(levels)))
    if not spans:
        return order

    heat = _HEAT * sum(weight * len(span) for span, weight in spans.items()) / len(order)
    moves_of_sweep = len(order) * sum(map(len, spans))
    sweeps = min(_MOST_SWEEPS, _LEAST_SWEEPS + _MOST_MOVES // moves_of_sweep)
    temperatures = [round(heat * _COOLING ** (sweep / sweeps)) for sweep in range(sweeps)]
    order = diagrams.anneal(order, spans, temperatures, seed)

    # A transition fires at its highest level, which should therefore be low.
    places = {level: place for place, level in enumerate(order)}
    ends = (
        min(map(places.__getitem__, span)) + max(map(places.__getitem__, span)) for span in spans
    )
    if statistics.fmean(ends) < len(order):
        order.reverse()

    in_spans = {level for span in spans for level in span}
    placed = [level for level in order if level in in_spans]
    for level in order:
        if level not in in_spans:
            insert_level(placed, level, _list_neighbours(levels, sample, level))
    return placed


def insert_level(order: list[int], level: int, neighbours: Sequence[int]) -> None:
    """Put a level in the middle of some others in an order, or at the bottom if that has none of them."""
    places = [place for place, other in enumerate(order) if other in neighbours]
    order.insert(statistics.median_low(places) + 1 if places else len(order), level)


def _list_neighbours(levels: Levels, sample: Sample, level: int) -> list[int]:
    """Return the levels that were examined along with one, or else those of the same variables."""
    own = set(levels.members[level])
    examined = (
        slot for slots in sample.reads.values() if not own.isdisjoint(slots) for slot in slots
    )
    neighbours = levels.list_levels(slot for slot in examined if slot not in own)
    variables = {slot[0] for slot in own}
    return neighbours or levels.list_levels(slot for slot in levels.places if slot[0] in variables)
