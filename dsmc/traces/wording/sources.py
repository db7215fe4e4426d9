"""Says where a value comes from: its statement, with the values that this computes or passes on."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import list_syntax
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.traces.explanation.computations import Computation
from dsmc.traces.record.code import is_inside, write_span
from dsmc.traces.record.phrases import Phrase, equate, fill, join, quote
from dsmc.traces.selection.evaluations import COPIES, SourceValue
from dsmc.traces.wording.equations import is_long, write_formula

_SENDS = ast.Send | ast.Reply | ast.Broadcast
_PASSES = ast.Assign | ast.Let | ast.LocalVariable | ast.CallStatement | ast.ReturnStatement


def describe_sources(
    sources: Iterable[SourceValue], stated: set[Span]
) -> Iterator[tuple[str, float]]:
    """Yield a line for each statement, with the least distance of what the line says.

    Other lines have `stated` some code already.
    """
    equations = defaultdict[Span, dict[Span, str]](dict)
    distances = defaultdict[Span, list[float]](list)
    for statement, value, distance in sources:
        if value is None:
            if any(is_inside(code, statement) for code in stated):
                continue
        elif value.span not in stated and (text := _write_value(value, statement)):
            equations[statement].setdefault(value.span, text)
        else:
            continue
        distances[statement].append(distance)

    for statement, own in distances.items():
        values = join(", ", dict.fromkeys(equations[statement].values()))
        yield join(": ", [quote(write_span(statement)), values]), min(own)


def _write_value(part: Computation, statement: Span) -> str:
    """Return the equation for a part of a statement, or nothing if it would say nothing new."""
    syntax = list_syntax(statement)[0]
    value = Phrase(part.value or "")
    if not isinstance(syntax, _PASSES | _SENDS) or part.span == statement:
        return ""
    if isinstance(syntax, ast.Assign) and is_inside(part.span, syntax.target.span):
        return ""
    if isinstance(part.syntax, COPIES):
        # The change that an assignment makes shows the copied value already.
        is_assigned = isinstance(syntax, ast.Let | ast.Assign)
        is_plain = is_assigned or isinstance(part.expr.type, t.Role | t.NodeId)
        text = "" if is_plain else equate(write_span(part.span), value)
    elif formula := write_formula(part):
        text = fill("{} = {}", formula, value)
    elif isinstance(part.expr, x.Call) and (body := part.find_definition()) and write_formula(body):
        text = fill("{} = {} = {}", write_span(body.span), write_formula(body), value)
    else:
        own = syntax.target.span.text if isinstance(syntax, ast.Assign) else ""
        inputs = (equate(write_span(span), v) for span, v in part.list_inputs() if span.text != own)
        text = join(", ", dict.fromkeys(inputs))
    return "" if is_long(text) else text
