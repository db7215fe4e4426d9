"""Parses the bound on the difference between the nodes' clocks."""

from __future__ import annotations

import math

from dsmc.base.durations import parse_duration


def parse_skew(value: float | str | None) -> float | None:
    """Return the seconds of a number or a duration, and None for `any`. Raises `ValueError`."""
    if value is None or value == "any":
        return None
    if isinstance(value, str):
        if (seconds := parse_duration(value)) is not None:
            return seconds
    elif 0 <= value < math.inf:
        return value
    raise ValueError(f"the skew {value!r} is not a duration; write for example 50ms, 1s, 2m or any")
