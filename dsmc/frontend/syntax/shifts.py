"""The syntax of `<<` and `>>`: which `>>` is an operator, and where a shift needs parentheses."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import TypeGuard

from lark import Token

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Source, Span
from dsmc.frontend.syntax.tree import Part, Tree

SHIFTS = ("SHIFT_LEFT", "SHIFT_RIGHT")
#: These begin an operand, and never follow a type on its line.
_OPERAND_STARTS = ("INT", "NAME", "LPAR", "MINUS", "SELF", "OLD")
#: These do not stand directly inside the brackets of a type, so an earlier `<` was a comparison.
_OUTSIDE_TYPES = frozenset(
    "AND OR NOT IMPLIES IFF THEN ELSE COLON EQUAL EQUALS DIFFERS BECOMES ADDS REMOVES AT_LEAST".split()
)


def join_shifts(tokens: Sequence[Token]) -> list[Token]:
    """Return the tokens with each `>>` as one, except where it closes two types: `seq<set<T>>`."""
    joined: list[Token] = []
    open_types = [0]
    place = 0
    while place < len(tokens):
        token = tokens[place]
        place += 1
        if token.type == "MORETHAN" and _completes_shift(tokens, place, open_types[-1]):
            token = Token.new_borrow_pos("SHIFT_RIGHT", ">>", token)
            token.end_pos = tokens[place].end_pos
            token.end_column = tokens[place].end_column
            place += 1
        joined.append(token)

        # For each open bracket, count the `<` directly inside it that may have begun a type.
        match token.type:
            case "LPAR" | "LSQB" | "LBRACE":
                open_types.append(0)
            case "RPAR" | "RSQB" | "RBRACE" if len(open_types) > 1:
                open_types.pop()
            case "LESSTHAN":
                open_types[-1] += 1
            case "MORETHAN" if open_types[-1]:
                open_types[-1] -= 1
            case kind if kind in _OUTSIDE_TYPES:
                open_types[-1] = 0
    return joined


def _completes_shift(tokens: Sequence[Token], place: int, open_types: int) -> bool:
    """Does the token at a place make a shift of the `>` before it?"""
    if place == len(tokens) or tokens[place].type != "MORETHAN":
        return False
    next_kinds = (token.type for token in tokens[place + 1 : place + 3])
    following = next((kind for kind in next_kinds if kind != "SPACE"), "")
    return open_types < 2 or following in _OPERAND_STARTS


def find_ambiguous_shifts(tree: Tree, source: Source) -> Iterator[Diagnostic]:
    """Yield an error for the first shift in each expression that C and Go would group differently.

    The grammar groups as Go does, where a shift binds like `*`. In C it binds more loosely than `+`.
    """
    for expression in filter(_is_binary, _walk(tree, stops_at=_is_binary)):
        if ambiguous := list(filter(_is_ambiguous, _walk(expression))):
            first = min(ambiguous, key=lambda node: (node.end, -node.start))
            yield _report_ambiguity(first, source)


def _walk(tree: Tree, stops_at: Callable[[Tree], bool] = lambda _: False) -> Iterator[Tree]:
    """Yield the nodes of a tree, except those below a node that it `stops_at`."""
    waiting = [tree]
    while waiting:
        node = waiting.pop()
        yield node
        if not stops_at(node):
            waiting += (child for child in node.children if isinstance(child, Tree))


def _is_binary(node: Tree) -> bool:
    return node.rule.startswith("binary")


def _is_shift(part: Part) -> TypeGuard[Tree]:
    return isinstance(part, Tree) and _find_sign(part) in ("<<", ">>")


def _is_ambiguous(node: Tree) -> bool:
    return _find_sign(node) in ("+", "-", "*", "div", "mod") and any(map(_is_shift, node.children))


def _report_ambiguity(node: Tree, source: Source) -> Diagnostic:
    """Return the error for an operator with a shift as an operand, which shows both groupings."""

    def quote(first: Part, through: Part = None) -> str:
        last = through or first
        assert isinstance(first, Tree)
        assert isinstance(last, Tree)
        return " ".join(source.text[first.outer_start : last.outer_end].split())

    left, _, right = node.children
    sign = _find_sign(node)
    if _is_shift(left):  # value << count + right
        value, _, count = left.children
        shift = _find_sign(left)
        rest = f"({quote(right)})" if _is_shift(right) else quote(right)
        shift_first = f"({quote(left)}) {sign} {rest}"
        shift_last = f"{quote(value)} {shift} ({quote(count, through=right)})"
    else:  # left + value << count
        assert _is_shift(right)
        value, _, count = right.children
        shift = _find_sign(right)
        shift_first = f"{quote(left)} {sign} ({quote(right)})"
        shift_last = f"({quote(left, through=value)}) {shift} {quote(count)}"
    message = f"`{shift}` next to `{sign}` needs parentheses"
    help = f"write `{shift_first}` or `{shift_last}`"
    return Diagnostic("D108", message, Span(source, node.start, node.end), help=help)


def _find_sign(node: Tree) -> str:
    """Return the operator between the two operands of a node, or an empty string."""
    sign = node.children[1] if node.rule == "binary" else None
    return str(sign.children[0] if isinstance(sign, Tree) else sign or "")
