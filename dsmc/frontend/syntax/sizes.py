"""Rejects input on which later phases would spend too much time."""

from __future__ import annotations

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.interpreter import MAX_DIGITS
from dsmc.base.source import NOWHERE, Source, Span
from dsmc.frontend.sizes import TOO_LARGE
from dsmc.frontend.syntax.literals import count_digits
from dsmc.frontend.syntax.tree import Tree

#: Nested blocks and `if` statements; each `else if` is one level.
MAX_NESTING = 1000
#: The tokens of one file, including comments, spaces and line ends.
MAX_TOKENS = 500_000


def report_length(source: Source) -> Diagnostic:
    """Return the error for a file with too many tokens."""
    message = f"`{source.name}` is too large: it has more than {MAX_TOKENS:,} tokens"
    return Diagnostic(TOO_LARGE, message, NOWHERE, "", "replace repeated code with parameters")


def find_oversized(tree: Tree, source: Source) -> Diagnostic | None:
    """Return an error for a number or a statement that exceeds its limit."""
    stack = [(tree, 0)]
    while stack:
        node, depth = stack.pop()
        if depth > MAX_NESTING:
            span = Span(source, node.start, node.start + 1)
            message = f"statements are nested more than {MAX_NESTING:,} levels deep"
            return Diagnostic("D409", message, span, "", "use `match` for a long `else if` chain")
        for child in node.children:
            if isinstance(child, Tree):
                is_nested = child.rule in ("block", "if_statement")
                stack.append((child, depth + 1 if is_nested else depth))
            elif child is not None and child.type == "INT" and count_digits(child) > MAX_DIGITS:
                start = child.start_pos or 0
                digits = count_digits(child)
                message = f"this number has {digits:,} digits; the limit is {MAX_DIGITS:,}"
                return Diagnostic("D308", message, Span(source, start, start + 1), "", "")
    return None
