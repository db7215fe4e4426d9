"""Says where a value comes from: its statement, with the values that this computes or passes on."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import find_enclosing, list_syntax
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.names import split_qualified, written
from dsmc.traces.explanation.computations import Computation
from dsmc.traces.record.accesses import Access
from dsmc.traces.record.code import is_inside, is_quotable, write_span
from dsmc.traces.record.data import NEAR, UNRELATED
from dsmc.traces.record.phrases import Phrase, equate, fill, join, quote
from dsmc.traces.wording.equations import is_long, write_formula

_COPIES = ast.Name | ast.Member | ast.Opened | ast.Index
_SENDS = ast.Send | ast.Reply | ast.Broadcast
_PASSES = ast.Assign | ast.Let | ast.LocalVariable | ast.CallStatement | ast.ReturnStatement


def describe_sources(
    recorded: Iterable[tuple[Access, Computation]], stated: set[Span]
) -> Iterator[tuple[str, float]]:
    """Yield a line and its distance for each statement of a step whose values lead to the violation.

    Other lines have `stated` some code already. A copy or a truth value counts only if it reaches
    the property itself.
    """
    found: dict[Span, dict[Span, tuple[str, float]]] = {}
    for access, whole in recorded:
        if access.distance >= UNRELATED or whole.receiver or not (name := _name_target(access)):
            continue
        for part in _list_written(whole):
            statement, is_copy = find_enclosing(part.span), isinstance(part.syntax, _COPIES)
            is_evident = is_copy and split_qualified(part.span.text)[1] == name
            if is_evident or (access.distance and (is_copy or part.expr.type == t.BOOL)):
                continue
            if part.span not in stated and (text := _write_value(part, statement)):
                distance = access.distance + (0 if write_formula(part) else NEAR)
                found.setdefault(statement, {}).setdefault(part.span, (text, distance))
    for statement, values in found.items():
        texts, distances = zip(*values.values(), strict=True)
        equations = join(", ", dict.fromkeys(texts))
        yield fill("{}: {}", quote(write_span(statement)), equations), min(distances)


def _name_target(access: Access) -> str:
    """Return the name of the variable, local or field of a message that an access gives a value."""
    if (target := access.target) is not None:
        return written(split_qualified(target.variable or target.keys[0])[1])
    match (at := access.evaluation) and at.statement:
        case s.Mark("send", (*_, x.Make(type=t.Message() as of) as message)) if at:
            fields = zip(t.cases(of)[message.case][1], message.args, strict=True)
            return next((name for (name, _), value in fields if value is at.expr), "")
    return ""


def _list_written(one: Computation) -> Iterator[Computation]:
    """Yield the largest parts of a value that the spec has written, without constants and constructors."""
    if isinstance(one.expr, x.Make | x.Convert) or not is_quotable(one.span):
        for part in () if isinstance(one.expr, x.Fold | x.Call) else one.list_evaluated():
            yield from _list_written(part)
    elif one.value and not isinstance(one.expr, x.Lit):
        yield one


def _write_value(one: Computation, statement: Span) -> str:
    """Return the equation for a part of a statement, or nothing if it would say nothing new."""
    syntax, value = list_syntax(statement)[0], Phrase(one.value or "")
    if not isinstance(syntax, _PASSES | _SENDS) or one.span == statement:
        return ""
    if isinstance(syntax, ast.Assign) and is_inside(one.span, syntax.target.span):
        return ""
    if isinstance(one.syntax, _COPIES):
        is_plain = isinstance(syntax, ast.Let) or isinstance(one.expr.type, t.Role | t.NodeId)
        text = "" if is_plain else equate(write_span(one.span), value)
    elif formula := write_formula(one):
        text = fill("{} = {}", formula, value)
    elif isinstance(one.expr, x.Call) and (body := one.find_definition()) and write_formula(body):
        text = fill("{} = {} = {}", write_span(body.span), write_formula(body), value)
    else:
        own = syntax.target.span.text if isinstance(syntax, ast.Assign) else ""
        inputs = (equate(write_span(span), v) for span, v in one.list_inputs() if span.text != own)
        text = join(", ", dict.fromkeys(inputs))
    return "" if is_long(text) else text
