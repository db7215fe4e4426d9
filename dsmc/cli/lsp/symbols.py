"""The declarations of a file, as the outline and the descriptions of names show them.

This works on the syntax tree, so it covers files with type errors. Declarations are recognised by
shape: a `name` field, with children in `members` or `fields`. A new kind needs no code here.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from dsmc.base.frozen import Frozen, Node
from dsmc.base.source import NOWHERE, Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import children, inside
from dsmc.frontend.typecheck.resolver.namespaces import Declaration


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


def describe_local(local: Declaration) -> Symbol:
    """Return the symbol of a parameter or a local, whose node is the part of its construct that binds it."""
    construct = local.parent or local.node
    parts = (getattr(construct, field, None) for field in ("pattern", "sender"))
    binding = next((part for part in parts if part and contains(part.span, local.place)), construct)
    return Symbol(local.name, local.place, binding, local.home.region)


def list_declared(files: Iterable[Parsed]) -> list[Symbol]:
    """Return the named declarations of some files, at any depth. The first `use` declares an instance."""
    symbols = []
    instances = set()
    for symbol in (symbol for file in files for symbol in _flatten(list_declarations(file))):
        if isinstance(symbol.node, ast.Use):
            instance = (symbol.name, symbol.scope, symbol.place.source)
            if instance in instances:
                continue
            instances.add(instance)
        symbols.append(symbol)
    return symbols


def _flatten(symbols: Iterable[Symbol]) -> Iterator[Symbol]:
    for symbol in symbols:
        if symbol.name:
            yield symbol
        yield from _flatten(symbol.members)
