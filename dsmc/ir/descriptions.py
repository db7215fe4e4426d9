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
    NOTICE = enum.auto()  # a standard component tells a client something without being asked
    RESEND = enum.auto()  # a write to the standard store gets no answer, and starts again
    WRITE = enum.auto()  # a Boolean result says whether it has had an effect

    # Transactions.
    BEGIN = enum.auto()
    COMMIT = enum.auto()
    ROLLBACK = enum.auto()
    ERROR = enum.auto()
    DEFERRAL = enum.auto()  # code is put off until the commit

    # Queues. The first value is the item, and a publication may have its ordering key as the second.
    PUBLISH = enum.auto()
    TAKE = enum.auto()
    ACKNOWLEDGE = enum.auto()  # it has no value if the consumer holds no item
    REQUEUE = enum.auto()
    DUPLICATE = enum.auto()
    LOSE = enum.auto()

    # Topics.
    APPEND = enum.auto()  # an item and its partition
    FETCH = enum.auto()  # an item, its offset and its partition
    BUFFER = enum.auto()  # the producer keeps an item, so nothing reaches the topic


class Description(Frozen):
    """The first word of a text, and its `forms` from the longest to the shortest."""

    verb: str = ""
    forms: tuple[Template, ...] = ()
    has_result: bool = False
    sense: Sense = Sense.OTHER
    #: The first of the instances that `with` joins to the one that emits it, or else that one.
    group: str = ""
    #: The role whose code emits it, if any. In the initialisation, nothing else says who acts.
    role: str = ""
