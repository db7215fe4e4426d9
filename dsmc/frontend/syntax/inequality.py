"""Finds the comments that may be TLA+'s inequality, as in `a # b`."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from lark import Token

from dsmc.base.source import Source, Span

HELP = "`#` begins a comment; write `!=` for inequality"
_OPERAND_ENDS = ("NAME", "INT", "SELF", "RPAR", "RSQB", "RBRACE", "QMARK")
_JOINING = (
    r"and|or|not|implies|iff|in|then|else|where|div|mod|union|minus|intersect|leads|to|if|for"
)


def find_candidates(tokens: Iterable[Token], source: Source) -> Iterator[Span]:
    """Yield each `#` that follows an operand and precedes text that reads as one."""
    previous = None
    for token in tokens:
        if token.type == "COMMENT" and previous in _OPERAND_ENDS and _is_operand(token[1:]):
            start = token.start_pos or 0
            yield Span(source, start, start + 1)
        if token.type != "SPACE":
            previous = token.type


def _is_operand(comment: str) -> bool:
    """Could a comment, up to a further `#` or the brace of a block, be an expression and not prose?"""
    code = re.split(r"#|(?<=[\w)\]]) *\{", comment, maxsplit=1)[0]
    begins_like_operand = re.match(rf" *(?!({_JOINING})\b)[\w({{\[-]", code)
    has_quotes_or_full_stop = re.search(r"[`'\"]|\. *$", code)
    if has_quotes_or_full_stop or not begins_like_operand:
        return False
    without_keywords = re.sub(rf"\b({_JOINING}|forall|exists)\b", "+", code)
    has_adjacent_words = re.search(r"\w +\w", without_keywords)
    return not has_adjacent_words


def as_inequality(text: str, sign: Span, operator: str = "!=") -> str:
    """Return the text with the operator in place of a `#`."""
    return text[: sign.start] + operator + text[sign.end :]
