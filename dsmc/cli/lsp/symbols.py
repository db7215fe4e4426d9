"""The names that a file declares, and where each is visible.

This works on the syntax tree, so it covers files with type errors. Declarations are recognised by
shape: a `name` field, with children in `members` or `fields`. A new kind needs no code here.
"""

from __future__ import annotations

import re
from collections.abc import Iterator

from dsmc.base.frozen import Frozen, Node
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.pattern_names import list_pattern_names
from dsmc.frontend.typecheck.traffic import children, inside


class Symbol(Frozen):
    """A declaration or a local name. `name` is empty for a handler or another anonymous block."""

    name: str
    place: Span
    node: Node
    #: Where the name needs no qualifier; None for everywhere.
    scope: Span | None
    doc: str = ""
    owner: str = ""
    members: tuple[Symbol, ...] = ()

    @property
    def signature(self) -> str:
        """The text of the declaration, without its statements or members."""
        span = self.node.span
        for child in children(self.node):
            if isinstance(child, ast.Block):
                return span.source.text[span.start : child.span.start].rstrip()
        if isinstance(
            self.node, ast.Role | ast.Component | ast.Side | ast.Model | ast.Scenario | ast.Faults
        ):
            return span.text.partition("{")[0].rstrip()
        indent = span.source.position(span.start)[1] - 1
        return re.sub(rf"\n {{0,{indent}}}", "\n", span.text)

    def is_visible(self, at: Span) -> bool:
        """Return whether the bare name is in scope at a place."""
        return self.scope is None or contains(self.scope, at)


def contains(outer: Span, inner: Span) -> bool:
    """Return whether one span lies within another."""
    return outer.source is inner.source and outer.start <= inner.start and inner.end <= outer.end


def list_declarations(parsed: Parsed) -> tuple[Symbol, ...]:
    """Return the top-level declarations of a file, each with its members."""
    roles = {item.name.text for item in parsed.file.items if isinstance(item, ast.Role)}

    def declare(nodes: tuple[Node, ...], scope: Span | None, owner: str) -> Iterator[Symbol]:
        for item in nodes:
            node = item.member if isinstance(item, ast.Shared) else item
            if isinstance(node, ast.Broken):
                continue
            ident = getattr(node, "name", node)
            name, place = (ident.text, ident.span) if type(ident) is ast.Ident else ("", node.span)
            inner = scope if isinstance(node, ast.Enum | ast.Side) else node.span
            members = (
                *declare(getattr(node, "members", ()), inner, name),
                *declare(getattr(node, "fields", ()), NOWHERE, name),
            )
            is_apart = isinstance(node, ast.SpecName | ast.Model | ast.EventDeclaration)
            visible = NOWHERE if is_apart else scope
            if isinstance(node, ast.Formula | ast.Use) and owner in roles:
                visible = None  # faults and models name it even if it stands in a role
            yield Symbol(name, place, node, visible, parsed.doc(item), owner, members)

    return tuple(declare(parsed.file.items, None, ""))


def list_labels(parsed: Parsed) -> Iterator[Symbol]:
    """Yield the statement labels, to which properties, faults and scenarios refer."""
    for node in inside(parsed.file):
        if isinstance(node, ast.Labelled):
            place = node.span._replace(end=node.span.start + len(node.label))
            yield Symbol(node.label, place, node, None)


#: The nodes that list the names of the patterns inside them.
_ARM_PATTERN = ast.ConstructorPattern | ast.OrPattern
_DESTRUCTURING = ast.Let | _ARM_PATTERN | ast.NamedArgument


def list_locals(node: Node, around: Span) -> Iterator[Symbol]:
    """Yield the names bound in a node that is part of the construct `around`, in source order."""
    names, scope = _find_bindings(node, around)
    yield from (Symbol(name.text, name.span, node, scope) for name in names if name.text != "_")
    if not isinstance(node, ast.Comprehension | ast.Labelled):
        around = node.span
    for child in children(node):
        is_listed = isinstance(child, _ARM_PATTERN) and isinstance(node, _DESTRUCTURING)
        if not is_listed and child not in getattr(node, "fields", ()):
            yield from list_locals(child, around)


def _find_bindings(node: Node, around: Span) -> tuple[tuple[ast.Ident, ...], Span]:
    """Return the names that a node itself binds, and the span in which they are visible."""
    match node:
        case ast.Let():
            return tuple(list_pattern_names(node)), around._replace(start=node.span.end + 1)
        case ast.LocalValue(name=name) | ast.LocalVariable(name=name):
            return (name,), around._replace(start=node.span.end + 1)
        case ast.Pick(name=name):
            return (name,), node.span.to(around)
        case ast.Binder(names=names):
            return names, around
        case ast.Param() | ast.Answer() | ast.Sender():
            return (node.name,) if node.name else (), around
        case _ if isinstance(node, ast.Pattern | _ARM_PATTERN):
            return tuple(list_pattern_names(node)), around
        case ast.ForStatement(name=name):
            return (name,), node.span
    generic = (*getattr(node, "type_parameters", ()), *getattr(node, "parameters", ()))
    candidates = (*generic, getattr(node, "bound", None))
    return tuple(name for name in candidates if isinstance(name, ast.Ident)), node.span
