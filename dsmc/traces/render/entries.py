"""The entries of which the text of a run consists."""

from __future__ import annotations

from typing import NamedTuple

from dsmc.traces.record.data import Step


class Entry(NamedTuple):
    """A title and the lines below it. They tell the steps from `step` to the one numbered `last`."""

    step: Step
    title: str
    lines: list[str]
    last: int


def write_margin(first: int, last: int, mark: str) -> str:
    """Return the number of a step and the mark of a fault, or a range of steps in the same width."""
    if first == last:
        return f"{first:>4} {mark}"
    return f"{first:>3}\N{EN DASH}{last:<2}"
