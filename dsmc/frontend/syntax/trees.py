"""Lists and replaces the nodes of a syntax tree."""

from __future__ import annotations

import operator
from collections.abc import Callable, Iterator
from typing import Any

from dsmc.base.budget import spend
from dsmc.base.frozen import Node, cache_on_node, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed


def replace_nodes(tree: Any, find_replacement: Callable[[Node], Node | None]) -> Any:
    """Replace the outermost nodes that have a replacement, in a node, a parsed file or a tuple of them.

    A parsed file includes the specs that it refines. Unchanged nodes stay the same objects, and so keep
    their caches.
    """
    if isinstance(tree, tuple):
        parts = tuple(replace_nodes(part, find_replacement) for part in tree)
        return tree if all(map(operator.is_, parts, tree)) else parts
    if isinstance(tree, Parsed):
        file, refined = replace_nodes((tree.file, tree.refined), find_replacement)
        return replace(tree, file=file, refined=refined)
    if not isinstance(tree, Node):
        return tree
    if replacement := find_replacement(tree):
        return replacement

    fields = tuple(getattr(tree, field) for field in tree._fields)
    new_fields = replace_nodes(fields, find_replacement)
    return tree if new_fields is fields else type(tree)(*new_fields).at(tree.span)


def inside(node: Node) -> Iterator[Node]:
    """A node of the syntax tree and all nodes in it."""
    return iter((node, *_list_descendants(node)))


@cache_on_node
def _list_descendants(node: Node) -> list[Node]:
    found, waiting = [], children(node)[::-1]
    while waiting:
        found.append(part := waiting.pop())
        if type(part) in (ast.Procedure, ast.Function):  # roles share those of a component
            found += _list_descendants(part)
        elif type(part) is ast.Ident:  # the most frequent node has no children
            spend()
        else:
            waiting += children(part)[::-1]
    return found


def children(node: Node) -> list[Node]:
    """Return the nodes directly in a node of the syntax tree."""
    spend()
    found = []
    for value in node._key(node):
        if isinstance(value, Node):
            found.append(value)
        elif isinstance(value, tuple):
            found += [child for child in value if isinstance(child, Node)]
    return found
