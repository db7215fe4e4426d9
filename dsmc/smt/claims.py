"""What a solver has proved, stated in terms of the IR, so that it can be tested without the encoding.

A claim is about all states, reachable or not, and all values of its free local names. A step is a block
without free names. Its runs that are blocked or have a range error do not count.

Example: that `round >= 2` is stable is an `After` with this condition as `pre` and `post`. The audit runs
its steps from concrete states, so a defect of the encoding cannot confirm itself.
"""

from __future__ import annotations

import enum
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import TypeAlias

from dsmc.base.frozen import Frozen
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y


class Outcome(enum.Enum):
    """The results that a condition may have. None stands for a range error."""

    TRUE = (True,)
    NOT_TRUE = (False, None)
    DEFINED = (True, False)


class Evaluates(Frozen):
    """A condition has an outcome."""

    e: x.Expr
    outcome: Outcome = Outcome.TRUE


class Always(Frozen):
    """A fact holds in every state. Its `old` variables are those of any other state."""

    fact: Evaluates


class After(Frozen):
    """`post` holds after each step from a state with `pre`. Its `old` variables are those before the step."""

    pre: Evaluates
    steps: tuple[s.Block, ...]
    post: Evaluates


class Within(Frozen):
    """Each condition is true whenever a step is about to run its statement, or to repeat a `while` test.

    A condition may use the names that are bound there. Its `old` variables are those before the step.
    """

    step: s.Block
    conditions: tuple[tuple[s.Statement, x.Expr], ...]


class Equivalent(Frozen):
    """Two steps have no range error, and lead to the same state if they make the same choices."""

    first: s.Block
    second: s.Block


Claim: TypeAlias = "Always | After | Within | Equivalent"


class Proved(Frozen):
    """A claim about a system."""

    claim: Claim
    system: y.System


_RECIPIENT: ContextVar[Callable[[Proved], None] | None] = ContextVar("recipient", default=None)


def report_proved(proved: Proved) -> None:
    """Pass a claim on to the audit, if claims are being collected."""
    if recipient := _RECIPIENT.get():
        recipient(proved)


@contextmanager
def collect_proved(recipient: Callable[[Proved], None]) -> Iterator[None]:
    """Call the recipient with each claim that this thread proves within the block."""
    token = _RECIPIENT.set(recipient)
    try:
        yield
    finally:
        _RECIPIENT.reset(token)
