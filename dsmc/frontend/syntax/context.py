"""Syntax errors whose cause is not at the token where the parser stops.

A construct may be well formed but in the wrong block, and a line that ends in an operator takes the
next line as its operand. Both are found by parsing the same tokens in another context.
"""

from __future__ import annotations

from lark import Lark, Token

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.layout import OPERATORS
from dsmc.frontend.syntax.recognize import END, Recognizer
from dsmc.ir.faults import FAULTS

#: For each kind of block: the tokens that open it, where it is, and how to move something there.
_BLOCKS = {
    "role": (("ROLE", "NAME", "_LBRACE"), "in a role", "put it directly inside `role R { … }`"),
    "file": ((), "at the top level", "move it out of the enclosing declaration"),
    "model": (("MODEL", "NAME", "_LBRACE"), "in a model", "put it in `model name { … }`"),
    "faults": (
        ("FAULTS", "_LBRACE"),
        "in a `faults` block",
        "put it in `faults { … }`, at the top level or in a model",
    ),
    "code": (
        ("INIT", "_LBRACE"),
        "in a block of code",
        "put it in a `process { … }` of a role, a handler or an action",
    ),
}
#: With these, the mistake is more likely in the construct than in its place.
_AMBIGUOUS = ("VAR", "LET", "INIT", "ASSERT", "BROKEN")
_ASSIGNMENTS = frozenset(("BECOMES", "ADDS", "REMOVES"))
_HEAD_ENDS = ("_SEP", "_LBRACE", "_RBRACE", END)
#: The words with which a fault line can begin.
_FAULT_WORDS = tuple(name.split()[0] for name in FAULTS)


def find_start(tokens: list[Token], at: int) -> int:
    """Return the index after the last separator or opening brace before a token."""
    return next((i + 1 for i in reversed(range(at)) if tokens[i].type in ("_SEP", "_LBRACE")), 0)


def explain_misplaced(
    lark: Lark, tokens: list[Token], at: int, source: Source
) -> Diagnostic | None:
    """Return the error of a construct that another kind of block would accept.

    The parser has stopped at the token `at`. Only the head of the construct is tried in the other blocks:
    its tokens up to the first brace or the end of its line.
    """
    kinds = [*(token.type for token in tokens), END]
    start = find_start(tokens, at)
    end = next(i for i in range(start, len(kinds)) if kinds[i] in _HEAD_ENDS)
    head = kinds[start:end]
    if not head or at > end or head[0] in _AMBIGUOUS:
        return None
    if at > start and not _accepts(lark, [*kinds[:start], "NAME"]):
        return None  # this block has its own construct with the keyword, as an object has `fun`
    has_body = kinds[end] == "_LBRACE"
    if has_body and at < end and _accepts(lark, kinds[:at] + kinds[at + 1 : end + 1]):
        return None  # one word too many, such as `on` before an arm of `receive`

    construct = [*head, "_LBRACE" if has_body else "_SEP"]
    first = tokens[start]
    is_plausible = {
        "role": _is_in_role(tokens, start) or not _accepts(lark, construct),
        "faults": first in _FAULT_WORDS,
        "code": head[0] != "NAME" or not _ASSIGNMENTS.isdisjoint(head),
    }
    for block, (opening, where, help) in _BLOCKS.items():
        if is_plausible.get(block, True) and _accepts(lark, [*opening, *construct]):
            span = Span(source, first.start_pos or 0, first.end_pos or 0)
            what = "this" if first.type == "NAME" else f"`{first}`"
            return Diagnostic("D102", f"{what} belongs {where}", span, help=help)
    return None


def _accepts(lark: Lark, kinds: list[str]) -> bool:
    return Recognizer(lark).read_all(kinds) == len(kinds)


def _is_in_role(tokens: list[Token], at: int) -> bool:
    """Is the outermost block around a token that of a role?"""
    depth = 0
    is_role = False
    for i, token in enumerate(tokens[:at]):
        if token.type == "_LBRACE":
            if depth == 0:
                is_role = tokens[find_start(tokens, i)].type == "ROLE"
            depth += 1
        elif token.type == "_RBRACE":
            depth -= 1
    return is_role and depth > 0


def explain_unfinished(
    lark: Lark, tokens: list[Token], at: int, source: Source
) -> Diagnostic | None:
    """Return the error of a statement that ends in an operator, if an operand there repairs what follows."""
    kinds = [*(token.type for token in tokens), END]
    for i in range(at, find_start(tokens, at), -1):
        last = tokens[i - 1]
        is_closed = kinds[i] in ("_SEP", "_RBRACE", END)
        ends_line = is_closed or tokens[i].line != last.line
        if last.type in OPERATORS and ends_line:
            operand = ["NAME"] if is_closed else ["NAME", "_SEP"]
            repaired = [*kinds[:i], *operand, *kinds[i : at + 2]]  # to one token past the error
            if _accepts(lark, repaired):
                span = Span(source, last.start_pos or 0, last.end_pos or 0)
                label = "" if is_closed else "so the next line is read as its continuation"
                help = "add the missing right-hand side"
                return Diagnostic("D102", f"nothing follows `{last}`", span, label, help)
    return None
