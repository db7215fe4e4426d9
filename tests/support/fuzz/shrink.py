"""Shrinks a failing spec by deleting and unwrapping parts of its syntax tree."""

from __future__ import annotations

import time

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import Source
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.format import format_source
from dsmc.frontend.syntax.parser import parse
from dsmc.frontend.syntax.trees import children, inside

_LISTS = (ast.File, ast.Role, ast.Block, ast.Faults, ast.Receive)


def shrink(text, fails, seconds):
    """Return a smaller text that `fails`, and whether the time sufficed to try every edit of it."""
    deadline, tried = time.monotonic() + seconds, set()
    has_shrunk = True
    while has_shrunk:
        has_shrunk, number = False, 0
        while number < len(candidates := list_candidates(text)):
            candidate = candidates[number]
            if time.monotonic() > deadline:
                return _format(text), False
            if candidate not in tried and fails(candidate):
                text, has_shrunk = candidate, True
            else:
                number += 1
            tried.add(candidate)
    return _format(text), True


def _format(text):
    lines = (line.strip("; ") for line in text.splitlines())
    try:
        return format_source("shrunk", "\n".join(filter(None, lines)) + "\n")
    except Mistakes:
        return text


def list_candidates(text):
    """The texts that differ by one edit, smallest first."""
    edits = (
        edit for node in inside(parse(Source("shrunk", text)).file) for edit in _list_edits(node)
    )
    found = (text[:start] + new + text[end:] for start, end, new in edits)
    return sorted((one for one in dict.fromkeys(found) if one != text), key=len)


def _list_edits(node):
    """Yield ranges of the text with their replacements."""
    start, end, text = node.span.start, node.span.end, node.span.source.text
    for part in children(node) if isinstance(node, _LISTS) else ():
        if not isinstance(part, ast.Ident | ast.Number | ast.SpecName):
            yield part.span.start, part.span.end + text.startswith(";", part.span.end), ""
    match node:
        case ast.Role(_, ast.Number(size) as count) if size > 1:
            yield count.span.start, count.span.end, str(size - 1)
        case ast.Binary(left, _, right) | ast.Conditional(_, left, right):
            yield from ((start, end, side.span.text) for side in (left, right))
        case (
            ast.IfStatement()
            | ast.Either()
            | ast.Atomic()
            | ast.Loop()
            | ast.Lock()
            | ast.TryStatement()
        ):
            blocks = (part for part in children(node) if isinstance(part, ast.Block))
            yield from ((start, end, block.span.text[1:-1]) for block in blocks)
        case ast.Message(options=options):
            yield from ((option.span.start, option.span.end, "") for option in options)
    if guard := getattr(node, "when", None):
        stop = node.body.span.start if hasattr(node, "body") else guard.span.end
        yield text.rindex("when", start, guard.span.start), stop, ""
