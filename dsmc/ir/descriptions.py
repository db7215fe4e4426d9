"""The structure of the text of an `emit "…"`, in which a component says what it does."""

from __future__ import annotations

import enum
from typing import TypeAlias

from dsmc.base.frozen import Frozen

#: Literal text, and the numbers of the values that stand in it.
Template: TypeAlias = tuple[str | int, ...]
#: The words of a text that precede the result of an operation, and the value that it writes.
ARROW = "→"
BECOMES = ":="


class Sense(enum.Enum):
    """The operations that traces treat specially. The words of a user's text never make it one of them."""

    OTHER = enum.auto()
    ROLLBACK = enum.auto()  # of the standard database
    DEFERRAL = enum.auto()  # code is put off until a transaction commits
    NOTICE = enum.auto()  # a standard component tells a client something without being asked
    RESEND = enum.auto()  # a write to the standard store gets no answer, and starts again


class Description(Frozen):
    """The first word of a text, and its `forms` from the longest to the shortest."""

    verb: str = ""
    forms: tuple[Template, ...] = ()
    has_result: bool = False
    sense: Sense = Sense.OTHER
