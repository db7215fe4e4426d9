"""The tables of the resolver: what a spec declares, and what each name in its text refers to."""

from __future__ import annotations

import copy
import re
from collections import defaultdict
from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Node
from dsmc.base.source import Source, Span
from dsmc.frontend.prelude.library import is_clock_library, is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.resolver.namespaces import (
    CASES,
    DATA,
    TYPES,
    Declaration,
    Namespace,
    Reference,
    clashes,
)


class Occurrence(NamedTuple):
    """A word in the text, with the declarations that it may mean."""

    place: Span
    declarations: tuple[Declaration, ...]


class Clash(NamedTuple):
    """A name with two meanings. For an ambiguous `use`, both are legal until then."""

    inner: Declaration
    outer: Declaration | None
    use: Span | None = None


class Resolution:
    """The declarations of a spec. `CodeResolver` adds the locals and the references."""

    def __init__(self, files: tuple[Parsed, ...]) -> None:
        self.files = {parsed.source.name: parsed for parsed in files}
        #: The library of clocks comes before the spec, like the built-in names.
        self.clocks = Namespace()
        #: The files of a spec share their top level.
        self.top = Namespace(self.clocks)
        #: The namespaces below the top level. Each comes after those around it.
        self.regions: list[Namespace] = []
        #: The members of all roles, and the fields of all records, variants and messages, by name.
        self.members: defaultdict[str, list[Declaration]] = defaultdict(list)
        self.fields: defaultdict[str, list[Declaration]] = defaultdict(list)
        self._clear_findings()

    def _clear_findings(self) -> None:
        #: By the `id` of the node that uses or declares a name.
        self.references: dict[int, Reference] = {}
        #: The `id` of each name that a pattern or a `leads to` binds.
        self.bound: set[int] = set()
        #: The `id` of each bare name in a pattern that is valid only as a case of the field's type.
        self.cases: set[int] = set()
        self.occurrences: list[Occurrence] = []
        self.clashes: list[Clash] = []
        #: The errors after which the spec cannot be expanded, and those for members without `self`.
        self.errors: list[Diagnostic] = []
        self.bare_members: list[Diagnostic] = []

    def branch(self) -> Resolution:
        """Return a resolution with the same declarations, for more text that refers to them."""
        other = copy.copy(self)
        other._clear_findings()
        other.regions = []
        return other

    def open(
        self,
        outer: Namespace,
        region: Span,
        owner: Node | None = None,
        files: frozenset[Source] | None = None,
    ) -> Namespace:
        """Return a new namespace inside another."""
        self.regions.append(Namespace(outer, region, owner, files))
        return self.regions[-1]

    def declare(
        self, name: ast.Ident, node: Node, home: Namespace, parent: Node | None = None
    ) -> Declaration:
        """Add a declaration to a namespace, and note the first visible one with which it clashes."""
        declaration = Declaration(name.text, name.span, node, home, parent)
        rivals = (rival for rival in home.list_visible(name.text) if clashes(declaration, rival))
        if rival := next(rivals, None):
            self.clashes.append(Clash(declaration, rival))
        elif name.text == "_" and isinstance(node, DATA | CASES | TYPES):
            self.clashes.append(Clash(declaration, None, name.span))
        home.table.setdefault(name.text, []).append(declaration)
        self.references[id(name)] = Reference((declaration,))
        self.occurrences.append(Occurrence(name.span, (declaration,)))
        return declaration

    def declare_files(self) -> None:
        """Declare the top level, and then the members of the roles, which must not clash with it."""
        in_library_order = sorted(self.files.values(), key=lambda file: not is_prelude(file.source))
        for parsed in in_library_order:
            home = self.clocks if is_clock_library(parsed.source) else self.top
            self._declare_items(list_items(parsed), home)

        roles = self.top.list_own(ast.Role)
        for role in roles:
            assert isinstance(role.node, ast.Role)
            self._declare_items(filter(_is_global, role.node.members), self.top)
        for role in roles:
            assert isinstance(role.node, ast.Role)
            role.members = self.open(self.top, role.node.span, role.node)
            own = (member for member in role.node.members if not _is_global(member))
            for member in self._declare_items(own, role.members):
                self.members[member.name].append(member)
            self._declare_labels(role.node, self.top)

    def declare_component(self, component: Declaration) -> Namespace:
        """Declare the members of a component, which sees only its own file and what that imports."""
        node = component.node
        assert isinstance(node, ast.Component)
        files = self._list_visible_files(node.span.source)
        component.members = members = self.open(self.top, node.span, node, files)
        for parameter in node.type_parameters:
            self.declare(parameter, parameter, members, node)
        for member in node.members:
            if isinstance(member, ast.Side):
                self._declare_items(member.members, members, parent=member)
            elif isinstance(member, ast.Shared):
                self._declare_items([member.member], members, parent=member)
            else:
                self._declare_items([member], members)
        self._declare_labels(node, members)
        return members

    def _declare_items(
        self, items: Iterable[Node], home: Namespace, parent: Node | None = None
    ) -> list[Declaration]:
        declared = []
        for item in items:
            name = getattr(item, "name", None)
            if isinstance(name, ast.Ident):
                declared.append(self.declare(name, item, home, parent))
            self._declare_fields(item)
            if isinstance(item, ast.Enum):
                self._declare_items(item.members, home, parent=item)
            elif home is self.top and isinstance(item, ast.Procedure | ast.Action | ast.Init):
                self._declare_labels(item, home)
        return declared

    def _declare_fields(self, owner: Node) -> None:
        for field in getattr(owner, "fields", ()):
            declaration = Declaration(field.name.text, field.name.span, field, Namespace(), owner)
            self.fields[declaration.name].append(declaration)

    def _declare_labels(self, code: Node, home: Namespace) -> None:
        for node in inside(code):
            if isinstance(node, ast.Labelled):
                place = node.span._replace(end=node.span.start + len(node.label))
                label = Declaration(node.label, place, node, home)
                home.table.setdefault(label.name, []).append(label)
                self.references[id(node)] = Reference((label,))
                self.occurrences.append(Occurrence(place, (label,)))

    def _list_visible_files(self, source: Source) -> frozenset[Source]:
        """Return a file, those that it imports, also indirectly, and the library of clocks."""
        visible = {file.source for file in self.files.values() if is_clock_library(file.source)}
        waiting = [source.name]
        while waiting:
            file = self.files.get(waiting.pop())
            if file and file.source not in visible:
                visible.add(file.source)
                waiting += file.imports.values()
        return frozenset(visible)

    def list_unseen_files(self) -> dict[Source, frozenset[Source]]:
        """Return, for each imported file, the files of the spec that it does not import itself."""
        sources = frozenset(file.source for file in self.files.values())
        imported = {name for file in self.files.values() for name in file.imports.values()}
        libraries = (source for source in sources if source.name in imported)
        return {library: sources - self._list_visible_files(library) for library in libraries}

    def find_namespace(self, place: Span) -> Namespace:
        """Return the innermost namespace around a place in the text."""
        around = (names for names in reversed(self.regions) if names.region.contains(place))
        return next(around, self.top)

    def is_broken(self, name: str) -> bool:
        """Return whether a syntax error may have hidden a declaration of the name."""
        return any(name in parsed.broken_names for parsed in self.files.values())

    def find_broken_import(self) -> Diagnostic | None:
        """Return the first syntax error in an `import`, which hides all declarations of that file."""
        for parsed in self.files.values():
            for problem in parsed.problems:
                if re.match(r"\s*import\b", parsed.source.line(problem.span.line)):
                    return problem
        return None

    def list_uses(self, declaration: Declaration) -> list[Occurrence]:
        """Return the words that may mean a declaration, its own name included."""
        return [found for found in self.occurrences if declaration in found.declarations]


def list_items(parsed: Parsed) -> Iterator[ast.Declaration]:
    """Yield the declarations of a file, except a `process` outside a role, which is ignored."""
    return (item for item in parsed.file.items if not isinstance(item, ast.Process))


def _is_global(member: Node) -> bool:
    """Faults and models name the instances and properties of a role, so these are global."""
    return isinstance(member, ast.Use | ast.Formula)
