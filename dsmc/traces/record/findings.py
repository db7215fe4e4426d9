"""What the search for causes finds in a run. Steps and messages are given by their numbers."""

from __future__ import annotations

from typing import TYPE_CHECKING, TypeAlias

from dsmc.base.frozen import Frozen

if TYPE_CHECKING:
    from dsmc.traces.record.data import Change


class Missed(Frozen):
    """A message whose delivery `before` a step averts the violation."""

    message: int
    before: int


class Failure(Frozen):
    """A failure of a component, without which the violation does not occur."""

    step: int


class Race(Frozen):
    """Two steps that conflict, and whose other order averts the violation. `place` has its value before
    the early one. At most one of them only reads it.
    """

    step: int
    late: int
    place: Change
    reads: bool
    late_reads: bool


class Unfinished(Frozen):
    """Code of a node that averts the violation if it runs before a step. The run never takes it."""

    step: int
    code: str
    lane: int
    since: int


class Reversal(Frozen):
    """Code of a step without whose `effect` the violation does not occur: a decision of constants, or
    an assignment whose first `reader` comes much later.
    """

    step: int
    effect: str
    reader: int | None = None


Finding: TypeAlias = Missed | Failure | Race | Unfinished | Reversal
