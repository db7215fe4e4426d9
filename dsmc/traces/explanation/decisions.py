"""Instruments a program, so that a replay can reverse one decision of the user's code at a time.

A decision is a condition on constants, or whether to execute an assignment. Each becomes a
call of the function `DECIDE`, which returns its second argument unless a replay redefines it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple, TypeAlias

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.names import DECIDE
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.traces.record.findings import Switch

_NUMBER = t.Int(0, 1 << 30)

Decision: TypeAlias = Switch | s.Assign


class _Operand(NamedTuple):
    """An operand, the value at which the other one decides, and what it alone would make the condition."""

    operand: x.Expr
    value: bool
    result: bool


def instrument(program: Program, constants: Mapping[str, str]) -> tuple[Program, list[Decision]]:
    """Return the instrumented program and its decisions, by number."""
    marker = _Marker(constants)
    parts = {
        name: marker.visit(getattr(program, name), None)
        for name in ("codes", "procs", "actions", "functions")
    }
    parameters = (("number", _NUMBER), ("value", t.BOOL))
    parts["functions"] += (x.Function(DECIDE, parameters, t.BOOL, x.Local("value", t.BOOL)),)
    return replace(program, **parts), marker.decisions


class _Marker:
    def __init__(self, constants: Mapping[str, str]) -> None:
        self._constants = constants
        self.decisions: list[Decision] = []
        self._numbers: dict[tuple[Node, Span], int] = {}

    def visit(self, node: Any, loop: Node | None) -> Any:
        """Instrument any part of a program. `loop` is the one in whose domain it is."""
        if isinstance(node, tuple):
            return tuple(self.visit(one, loop) for one in node)
        if not isinstance(node, Node) or isinstance(node, x.Lit | s.Assert):
            return node
        parts = {}
        for name in node._fields:
            part = getattr(node, name)
            if isinstance(part, _EXPRESSIONS) and part.type == t.BOOL:
                parts[name] = self._visit_condition(part, part, loop or node, (), is_positive=True)
            else:
                is_domain = isinstance(node, s.For) and name == "domain"
                parts[name] = self.visit(part, node if is_domain else loop)
        if isinstance(node, s.Assign) and is_written(node.span):
            place = node.place
            if node.value.type == place.type or isinstance(place.type, t.Int):
                runs = self._mark(x.TRUE, node)
                parts["value"] = x.Cond(runs, parts["value"], place.value, place.type)
        return replace(node, **parts)

    def _visit_condition(
        self,
        e: x.Expr,
        whole: x.Expr,
        owner: Node,
        others: tuple[_Operand, ...],
        *,
        is_positive: bool,
    ) -> x.Expr:
        """Instrument the constant operands in a part of a `whole` condition."""
        names = (one.span.text for one in x.walk(e) if isinstance(one, x.Lit))
        used = {name: self._constants[name] for name in names if name in self._constants}
        is_closed = bool(used) and not (x.free_names(e) or reads_state(e))
        if is_closed and is_written(e.span) and isinstance(known := simplify(e), x.Lit):
            holds = known.value == is_positive
            overruled = tuple((o.operand, o.value) for o in others[::-1] if o.result != holds)
            constants = tuple(used.items())
            switch = Switch(e, bool(known.value), constants, whole, owner, holds, overruled)
            return self._mark(e, switch)
        if not (used and isinstance(e, x.Apply) and e.op in (Op.NOT, Op.AND, Op.OR)):
            return self.visit(e, None)  # type: ignore[no-any-return]
        is_positive ^= e.op is Op.NOT
        value, args = e.op is Op.AND, []
        for arg in e.args:
            rest = (_Operand(a, value, value == is_positive) for a in e.args if a is not arg)
            args.append(
                self._visit_condition(arg, whole, owner, (*others, *rest), is_positive=is_positive)
            )
        return replace(e, args=tuple(args))

    def _mark(self, condition: x.Expr, decision: Decision) -> x.Expr:
        """The copies of one piece of code, such as an inlined function, make the same decision."""
        code = decision.operand if isinstance(decision, Switch) else decision
        number = self._numbers.setdefault((code, code.span), len(self.decisions))
        if number == len(self.decisions):
            self.decisions.append(decision)
        return x.Call(DECIDE, (x.Lit(number, _NUMBER), condition), t.BOOL).at(condition.span)


_EXPRESSIONS = (x.Lit, x.Apply, x.Let, x.Cond, x.Fold, x.Call, x.Local, x.Global, x.Field, x.IsCase)


def is_written(span: Span) -> bool:
    """Is some code the user's own?"""
    return bool(span.source.name) and not is_prelude(span.source)
