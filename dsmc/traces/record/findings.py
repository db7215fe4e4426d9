"""What the search for causes finds in a run. Steps and messages are given by their numbers."""

from __future__ import annotations

from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.traces.record.accesses import Location


class Missed(Frozen):
    """A message whose delivery `before` a step averts the violation."""

    message: int
    before: int


class Failure(Frozen):
    """A failure of a component, without which the violation does not occur."""

    step: int


class Race(Frozen):
    """Two steps that conflict on a location, and whose other order averts the violation. At most one
    of them only reads it.
    """

    step: int
    late: int
    location: Location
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


class Stall(Frozen):
    """A tick beside which the first of some `nodes` could run `code`. The violation does not occur if
    time waits for all of them.
    """

    step: int
    nodes: tuple[str, ...]
    code: str


Finding: TypeAlias = Missed | Failure | Race | Unfinished | Reversal | Stall
