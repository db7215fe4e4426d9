"""Makes the parse tree of some tokens with Lark's parse table.

The tree has the shape that Lark would give it. Lark's own parser is several times slower, because it
calls a chain of callbacks and copies twelve positions for every rule.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Any, NamedTuple, TypeAlias

from lark import Lark, Token
from lark.grammar import Rule
from lark.parsers.lalr_analysis import Shift

from dsmc.base.limits import poll
from dsmc.frontend.syntax.recognize import END

#: The offset of a tree without any token.
NO_OFFSET = -1


class Tree:
    """The match of a rule. `start` and `end` are its offsets in the text.

    The outer offsets also cover what the rules around it have dropped, such as parentheses.
    """

    __slots__ = ("children", "end", "outer_end", "outer_start", "rule", "start")

    def __init__(self, rule: str, children: list[Part]) -> None:
        self.rule, self.children = rule, children
        self.start = self.end = self.outer_start = self.outer_end = NO_OFFSET


#: None stands for an optional part that is missing.
Part: TypeAlias = Tree | Token | None


class _Shape(NamedTuple):
    """How the parts of a rule become the children of its tree."""

    name: str
    #: The position of each kept part, or None for a placeholder; and whether its children replace it.
    children: list[tuple[int | None, bool]]
    #: An only child replaces the tree.
    is_inlined: bool
    #: The tree is always that of the only part. An operand passes one such rule per level of precedence.
    passes_on: bool
    #: Kept so that no other rule gets its `id`: another thread may replace it in the table.
    rule: Rule


def make_tree(lark: Lark, tokens: Sequence[Token]) -> Tree | None:
    """Return the parse tree, or None if the grammar does not accept the tokens."""
    settings = lark.parse_interactive("").parser_state.parse_conf
    table: dict[Any, dict[str, Any]] = settings.states
    states = [settings.start_state]
    parts: list[Any] = []
    shapes: dict[int, _Shape] = {}  # by `id`, because hashing a rule is slow
    for token in (*tokens, Token(END, "")):
        poll()
        kind = token.type
        while (action := table[states[-1]].get(kind)) and action[0] is not Shift:
            rule = action[1]
            shape = shapes.get(id(rule)) or shapes.setdefault(id(rule), _find_shape(rule))
            first = len(parts) - len(rule.expansion)
            if not shape.passes_on:
                parts[first:] = (_reduce(shape, parts[first:]),)
            states[first + 1 :] = (table[states[first]][rule.origin.name][1],)
            if kind == END and states[-1] == settings.end_state:
                whole: Tree = parts[-1]
                return whole
        if action is None:
            break
        states.append(action[1])
        parts.append(token)
    return None


def _find_shape(rule: Rule) -> _Shape:
    options = rule.options
    symbols = enumerate[Any](rule.expansion)
    children: list[tuple[int | None, bool]] = []
    for is_missing in options.empty_indices or [False] * len(rule.expansion):
        if is_missing:
            children.append((None, False))
            continue
        position, symbol = next(symbols)
        if not symbol.is_term:
            children.append((position, symbol.name.startswith("_")))
        elif options.keep_all_tokens or not symbol.filter_out:
            children.append((position, False))
    is_inlined = options.expand1 and not rule.alias
    passes_on = is_inlined and len(rule.expansion) == 1 and children == [(0, False)]
    name = rule.alias or options.template_source or rule.origin.name
    return _Shape(str(name), children, is_inlined, passes_on, rule)


def _reduce(shape: _Shape, parts: list[Any]) -> Part:
    """Return what stands for the parts of a rule."""
    children: list[Part] = []
    for position, is_spliced in shape.children:
        if position is None:
            children.append(None)
        elif not is_spliced:
            children.append(parts[position])
        elif children:
            children += parts[position].children
        else:
            children = parts[position].children  # a copy would make a long list quadratic
    made = children[0] if shape.is_inlined and len(children) == 1 else Tree(shape.name, children)
    if isinstance(made, Tree):
        _set_offsets(made, parts)
    return made


def _set_offsets(tree: Tree, parts: list[Any]) -> None:
    start = end = NO_OFFSET
    for part in parts:
        if type(part) is not Tree:
            if part is not None:
                start, end = part.start_pos if start == NO_OFFSET else start, part.end_pos
        elif part.start != NO_OFFSET:
            start, end = part.outer_start if start == NO_OFFSET else start, part.outer_end
    tree.outer_start, tree.outer_end = start, end
    if tree.start == NO_OFFSET:
        tree.start, tree.end = start, end
