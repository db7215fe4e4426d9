"""Follows a step that ends in a range error, up to the expression that has no value."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import TracedStep
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.execute import Ends
from dsmc.ir.names import own
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.ir.types import Value
from dsmc.traces.record.accesses import Access, Location, Path, Tracer, Values
from dsmc.traces.record.picks import Picked

#: A path that fails leaves the block of this name, and so all blocks.
_STEP = own("failing step")


class _UndefinedError(RangeError):
    """A range error, with the expression that has raised it and the path up to there."""

    def __init__(self, message: str, expr: x.Expr, at: Path) -> None:
        super().__init__(message)
        self.expr = expr
        self.at = at


class FailureTracer(Tracer):
    """Lists the accesses of a step that fails. The last one evaluates the failing expression."""

    def __init__(self, system: System, step: TracedStep) -> None:
        super().__init__(system)
        self._step = step

    def list_until_error(self, before: Values, picked: Sequence[Picked]) -> list[Access]:
        """Return the accesses of a path with the step's error; nothing if none is found."""
        step = self._step
        action = step.action
        start = Path(before, {name: value for name, value, _ in step.labels})
        if len(start.names) < len(action.params) + len(action.names):  # it fails to bind one
            return []
        try:
            for condition in (*(param.where for param in action.params), action.guard):
                self._evaluate(condition, start)
        except _UndefinedError as error:
            return [*self._record(error.expr, start, controls=True).accesses]
        return self._trace(step, before, picked, lambda end: end.has_failed) or []

    def execute(self, statement: s.Statement, at: Path) -> Ends[Path]:
        """End a path at the step's error, and drop one that has another."""
        try:
            yield from super().execute(statement, at)
        except _UndefinedError as error:
            step = self._step
            end = error.at
            has_events = end.events[: len(step.events)] == step.events
            if has_events and step.reason == error.reason:
                failed = self._record(error.expr, end, controls=True)._replace(has_failed=True)
                yield failed, _STEP

    def _find_sources(self, e: x.Expr, at: Path) -> frozenset[Location]:
        """Return all that the code of an expression mentions. Evaluating it may recurse without end."""
        variables = {*looked_at([e], self._functions)} - self._ignored
        names = (Location("", (name,)) for name in x.free_names(e))
        return frozenset((*names, *map(Location, variables)))

    def _evaluate(self, e: x.Expr, at: Path) -> Value:
        try:
            return super()._evaluate(e, at)
        except RangeError as error:
            raise _UndefinedError(str(error), e, at) from error
