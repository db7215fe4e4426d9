"""Quotes the fault lines and other parts of a spec, so that they are valid in a model or a flag."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import pairwise

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.layout import Layout
from dsmc.frontend.syntax.parser import tokenize
from dsmc.frontend.syntax.trees import children
from dsmc.frontend.typecheck.expansion import list_items
from dsmc.ir.names import written


def list_fault_clauses(job: Job) -> list[ast.FaultClause]:
    """Return the fault lines of the model, or else of its spec."""
    declared = [item for item in list_items(job.files) if isinstance(item, ast.Faults)]
    blocks = [job.instance.faults] if job.instance.faults else declared
    return [c for block in blocks for c in block.clauses if isinstance(c, ast.FaultClause)]


def describe_clause(
    clause: ast.FaultClause, limit: int | None = None, words: Mapping[str, str] | None = None
) -> str:
    """Return a fault line with the names that the outermost file uses, and maybe with another `limit`
    or with some `words` replaced.
    """
    changes: dict[Span, str] = {}
    for part in clause.parts:
        if isinstance(part, ast.AtMost) and limit is not None:
            changes[part.span] = f"at most {limit}"
        elif isinstance(part, ast.AtMost) and isinstance(part.limit, ast.Number):
            gap = "" if part.span.text else " "  # `set_budget` changes and adds budgets
            changes[part.span] = f"{gap}at most {part.limit.value}"
        elif isinstance(part, ast.Word) and words and part.text in words:
            changes[part.span] = words[part.text]
    unchanged = [part for part in (*clause.parts, clause.when) if part and part.span not in changes]
    for node in unchanged:
        changes.update(_list_qualified(node))
    return quote(clause, changes)


def _list_qualified(node: Node) -> Iterator[tuple[Span, str]]:
    """Yield the place and the full text of each name in a node that an instance qualifies."""
    match node:
        case ast.Word(name, ast.Number(number)) | ast.Numbered(ast.Name(ast.Ident(name)), number):
            yield node.span, f"{name}.{number}"
        case ast.Word(name) | ast.Ident(name) if "." in name:
            yield node.span, written(name)
        case _:
            for child in (node.of,) if isinstance(node, ast.Member) else children(node):
                yield from _list_qualified(child)


def quote(node: Node, changes: Mapping[Span, str] | None = None) -> str:
    """Return the source of a node on one line, without comments, with other text in some places."""
    return quote_span(node.span, changes)


def quote_qualified(node: Node) -> str:
    """Like `quote`, with the names that the outermost file uses."""
    return quote(node, dict(_list_qualified(node)))


def quote_span(place: Span, changes: Mapping[Span, str] | None = None) -> str:
    """Like `quote`, for any part of a source."""
    source, position, end = place
    replacements = _find_line_ends(place)
    replacements.update(changes or {})
    text = ""
    for span in sorted(replacements, key=lambda span: (span.start, span.end)):
        text += source.text[position : span.start] + replacements[span]
        position = span.end
    text += source.text[position:end]

    without_comments = (line.partition("#")[0] for line in text.splitlines())
    return " ".join(word for line in without_comments for word in line.split())


def _find_line_ends(span: Span) -> dict[Span, str]:
    """Return a `;` for each line break that separates two parts, such as the arms of a `match`."""
    if "\n" not in span.text:
        return {}
    ends = {}
    for last, token in pairwise(Layout().arrange(tokenize(span.source))):
        end = last.end_pos or 0
        if (
            token.type == "_SEP"
            and span.start < end < span.end
            and span.source.text[token.start_pos or 0] == "\n"
        ):
            ends[Span(span.source, end, end)] = ";"
    return ends
