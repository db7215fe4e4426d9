"""Expressions typed into the explorer.

An expression is compiled as part of an extra property, so it may use whatever a property may.
The name of a state property stands for its condition.
"""

from __future__ import annotations

import re

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Source
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import parse
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.names import UP
from dsmc.ir.ops import RangeError
from dsmc.ir.system import Invariant, Quiescent, Reachable, System
from dsmc.traces.page.document import Data
from dsmc.traces.record.changes import Values, shown
from dsmc.traces.wording.conditions import (
    explain,
)

_NOT_ONE = Diagnostic("D102", "expected a single expression", NOWHERE)


class Expression:
    """A compiled expression over the states of a job's system. Raises `Mistakes`."""

    def __init__(self, job: Job, system: System, text: str) -> None:
        named = _find_property(system, text.strip())
        extended, self._expr = named or _compile(job, _expand_notation(system, text))
        self._functions = {function.name: function for function in extended.functions}
        #: A system without crashes does not store who is up, but the expression may ask.
        self._all_up = {f"{role.name}.{UP}": (True,) * role.size for role in system.roles}
        types = {variable.name: variable.type for variable in system.variables}
        self._shared = [v.name for v in extended.variables if types.get(v.name) == v.type]

    def evaluate(self, state: Values) -> Data:
        """Return the value as text, with the reasons for a Boolean; or an error."""
        world = World(self._functions, self._all_up | {name: state[name] for name in self._shared})
        try:
            value = evaluate(self._expr, world)
        except RangeError as error:
            return {"error": f"undefined: {error.reason}"}
        except KeyError:
            return {"error": "the state records this only if a property of the spec uses it"}
        why = explain(world, self._expr, {}, bool(value)) if self._expr.type == t.BOOL else []
        return {"value": shown(self._expr.type, value), "why": why}


def _find_property(system: System, name: str) -> tuple[System, x.Expr] | None:
    """Return the condition of the named property. Raises `Mistakes` if one state cannot decide it."""
    prop = next((prop for prop in system.properties if prop.name == name), None)
    if prop is None or any(variable.name == name for variable in system.variables):
        return None
    if isinstance(prop, Invariant | Quiescent | Reachable):
        reads_history = any(isinstance(part, x.Observe) for part in x.walk(prop.expr))
        if not reads_history:
            return system, prop.shown or prop.expr
    message = f"`{name}` is not a condition on one state; its verdict is at the top of the page"
    raise Mistakes((Diagnostic("D102", message, NOWHERE),))


def _expand_notation(system: System, text: str) -> str:
    """Rewrite the `Role.x` and `Role.*.x` of diagrams in the language."""
    for variable in system.variables:
        if (role := variable.owner) is not None:
            name = variable.short_name
            every = f"[_node: _node.{name} for _node in {role.name}]"
            text = re.sub(rf"\b{role.name}\.\*\.{re.escape(name)}\b", every, text)
            if role.size == 1:
                text = re.sub(rf"\b{re.escape(variable.name)}\b", f"{role.name}.1.{name}", text)
    return text


def _compile(job: Job, text: str) -> tuple[System, x.Expr]:
    """Compile an expression inside an added property. Return the extended system and the expression."""
    parsed = parse(Source("expression", f"reachable _watch {{ let _value = (\n{text}\n): true }}"))
    if parsed.problems or len(parsed.file.items) != 1:
        raise Mistakes(parsed.problems or (_NOT_ONE,))
    extended = compile_job(replace(job, files=(parsed, *job.files)))
    prop = next(prop for prop in extended.properties if prop.name == "_watch")
    assert isinstance(prop, Reachable)
    assert isinstance(prop.shown, x.Let)
    return extended, prop.shown.value
