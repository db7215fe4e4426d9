"""Histories: what happened at the boundary between a system and its clients.

A value in a history is whatever can be compared and hashed: a number, a text, a tuple, `None`.
Times are positions in the record, not seconds: of two events the one with the smaller number came
first, and equal numbers mean that neither is known to have come first.
"""

from __future__ import annotations

from collections.abc import Hashable
from enum import Enum
from math import inf
from typing import Any, Final

from dsmc.base.frozen import Frozen, Node


class Status(Enum):
    """How an operation or a transaction ended, in the sense of Jepsen's histories."""

    OK = "ok"  # it happened
    FAIL = "fail"  # it did not happen: refused or aborted
    INFO = "info"  # unknown: it may have happened, may happen later, or never


class _Pending(Enum):
    PENDING = "pending"


PENDING: Final = _Pending.PENDING
"""The result of an operation that has not returned one."""

Value = Hashable


class _Unobserved(Enum):
    UNOBSERVED = "nil"

    def __str__(self) -> str:
        return self.value


UNOBSERVED: Final = _Unobserved.UNOBSERVED
"""The nil in Knossos's `[:read key nil]`, which its multi-register matches with any value."""


class _Nil(Enum):
    NIL = "nil"

    def __str__(self) -> str:
        return self.value


NIL: Final = _Nil.NIL
"""A recorded nil in transactions whose initial value is stated, because None stands for that value."""


class Truth(Enum):
    """A recorded truth value. It equals Python's own, but no number: those are 0 and 1 as well, even
    in tuples and sets.
    """

    FALSE = False
    TRUE = True

    def __eq__(self, other: object) -> bool:
        return other is self or other is self.value

    def __hash__(self) -> int:
        return hash(self.value)

    def __bool__(self) -> bool:
        return self.value


class Name(str):
    """A value that is written as it is: one of a model."""

    __slots__ = ()


class Operation(Node):
    """One call of a client to one object.

    `arg` is what was asked (`None` without argument, a tuple for several), `result` what came back.
    `session` is whose order of calls is promised to be seen; it is the process unless recorded
    otherwise. `returned` is None while nothing came back: such an operation has no end. One that `goes_on`
    belongs to the same call as the one before it, at the same times, and comes after that.
    `abandoned` is when the client of an operation without a response crashed or gave up, if it did.
    """

    id: int
    session: Value
    object: Value
    f: str
    arg: Value
    result: Value
    status: Status
    invoked: int
    returned: int | None
    goes_on: bool = False
    abandoned: int | None = None

    @property
    def is_optional(self) -> bool:
        """Whether it has an end but no known outcome, so that it takes effect before that end or never."""
        return self.status is Status.INFO and self.returned is not None

    @property
    def deadline(self) -> float:
        """The latest time at which the operation can take effect."""
        return inf if self.returned is None else self.returned


class Read(Frozen):
    """A transaction saw `value` under `key`; None is the value before any write.

    `write` identifies the write that it saw where the record (or the model) knows it.
    """

    key: Value
    value: Value
    write: Value = None


class Write(Frozen):
    """A transaction set `key` to `value`; `write` identifies the write where it is recorded."""

    key: Value
    value: Value
    write: Value = None


class Append(Frozen):
    """A transaction added `value` at the end of the list under `key`."""

    key: Value
    value: Value


class ReadList(Frozen):
    """A transaction saw the whole list under `key`."""

    key: Value
    values: tuple[Value, ...]


class ReadWhere(Frozen):
    """A transaction asked which keys satisfy a predicate, and saw these (key, value) pairs.

    `matching` says which values satisfy it, for those that the history names. What was `passed` over
    was seen and does not satisfy it, where that is known (a model knows it). In all of them, the
    identity of a write stands for its value where it is recorded; None is what was there first.
    """

    predicate: Value
    seen: tuple[tuple[Value, Value], ...]
    matching: frozenset[tuple[Value, Value]]
    passed: tuple[tuple[Value, Value], ...] = ()


Access = Read | Write | Append | ReadList | ReadWhere


class Transaction(Node):
    """What one transaction did, in its order. `invoked` and `returned` as for an operation."""

    id: Value
    session: Value
    accesses: tuple[Access, ...]
    status: Status
    invoked: int | None = None
    returned: int | None = None


class Operations(Frozen):
    """A history of operations on objects, in the order of their invocations."""

    operations: tuple[Operation, ...]


class Transactions(Frozen):
    """A history of transactions; those of one session stand in the session's order.

    `versions` gives the order in which the writes of a key were installed, where it is known (a model
    knows it): key -> identities of writes, oldest first. Those of a transaction that did not commit
    are no versions, whether they stand there or not. `first` is what every key holds at the beginning,
    where that is known.
    """

    transactions: tuple[Transaction, ...]
    versions: tuple[tuple[Value, tuple[Value, ...]], ...] | None = None
    first: Value = None

    def keep_origin(self, origin: object) -> Transactions:
        """Remember the file that a new history was read from.

        Like a node's span, the origin takes no part in equality. An edited history does not have it.
        """
        object.__setattr__(self, "_origin", origin)
        return self

    @property
    def origin(self) -> object:
        """What `keep_origin` was given, or None."""
        return getattr(self, "_origin", None)

    def __reduce__(self) -> tuple[Any, ...]:
        return *super().__reduce__(), None if self.origin is None else {"_origin": self.origin}
