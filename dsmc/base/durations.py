"""Parses durations such as `50ms` and `2m`."""

from __future__ import annotations

import re

_UNITS = {"ns": 1e-9, "us": 1e-6, "ms": 1e-3, "s": 1, "": 1, "m": 60, "min": 60, "h": 3600}


def parse_duration(text: str) -> float | None:
    """Return the seconds of a number with an optional unit, or None for any other text."""
    parts = re.fullmatch(r"([0-9]{1,15}(?:\.[0-9]+)?) ?([a-z]*)", text)
    if parts is None:
        return None
    number, unit = parts.groups()
    return float(number) * _UNITS[unit] if unit in _UNITS else None
