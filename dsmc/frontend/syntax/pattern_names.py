"""The names that stand in patterns, at any depth. The type checker decides which of them bind."""

from __future__ import annotations

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast


def list_pattern_names(node: Node) -> list[ast.Ident]:
    """Return the names that a `let`, an arm's pattern or a message pattern may bind, in order.

    The syntax does not tell a constructor in a message pattern from a call, whose arguments never bind.
    """
    match node:
        case ast.Ident():
            return [node]
        case ast.Name(part) | ast.SomethingPattern(part) | ast.Something(part):
            return list_pattern_names(part)
        case ast.NamedArgument(_, part):
            return list_pattern_names(part)
        case ast.Let(parts) | ast.TuplePattern(parts) | ast.TupleValue(parts):
            return [name for part in parts for name in list_pattern_names(part)]
        case ast.OrPattern(parts) | ast.Alternatives(parts):
            return [name for part in parts for name in list_pattern_names(part)]
        case ast.NamePattern(_, parts) | ast.Pattern(_, parts) | ast.Call(_, parts):
            return [name for part in parts for name in list_pattern_names(part)]
    return []
