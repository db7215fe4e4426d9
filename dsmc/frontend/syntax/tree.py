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
        self.rule = rule
        self.children = children
        self.start = self.end = self.outer_start = self.outer_end = NO_OFFSET


#: None stands for an optional part that is missing.
Part: TypeAlias = Tree | Token | None


class _Child(NamedTuple):
    """A part of a rule that its tree keeps."""

    #: None for the placeholder of a missing optional part.
    position: int | None
    #: The children of the part take its place.
    is_spliced: bool = False


class _Shape(NamedTuple):
    """How the parts of a rule become the children of its tree."""

    name: str
    children: list[_Child]
    #: An only child replaces the tree.
    is_inlined: bool
    #: The tree is always that of the only part. An operand passes one such rule per level of precedence.
    passes_on: bool
    #: Kept so that no other rule gets its `id`: another thread may replace it in the table.
    rule: Rule


def make_tree(lark: Lark, tokens: Sequence[Token]) -> Tree | None:
    """Return the parse tree, or None if the grammar does not accept the tokens.

    This is the loop of an LR parser, whose stack is split into `states` and the `parts` between them.
    """
    settings = lark.parse_interactive("").parser_state.parse_conf
    table: dict[Any, dict[str, Any]] = settings.states
    states = [settings.start_state]
    parts: list[Any] = []
    shapes: dict[int, _Shape] = {}  # by `id`, because hashing a rule is slow
    for token in (*tokens, Token(END, "")):
        poll()
        kind = token.type
        while True:
            action = table[states[-1]].get(kind)
            if action is None:
                return None
            operation, argument = action
            if operation is Shift:
                states.append(argument)
                parts.append(token)
                break

            # Reduce: replace the parts of a rule, on top of the stack, by their tree.
            rule = argument
            shape = shapes.get(id(rule))
            if shape is None:
                shape = shapes[id(rule)] = _find_shape(rule)
            first = len(parts) - len(rule.expansion)
            if not shape.passes_on:
                parts[first:] = (_reduce(shape, parts[first:]),)
            _, next_state = table[states[first]][rule.origin.name]
            states[first + 1 :] = (next_state,)
            if kind == END and next_state == settings.end_state:
                whole: Tree = parts[-1]
                return whole
    return None


def _find_shape(rule: Rule) -> _Shape:
    """Apply Lark's conventions to a rule: `[optional]` parts, `_spliced` and `?inlined` rules, aliases."""
    options = rule.options
    symbols = enumerate[Any](rule.expansion)
    children = []
    for is_missing in options.empty_indices or [False] * len(rule.expansion):
        if is_missing:
            children.append(_Child(position=None))
            continue
        position, symbol = next(symbols)
        if not symbol.is_term:
            children.append(_Child(position, is_spliced=symbol.name.startswith("_")))
        elif options.keep_all_tokens or not symbol.filter_out:
            children.append(_Child(position))

    is_inlined = options.expand1 and not rule.alias
    passes_on = is_inlined and len(rule.expansion) == 1 and children == [_Child(position=0)]
    name = rule.alias or options.template_source or rule.origin.name
    return _Shape(str(name), children, is_inlined, passes_on, rule)


def _reduce(shape: _Shape, parts: list[Any]) -> Part:
    """Return the tree for the parts of a rule, or its only child if the rule is inlined."""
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
    result = children[0] if shape.is_inlined and len(children) == 1 else Tree(shape.name, children)
    if isinstance(result, Tree):
        _set_offsets(result, parts)
    return result


def _set_offsets(tree: Tree, parts: list[Any]) -> None:
    """Let a tree span the tokens of some parts. An inlined child changes only its outer offsets."""
    start = end = NO_OFFSET
    for part in parts:
        if type(part) is Tree:
            if part.start != NO_OFFSET:
                if start == NO_OFFSET:
                    start = part.outer_start
                end = part.outer_end
        elif part is not None:
            if start == NO_OFFSET:
                start = part.start_pos
            end = part.end_pos

    tree.outer_start = start
    tree.outer_end = end
    if tree.start == NO_OFFSET:
        tree.start = start
        tree.end = end
