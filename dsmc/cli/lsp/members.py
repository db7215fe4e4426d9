"""What can follow a dot, judged by the types that declarations write out."""

from __future__ import annotations

import re
from collections.abc import Iterable
from typing import NamedTuple

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.cli.lsp.document import Document, Names
from dsmc.cli.lsp.histories import list_methods
from dsmc.cli.lsp.symbols import Symbol, contains
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.interfaces import is_public

_READABLE = ast.Variable | ast.Clock | ast.Function | ast.Use
_BUILT_IN = {
    "set": ("len",),
    "seq": ("len", "first", "last", "insert", "remove", "reverse"),
    "bag": ("len", "add", "remove", "distinct"),
    "partial_map": ("len", "keys", "get", "remove"),
    "map": (),
    "option": (),
}
_SELECTOR = r"\.\w+|\?|\[[^][]*\]"


class Members(NamedTuple):
    """The members of a type: those that the spec declares, and the names of the language's own."""

    declared: Iterable[Symbol] = ()
    built_in: Iterable[str] = ()


def select_public(names: Names, symbols: Iterable[Symbol]) -> list[Symbol]:
    """Return the symbols without the internals of components."""
    components = [
        symbol.node for symbol in names.declared if isinstance(symbol.node, ast.Component)
    ]

    def is_internal(symbol: Symbol) -> bool:
        for component in components:
            is_inside = component is not symbol.node and contains(component.span, symbol.place)
            if is_inside and not is_public(component, symbol.name):
                return True
        return False

    return [symbol for symbol in symbols if not is_internal(symbol)]


def find_members(document: Document, names: Names, word: Span) -> Members | None:
    """Return the members of what precedes the dot before a word, or None if its type is unknown."""
    line = document.read_line_before(word.start)
    path = re.search(rf"(?:(?<![\w.])|(?<=\.\.))(\w+)((?:{_SELECTOR})*)\.$", line)
    if path is None:
        return None
    types = _WrittenTypes(names, word)
    receiver = types.find_root(path[1])
    for selector in re.findall(_SELECTOR, path[2]):
        receiver = types.select(receiver, selector)
    match receiver:
        case ast.Role(name):
            own = names.list_inside(receiver)
            built_in = ["index", "up"]
            if any(isinstance(member, ast.Process) for member in receiver.members):
                built_in += ["at", "finished"]
            if path[0] == f"{name.text}.":  # the role itself, and not one of its nodes
                built_in.append("len")
            return Members(
                [symbol for symbol in own if isinstance(symbol.node, _READABLE)], built_in
            )
        case ast.History():
            return Members((), list_methods(document, word, receiver))
        case ast.Record():
            return Members(names.list_inside(receiver))
        case ast.Enum(name) if path[0] == f"{name.text}.":
            return Members(names.list_inside(receiver), ["len"])
        case ast.Enum() | ast.Symbols():
            return Members((), ["index"])
        case ast.GenericType(kind) if kind in _BUILT_IN:
            return Members((), _BUILT_IN[kind])
        case ast.RangeType() | ast.TupleType() | ast.TypeName(ast.Ident("bool")):
            return Members()
    return None


class _WrittenTypes:
    """Follows names to their types. A type is its syntax or its declaration, and None if unknown."""

    def __init__(self, names: Names, at: Span) -> None:
        self._names = names
        self._visible = {symbol.name: symbol.node for symbol in reversed(names.list_visible(at))}

    def find_root(self, name: str) -> Node | None:
        """Return the type of the first name of a path."""
        if name == "self":
            return next((n for n in self._names.enclosing if isinstance(n, ast.Role)), None)
        node = self._visible.get(name)
        domain = getattr(node, "domain", None)
        if not isinstance(domain, ast.Name):
            return self._resolve(node)
        collection = self._resolve(domain)
        if isinstance(collection, ast.GenericType):
            return self._resolve(collection.arguments[0])
        return collection

    def select(self, of: Node | None, selector: str) -> Node | None:
        """Return the type after `.name`, `.1`, `?` or `[key]`."""
        name = selector[1:]
        match of, selector[0]:
            case ast.Role() | ast.Symbols(), "." if name.isdecimal():
                return of
            case ast.History(), "[":  # the same history, for another client
                return of
            case ast.GenericType("map" | "partial_map", (_, value)), "[":
                return self._resolve(value)
            case ast.GenericType("seq"), "[" if ".." in selector:
                return of
            case ast.GenericType("seq" | "option", (item, *_)), sign:
                return self._resolve(item) if sign != "." or name in ("first", "last") else None
            case Node() as owner, ".":
                members = (
                    symbol.node for symbol in self._names.list_inside(owner) if symbol.name == name
                )
                return self._resolve(next(members, None))
        return None

    def _resolve(self, node: Node | None) -> Node | None:
        seen = set()  # an alias may refer to itself
        while id(node) not in seen:
            seen.add(id(node))
            match node:
                case ast.TypeName(name) | ast.Name(name):
                    node = self._visible.get(name.text, node)
                case ast.History():
                    break
                case _:
                    node = getattr(node, "type", node)
        return node
