"""Instruments a program, so that a replay can reverse one decision of the user's code at a time.

A decision is a condition on constants, or whether to execute an assignment. Each becomes a
call of the function `DECIDE`, which returns its second argument unless a replay redefines it.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from dsmc.base.frozen import Node, replace
from dsmc.base.source import Span
from dsmc.frontend.prelude.library import is_prelude
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import DECIDE
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.traces.record.code import abbreviate_span
from dsmc.traces.record.phrases import Phrase, fill, join, quote

_NUMBER = t.Int(0, 1 << 30)
#: Longer code is abbreviated in a sentence.
_LONGEST = 70


class Decision(NamedTuple):
    """Where its condition has the `value`, the code has an `effect`, such as "skips `x := 1`".

    If `constants` decide, the `facts` are the operands that they overrule, with their values. An
    assignment has a `variable` instead.
    """

    value: bool
    effect: str
    facts: tuple[tuple[str, bool], ...] = ()
    constants: tuple[tuple[str, str], ...] = ()
    variable: str = ""


class _Operand(NamedTuple):
    """An operand, the value at which the other one decides, and what it alone would make the condition."""

    text: str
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
        if isinstance(node, s.Assign) and _is_written(node.span):
            decision = Decision(True, Phrase("runs ", _quote(node)), variable=node.place.base.name)
            if node.value.type == node.place.type or isinstance(node.place.type, t.Int):
                runs = self._mark(x.TRUE, decision)
                parts["value"] = x.Cond(runs, parts["value"], node.place.value, node.place.type)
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
        is_closed = bool(used) and not x.free_names(e)
        if is_closed and _is_written(e.span) and isinstance(known := simplify(e), x.Lit):
            holds = known.value == is_positive
            facts = tuple((one.text, one.value) for one in others[::-1] if one.result != holds)
            effect = _describe(owner, whole, holds=holds)
            return self._mark(e, Decision(bool(known.value), effect, facts, tuple(used.items())))
        if not (used and isinstance(e, x.Apply) and e.op in (Op.NOT, Op.AND, Op.OR)):
            return self.visit(e, None)  # type: ignore[no-any-return]
        is_positive ^= e.op is Op.NOT
        value, args = e.op is Op.AND, []
        for arg in e.args:
            rest = (
                _Operand(_quote(a), value, value == is_positive) for a in e.args if a is not arg
            )
            args.append(
                self._visit_condition(arg, whole, owner, (*others, *rest), is_positive=is_positive)
            )
        return replace(e, args=tuple(args))

    def _mark(self, condition: x.Expr, decision: Decision) -> x.Expr:
        self.decisions.append(decision)
        number = x.Lit(len(self.decisions) - 1, _NUMBER)
        return x.Call(DECIDE, (number, condition), t.BOOL).at(condition.span)


_EXPRESSIONS = (x.Lit, x.Apply, x.Let, x.Cond, x.Fold, x.Call, x.Local, x.Global, x.Field, x.IsCase)


def _describe(owner: Node, condition: x.Expr, *, holds: bool) -> str:
    """Say what a statement, handler or expression does if its condition has a value."""
    if isinstance(owner, s.If):
        taken, other = map(_quote, (owner.then, owner.orelse)[:: 1 if holds else -1])
        if taken:
            return Phrase("runs ", join(" instead of ", [taken, other]))
        if other:
            return Phrase("skips ", other)
    elif isinstance(owner, x.Cond) and _quote(owner):
        return fill("takes the `{}` branch of {}", "then" if holds else "else", _quote(owner))
    elif isinstance(body := getattr(owner, "body", None), tuple):
        return Phrase("runs " if holds else "skips ", _quote(body) or "its body")
    elif isinstance(owner, s.Await | s.Require) and holds:
        return Phrase("passes ", _quote(owner) or _quote(condition))
    return fill("takes {} to be {}", _quote(condition), str(holds).lower())


def _quote(code: Any) -> str:
    """Return the text of a node or block on one line, or nothing if the user has not written it."""
    spans = [one.span for one in (code if isinstance(code, tuple) else (code,))]
    spans = [span for span in spans if _is_written(span)]
    text = abbreviate_span(spans[0].to(spans[-1]), _LONGEST) if spans else ""
    return text and quote(text)


def _is_written(span: Span) -> bool:
    return bool(span.source.name) and not is_prelude(span.source)
