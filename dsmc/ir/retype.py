"""Replacing the types of nodes throughout a tree."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, TypeVar, cast

from dsmc.base.frozen import Frozen, Node
from dsmc.ir.types import Enum, NodeId, Record, Role, Symbols, Type

T = TypeVar("T")


def retype(tree: T, roles: Mapping[Any, Type]) -> T:
    """Replace some roles, or other named types, throughout a type, an expression or a statement.

    The language's type `Node` keeps its roles, because they give its values their numbers.
    """

    def visit(part: Any) -> Any:
        if isinstance(part, Role | NodeId | Symbols | Enum | Record) and part in roles:
            return roles[part]
        if isinstance(part, tuple):
            return tuple(map(visit, part))
        if isinstance(part, NodeId) or not isinstance(part, Frozen):
            return part
        rebuilt = type(part)(*(visit(getattr(part, field)) for field in part._fields))
        if isinstance(rebuilt, Node) and isinstance(part, Node):
            return rebuilt.at(part.span)
        return rebuilt

    return cast("T", visit(tree)) if roles else tree
