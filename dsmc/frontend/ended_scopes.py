"""Explains an unknown name that was bound earlier in the same code, in a block that has ended."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.base.frozen import Frozen, Node, replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.syntax.trees import children, inside

_BLOCKS = {
    ast.Atomic: "an `atomic` block",
    ast.IfStatement: "a branch of an `if`",
    ast.Either: "a branch of an `either`",
    ast.ForStatement: "a `for` loop",
    ast.WhileStatement: "a `while` loop",
    ast.Loop: "a `loop`",
    ast.Lock: "a `lock` block",
    ast.TryStatement: "a `try` statement",
    ast.StatementArm: "an arm of a `match`",
    ast.MessageArm: "an arm of a `receive`",
    ast.Collect: "an arm of a `receive`",
    ast.TimeoutArm: "an arm of a `receive`",
    ast.Labelled: "a labelled statement",
}


class _Local(Frozen):
    """A name that code binds, and the construct with which it ends."""

    name: ast.Ident
    owner: Node
    end: int


def explain_ended_scope(error: Diagnostic, files: Sequence[Parsed]) -> Diagnostic | None:
    """Return the error of an unknown name with the place that bound it, or None if there is none."""
    use = error.span
    local = _find_ended_local(use, files)
    if local is None:
        return None
    where = _BLOCKS.get(type(local.owner), "a block")
    help = (
        f"`{use.text}` was bound in {where} that has ended; use it there,"
        " or declare a `var` before the block and assign it inside"
    )
    return replace(error, help=help, notes=(Note(local.name.span, "bound here"),))


def _find_ended_local(use: Span, files: Sequence[Parsed]) -> _Local | None:
    """Return the last local that has the name at a place, and whose scope has ended before it."""
    items = (item for parsed in files if parsed.source is use.source for item in parsed.file.items)
    around = [node for item in items for node in inside(item) if _contains(node.span, use)]
    outermost = next((node for node in around if isinstance(node, ast.Block)), None)
    is_name = any(isinstance(node, ast.Name) and node.span == use for node in around)
    if outermost is None or not is_name or use.text == "_":
        return None

    ended = [local for local in _list_locals(outermost, outermost) if local.end <= use.start]
    return next((local for local in reversed(ended) if local.name.text == use.text), None)


def _contains(outer: Span, inner: Span) -> bool:
    return outer.start <= inner.start and inner.end <= outer.end


def _list_locals(node: Node, parent: Node) -> Iterator[_Local]:
    """Yield the names that the statements in a node bind, outer ones first."""
    if isinstance(node, ast.Block):
        for item in node.items:
            yield from (_Local(name, parent, node.span.end) for name in _list_declared(item))
    yield from (_Local(name, node, node.span.end) for name in _list_own(node))
    for child in children(node):
        yield from _list_locals(child, node)


def _list_declared(statement: Node) -> list[ast.Ident]:
    """Return the names that a statement binds to the end of its block."""
    if isinstance(statement, ast.LocalVariable | ast.Pick):
        return [statement.name]
    return list_pattern_names(statement) if isinstance(statement, ast.Let) else []


def _list_own(node: Node) -> list[ast.Ident]:
    """Return the names that a statement or an arm binds for itself only."""
    match node:
        case ast.Labelled(_, ast.Let() | ast.Pick() as statement):
            return _list_declared(statement)
        case ast.ForStatement(name):
            return [name]
        case ast.StatementArm(pattern):
            return list_pattern_names(pattern)
        case ast.MessageArm() | ast.Collect():
            sender = getattr(node.sender, "name", None)
            collected = getattr(node, "bound", None)
            return [*list_pattern_names(node.pattern), *filter(None, (sender, collected))]
    return []
