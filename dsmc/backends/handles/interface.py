"""What rewritten code, `runtime/symbolic/paths.h` and the oracle in Python agree on.

Example: the handle 5 is the number 5, and the handle 192 names the first term of the path. `generate` writes
these constants into the C file, so the two languages cannot disagree.
"""

from __future__ import annotations

import enum
from collections.abc import Callable
from typing import TypeAlias

from dsmc.backends.symbolic.operations import settle
from dsmc.backends.symbolic.paths import Explorer, Number
from dsmc.base.source import NOWHERE
from dsmc.ir import expr as x
from dsmc.ir import types as t

#: A handle from `LOW` up to, not including, `SMALL` is that number. Each higher one names a term.
LOW = -64
SMALL = 192
#: The most terms on one path through a step. A handle then has ten bits.
MOST_TERMS = 768
#: Stands for a range error where the number of a term is expected.
NO_RESULT = (1 << 30) - 1


class Handle(t.Int):
    """The type of a handle. It differs from every type of a spec."""


HANDLE = Handle(LOW, SMALL + MOST_TERMS - 1)
#: The variable that describes the values of a state's terms. Only C reads its words.
STORE = x.Global("#store", t.Seq(t.Int(0, (1 << 64) - 1)))


class Primitive(enum.Enum):
    """The functions of `runtime/symbolic/terms.h` that rewritten code calls, by their names in lower case."""

    HOLD_INTEGER = enum.auto()
    SETTLE_TERM = enum.auto()
    CHOOSE_TERM = enum.auto()
    ADD_TERMS = enum.auto()
    SUBTRACT_TERMS = enum.auto()
    MULTIPLY_TERMS = enum.auto()
    DIVIDE_TERMS = enum.auto()
    APPLY_OPERATION = enum.auto()
    IS_AT_MOST = enum.auto()
    IS_EQUAL = enum.auto()
    TAKE_LEAST = enum.auto()
    TAKE_GREATEST = enum.auto()
    CHECK_LOW = enum.auto()
    CHECK_HIGH = enum.auto()
    SUM_TERMS = enum.auto()
    FIND_MINIMUM = enum.auto()
    FIND_MAXIMUM = enum.auto()
    LIMIT_RANGE = enum.auto()
    ADD_SLOT = enum.auto()
    TAKE_SLOT = enum.auto()
    RENAME_HANDLE = enum.auto()
    REFUSE = enum.auto()

    @property
    def function(self) -> str:
        """Its name in a `Call`, which no function of a spec can have."""
        return f"#{self.name.lower()}"

    def call(self, *args: x.Expr, of: t.Type = HANDLE) -> x.Expr:
        """Return a call with a result of some type."""
        return x.Call(self.function, args, of)


class Question(enum.IntEnum):
    """What C asks Python. In C their names begin with `ASK_`."""

    ADDRESS = 0
    REFUSE = 1
    TERM = 2
    VALUE = 3
    CONDITION = 4
    STORE = 5
    APPLY = 6
    PROJECT = 7
    REST = 8
    COVERS = 9


#: Executes one path through an operation, like generated code of the symbolic engine.
Operation: TypeAlias = Callable[[Explorer, Number, Number], Number]

#: The operations that every system has, in the order of their numbers. In C their names begin with `DO_`.
COMMON_OPERATIONS: dict[str, Operation] = {
    "ADD": lambda _, a, b: a + b,
    "SUBTRACT": lambda _, a, b: a - b,
    "AT_MOST": lambda _, a, b: int(a <= b),
    "EQUAL": lambda _, a, b: int(a == b),
    "CHOOSE": Explorer.choose_between,
    "SETTLE": lambda _, a, __: settle(a, "a known value", NOWHERE),
}
