"""Replaces nodes in a syntax tree."""

from __future__ import annotations

import operator
from collections.abc import Callable
from typing import Any

from dsmc.base.frozen import Node, replace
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
