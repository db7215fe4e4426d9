"""Explains a message option in the wrong place, such as `fair message Answer`.

An action has its modifiers first, so it is natural to write a message that way too.
"""

from __future__ import annotations

from lark import Lark, Token

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.context import find_start
from dsmc.frontend.syntax.recognize import Recognizer
from dsmc.ir.protocol import MESSAGE_OPTIONS


def explain_misplaced_option(
    lark: Lark, tokens: list[Token], at: int, source: Source
) -> Diagnostic | None:
    """Return the error of a message declaration that would be valid with its words in another order."""
    start = find_start(tokens, at)
    ends = (i for i in range(at, len(tokens)) if tokens[i].type in ("_SEP", "_RBRACE"))
    written = tokens[start : next(ends, len(tokens))]
    if "message" not in written:
        return None

    declaration, options, delay = _split(written)
    ordered = [*declaration, *options, *delay]
    kinds = ["MESSAGE", *(token.type for token in ordered[1:]), "_SEP"]
    if (
        ordered == written
        or ordered[0] != "message"
        or Recognizer(lark).read_all(kinds) < len(kinds)
    ):
        return None

    misplaced = next(token for token, right in zip(written, ordered, strict=True) if token != right)
    parts = (_quote(declaration, source), *options, _quote(delay, source))
    return Diagnostic(
        "D102",
        f"`{misplaced}` is not expected here",
        Span(source, misplaced.start_pos or 0, misplaced.end_pos or 0),
        "options follow the name and fields of a message",
        f"move it to the end of the declaration: `{' '.join(parts).strip()}`",
    )


def _split(written: list[Token]) -> tuple[list[Token], list[Token], list[Token]]:
    """Return the tokens of `message Name(fields)`, of the options, and of `delay at most …`."""
    declaration: list[Token] = []
    options: list[Token] = []
    delay: list[Token] = []

    current = declaration
    depth = 0
    for token in written:
        if token.type == "LPAR":
            depth += 1
        elif token.type == "RPAR":
            depth -= 1

        if depth == 0 and token in MESSAGE_OPTIONS:
            options.append(token)
            continue
        if depth == 0 and token.value == "message":
            current = declaration
        elif depth == 0 and token.value == "delay":
            current = delay
        current.append(token)
    return declaration, options, delay


def _quote(tokens: list[Token], source: Source) -> str:
    """Return the tokens on one line, with a space wherever the source has one before a token."""
    text = ""
    for token in tokens:
        has_space = source.text[: token.start_pos][-1:].isspace()
        text += f" {token}" if has_space else token
    return text.strip()
