"""The elements of the domain of a choice in one state, unless they are too many to list."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from dsmc.backends.accelerated.wide import MOST_REPLAYED
from dsmc.ir import expr as x
from dsmc.ir.evaluate import World, evaluate, members
from dsmc.ir.joining import ends_of
from dsmc.ir.types import Value
from dsmc.ir.width import count_elements, is_wide_domain


def list_domain(
    domain: x.Expr, world: World, names: Mapping[str, Value], most: int = MOST_REPLAYED
) -> Sequence[Value] | None:
    """Return the elements in order, or None for a wide choice with more than the `most`."""
    if is_wide_domain(domain):
        if ends := ends_of(domain):
            low, high = (evaluate(end, world, names) for end in ends)
            return range(low, high + 1) if high - low < most else None
        if count_elements(domain) > most:
            return None
    return list(members(domain.type, evaluate(domain, world, names)))
