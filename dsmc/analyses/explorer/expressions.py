"""Expressions typed into the explorer."""

from __future__ import annotations

from dsmc.checker.tracing.expressions import StateExpression
from dsmc.frontend.project import Job
from dsmc.ir import types as t
from dsmc.ir.evaluate import evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.system import System
from dsmc.traces.page.document import Data
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.wording.conditions import explain


class Expression(StateExpression):
    """An expression whose value the page shows. Raises `Mistakes`."""

    def __init__(self, job: Job, system: System, text: str) -> None:
        super().__init__(job, system, text, origin="expression")

    def evaluate(self, state: Values) -> Data:
        """Return the value as text, with the reasons for a Boolean; or an error."""
        world = self.build_world(state)
        try:
            value = evaluate(self.expr, world)
        except RangeError as error:
            return {"error": f"undefined: {error.reason}"}
        why = explain(world, self.expr, {}, bool(value)) if self.expr.type == t.BOOL else []
        return {"value": shown(self.expr.type, value), "why": why}
