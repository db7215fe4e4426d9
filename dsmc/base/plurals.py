"""Counted nouns for messages."""

import math


def many(count: int, noun: str) -> str:
    """Return a count with its noun, such as "1 step" or "2,048 steps"."""
    return f"{count:,} {noun}{'s' * (count != 1)}"


#: The names of the powers of a thousand that most readers know.
_SCALES = {3: "billion", 4: "trillion"}


def count_states(count: int) -> str:
    """Return a number of states: "2,048 states", "about 190 billion states" or "about 10^23 states"."""
    if count < 10**9:
        return many(count, "state")
    rounded = float(f"{count:.2g}")
    scale = (len(f"{rounded:.0f}") - 1) // 3
    if scale in _SCALES:
        return f"about {rounded / 1000**scale:g} {_SCALES[scale]} states"
    return f"about 10^{round(math.log10(count))} states"
