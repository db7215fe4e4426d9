"""Which declarations a file sees without a qualifier, and which an instance or a named import offers."""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import Node
from dsmc.cli.lsp.symbols import Symbol, contains, list_declarations, list_labels
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.expansion.namespaces import list_included


class Imports:
    """The declarations of some `files`, by their names, as the `own` files see them."""

    def __init__(self, files: dict[str, Parsed], own: set[str]) -> None:
        self._files = files
        every = [s for file in files.values() for s in _flatten(list_declarations(file))]
        first = {_identify(symbol): symbol for symbol in reversed(every)}
        #: Of the roles that share an instance, the first one declares it.
        self.declared = [symbol for symbol in every if first[_identify(symbol)] is symbol]
        self.unqualified = self._list_around(own)

    def _list_around(self, own: set[str]) -> list[Symbol]:
        """Return the declarations of the files that are checked in one namespace with these."""
        groups = [
            {included.source.name for included in list_included(file, self._files)}
            for file in self._files.values()
        ]
        names = {name for group in groups if own & group for name in group}
        names |= {name for name in self._files if name.rpartition("/")[0] == "prelude"}
        return [symbol for symbol in self.declared if symbol.place.source.name in names]

    def list_members(self, node: Node) -> list[Symbol]:
        """Return what a `use` or an `import` qualifies; nothing for any other node."""
        if not node.span.source.name:
            return []
        file = self._files[node.span.source.name]
        if isinstance(node, ast.ImportFile):
            return self._list_file_members(node, file)
        if isinstance(node, ast.Use):
            return self._list_component_members(node, file)
        return []

    def _list_file_members(self, node: ast.ImportFile, importer: Parsed) -> list[Symbol]:
        target = self._files.get(importer.imports.get(node.path.text, ""))
        files = list_included(target, self._files) if target else []
        sources = {file.source for file in files}
        top_level = [s for s in self.declared if s.scope is None and s.place.source in sources]
        return [*top_level, *(label for file in files for label in list_labels(file))]

    def _list_component_members(self, node: ast.Use, file: Parsed) -> list[Symbol]:
        *imports, name = node.component.text.split(".")
        symbols = self._list_around({file.source.name})
        for part in imports:
            symbols = [m for s in symbols if s.name == part for m in self._list_imported(s.node)]
        for component in symbols:
            if component.name == name and isinstance(component.node, ast.Component):
                span = component.node.span
                labels = list_labels(self._files[span.source.name])
                members = [symbol for symbol in self.declared if symbol.scope == span]
                return [*members, *(label for label in labels if contains(span, label.place))]
        return []

    def _list_imported(self, node: Node) -> list[Symbol]:
        return self.list_members(node) if isinstance(node, ast.ImportFile) else []


def _identify(symbol: Symbol) -> object:
    is_instance = isinstance(symbol.node, ast.Use)
    return (symbol.name, symbol.scope, symbol.place.source) if is_instance else id(symbol)


def _flatten(symbols: Iterable[Symbol]) -> Iterator[Symbol]:
    for symbol in symbols:
        if symbol.name:
            yield symbol
        yield from _flatten(symbol.members)
