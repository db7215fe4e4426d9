"""Primes are part of a name only in `expect assert_line_3' holds`, where a generated property has them."""

from __future__ import annotations

from collections.abc import Sequence

from lark import Token

_BEFORE = ["EXPECT", "SPACE", "NAME"]
_OUTCOMES = ("holds", "violated", "unknown", "tolerates", "never")


def join_primes(tokens: Sequence[Token]) -> list[Token]:
    """Return the tokens with the primes of an expected property joined to its name."""
    joined: list[Token] = []
    for place, token in enumerate(tokens):
        is_after_name = token.value == "'" and [earlier.type for earlier in joined[-3:]] == _BEFORE
        if is_after_name and _find_next_word(tokens, place) in _OUTCOMES:
            name = joined[-1].update(value=joined[-1] + token)
            name.end_pos = token.end_pos
            name.end_column = token.end_column
            joined[-1] = name
        else:
            joined.append(token)
    return joined


def _find_next_word(tokens: Sequence[Token], place: int) -> str:
    while place < len(tokens) and (tokens[place] == "'" or tokens[place].type == "SPACE"):
        place += 1
    return str(tokens[place]) if place < len(tokens) else ""
