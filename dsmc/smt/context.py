"""The context in which an expression is encoded: names, the path condition and range errors.

Example: in `y != 0 and x div y > 1`, the division is encoded while `y != 0` is assumed. Its error is recorded
as `y != 0 and y == 0`. So an error counts exactly where the engines would evaluate that part.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Mapping

from dsmc.base.frozen import Frozen
from dsmc.ir.expr import Expr
from dsmc.smt import scalar as sc
from dsmc.smt.scalar import Truth
from dsmc.smt.values import Symbolic

Names = Mapping[str, Symbolic]


class World(Frozen):
    """What names stand for: state variables now and before the step, and local names."""

    state: Names
    old: Names = {}  # noqa: RUF012  frozen nodes share their defaults
    names: Names = {}  # noqa: RUF012

    def with_name(self, name: str, value: Symbolic) -> World:
        """Return the world with one more local name."""
        return World(self.state, self.old, {**self.names, name: value})


class Assuming:
    """Adds a condition to the path for the length of a block. `contextmanager` would be too slow."""

    __slots__ = ("_at", "_condition", "_outer")

    def __init__(self, at: Context, condition: Truth) -> None:
        self._at = at
        self._condition = condition
        self._outer = at.path

    def __enter__(self) -> None:
        if self._condition is not True:
            self._at.path = (*self._outer, self._condition)

    def __exit__(self, *_: object) -> None:
        self._at.path = self._outer


class Context(ABC):
    """Collects in `errors` the conditions under which an evaluated expression is undefined."""

    def __init__(self) -> None:
        self.errors: list[Truth] = []
        self.path: tuple[Truth, ...] = ()  # what is assumed

    @abstractmethod
    def value(self, e: Expr, world: World) -> Symbolic:
        """Return the symbolic value of an expression."""

    def assuming(self, condition: Truth) -> Assuming:
        """Return the context for code that is evaluated only where a condition is true."""
        return Assuming(self, condition)

    def matters(self, since: int, condition: Truth) -> None:
        """Let the range errors that were recorded from index `since` on count only where a condition is true.

        This is for code that was encoded before it was known under which condition it is evaluated.
        """
        self.errors[since:] = [sc.both((condition, error)) for error in self.errors[since:]]

    def refuse(self, condition: Truth) -> None:
        """Record a range error that occurs where a condition is true and the current code is evaluated."""
        if condition is False:
            return
        error = sc.both((*self.path, condition))
        if error is not False:
            self.errors.append(error)
