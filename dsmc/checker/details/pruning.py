"""What `--explain-pruning` adds to a report."""

from __future__ import annotations

from dsmc.base.frozen import Frozen
from dsmc.base.source import Span
from dsmc.engine.outcome import Statistics


class PrunedSide(Frozen):
    """An outcome of a condition that no values allowed, in at least one evaluation."""

    span: Span
    #: For a range check, the range that the value at `span` must lie in. Otherwise empty.
    range: str
    #: The outcome that was impossible.
    outcome: bool
    #: How often it was excluded with and without Z3, and how often the condition was evaluated in all.
    by_z3: int
    by_intervals: int
    evaluations: int
    #: Whether no evaluation had this outcome, including those on known values.
    every_time: bool
    #: The constraints that excluded it in one evaluation, in the names of the spec.
    example: tuple[str, ...]


class ProvedFact(Frozen):
    """Something that Z3 proved, and what needed it: a field of `Reductions`, or `invariant`."""

    purpose: str
    text: str


class Pruning(Frozen):
    """Z3's part in a check."""

    #: Whether the check itself called Z3.
    used_z3: bool
    facts: tuple[ProvedFact, ...] = ()
    sides: tuple[PrunedSide, ...] = ()
    #: The search that found the `sides`. There is none without wide values.
    statistics: Statistics | None = None
