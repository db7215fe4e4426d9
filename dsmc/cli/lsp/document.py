"""An open file: its syntax tree, the files it uses, and what the resolver knows of its names."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Mapping
from functools import cached_property
from pathlib import Path

from dsmc.base.frozen import Node
from dsmc.base.source import Span
from dsmc.cli.lsp.symbols import Symbol, contains, describe_local, list_declared, list_labels
from dsmc.cli.lsp.users import Index
from dsmc.frontend.prelude.components import STANDARD_FILES
from dsmc.frontend.project import Job, load_draft
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.resolver import resolve
from dsmc.frontend.typecheck.resolver.namespaces import Declaration

#: The declarations whose names stand only in places of their own.
_APART = ast.SpecName | ast.Model | ast.EventDeclaration | ast.Labelled


class Document:
    """A snapshot of the file at `path`. `texts` has the editor's text of every open file."""

    def __init__(self, path: Path, texts: Mapping[Path, str], index: Index) -> None:
        self.path = path
        self.texts = texts
        self.index = index
        self.parsed, self.jobs, self.problems = load_draft(path, texts)
        self.source = self.parsed.source
        self._specs: dict[tuple[str, ...], _ResolvedSpec] = {}

    @cached_property
    def users(self) -> list[Path]:
        """The files that import this one or declare models of it, also indirectly."""
        return self.index.find_users(self.path, self.texts)

    @cached_property
    def contexts(self) -> list[Job]:
        """The jobs of other files that include this one, except those that are part of another."""
        every = (job for user in self.users for job in load_draft(user, self.texts)[1])
        jobs = [job for job in every if self.source.name in list_file_names(job)]
        parts = {name for job in jobs for name in list_file_names(job) - {str(job.path)}}
        return [job for job in jobs if job.name or str(job.path) not in parts]

    def resolve_with(self, jobs: Iterable[Job]) -> _ResolvedSpec:
        """Return the names of this file together with the files of some jobs."""
        files = {self.source.name: self.parsed}
        for job in jobs:
            files |= {parsed.source.name: parsed for parsed in job.files}
        if tuple(files) not in self._specs:
            self._specs[tuple(files)] = _ResolvedSpec(tuple(files.values()))
        return self._specs[tuple(files)]

    def open(self, path: Path) -> Document:
        """Return another file of the same snapshot."""
        return self if path == self.path else Document(path, self.texts, self.index)

    def edit(self, start: int, end: int, text: str) -> Document:
        """Return the document with a part of its text replaced."""
        edited = self.source.text[:start] + text + self.source.text[end:]
        return Document(self.path, {**self.texts, self.path: edited}, self.index)

    def read_line_before(self, offset: int) -> str:
        """Return the text from the start of the line up to an offset."""
        return self.source.text[:offset].rpartition("\n")[2]

    def find_word(self, offset: int) -> Span | None:
        """Return the possibly empty word at an offset, or None in a comment or string."""
        before = self.read_line_before(offset)
        if re.search('[#"]', re.sub('"[^"]*"', "", before)):
            return None
        backwards = re.split(r"\W", before[::-1], maxsplit=1)[0]
        forwards = re.split(r"\W", self.source.text[offset:], maxsplit=1)[0]
        return Span(self.source, offset - len(backwards), offset + len(forwards))

    def list_enclosing(self, at: Span) -> list[Node]:
        """Return the nodes around a place, from its top-level declaration inwards."""
        items = (item for item in self.parsed.file.items if contains(item.span, at))
        return [node for item in items for node in inside(item) if contains(node.span, at)]

    def find_file(self, offset: int) -> Path | None:
        """Return the file that a string at the offset names."""
        match self.list_enclosing(Span(self.source, offset, offset)):
            case [*_, ast.Quoted(text)] if os.path.isfile(path := self.path.parent / text):  # noqa: PTH113 - never raises
                return Path(os.path.normpath(path))
            case [*_, ast.Quoted(text)] if text in STANDARD_FILES:
                return Path("prelude", text)
        return None


def list_file_names(job: Job) -> set[str]:
    """Return the names of the files that make up a job's spec."""
    return {parsed.source.name for parsed in job.files}


class _ResolvedSpec:
    """The resolver's tables for some files, and the symbol for each of its declarations."""

    def __init__(self, files: tuple[Parsed, ...]) -> None:
        self.files = files
        self.resolution = resolve(files)
        self.declared = list_declared(files)
        self.labels = [label for file in files for label in list_labels(file)]
        self.meanings = dict(self.resolution.occurrences)
        self._symbols = {symbol.place: symbol for symbol in (*self.declared, *self.labels)}

    def describe(self, declarations: Iterable[Declaration]) -> list[Symbol]:
        """Return the symbols of some declarations. A repeated `use` of an instance has none."""
        symbols = []
        for declaration in declarations:
            if declaration.place in self._symbols:
                symbols.append(self._symbols[declaration.place])
            elif isinstance(declaration.node, ast.Ident) and declaration.place.source.name:
                symbols.append(describe_local(declaration))
        return symbols

    def list_members(self, node: Node) -> list[Symbol]:
        """Return what the name of a `use` qualifies; nothing for any other node."""
        reference = isinstance(node, ast.Use) and self.resolution.references.get(id(node.component))
        members = reference and reference.declarations and reference.declarations[0].members
        if not members:
            return []
        inside = members.list_own(Node)
        return self.describe(member for member in inside if not isinstance(member.node, ast.Ident))


class Names:
    """The names that code at one place can refer to."""

    def __init__(self, document: Document, at: Span) -> None:
        self._document = document
        self._at = at
        self.enclosing = document.list_enclosing(at)
        items = self.enclosing[:1]  # the top-level declaration, if the place is in one

        # Inside a model, only the files of that model count.
        models = [job for job in document.jobs for item in items if contains(item.span, job.span)]
        self._spec = document.resolve_with(models or (*document.contexts, *document.jobs))
        self.declared = self._spec.declared
        #: Inside `refines`, the declarations of the abstract spec.
        self.abstract = [s for item in items for s in _list_abstract(item, self._spec.files)]

    def resolve(self) -> list[Symbol]:
        """Return the declarations of the word here: several if only its type could decide."""
        at = self._at
        if own := [s for s in (*self.declared, *self._spec.labels) if s.place == at]:
            return own
        if self.is_abstract:
            qualifier = re.search(r"(\w+)\.$", self._document.read_line_before(at.start))
            role = qualifier[1] if qualifier else ""
            return [symbol for symbol in _named(self.abstract, at) if symbol.owner == role]
        if members := self.list_qualified():
            return _named(members, at)

        # The name of an argument or of an updated field is not looked up in the scope.
        for node in self.enclosing:
            match node:
                case (
                    ast.Call(ast.Name(ast.Ident(owner)), arguments)
                    | ast.Emit(ast.Ident(owner), arguments)
                    | ast.Pattern(owner, arguments)
                    | ast.NamePattern(owner, arguments)
                ):
                    if any(type(a) is ast.NamedArgument and a.name.span == at for a in arguments):
                        return [s for s in self.declared if (s.owner, s.name) == (owner, at.text)]
                case ast.Update(name) if name.span == at:
                    return [s for s in _named(self.declared, at) if type(s.node) is ast.Param]

        if not self.is_qualified:
            # The resolver does not read models, nor text with a syntax error.
            resolved = self._spec.describe(self._spec.meanings.get(at, ())) or self._look_up(at)
            return resolved or _named((*self._spec.labels, *self.abstract), at)
        members = _named(self.list_members(), at)
        return members or [s for s in self._look_up(at) if isinstance(s.node, ast.Function)]

    @property
    def is_abstract(self) -> bool:
        """Whether the word here is on the left side of a line of `refines`."""
        start = re.split("[{;]", self._document.read_line_before(self._at.start))[-1]
        is_left = re.fullmatch(r"\s*((const|type|hide)\s+)?(\w+(\.|,\s*))*", start) is not None
        lines = (item for node in self.enclosing[:1] for item in getattr(node, "items", ()))
        values = (getattr(item, "value", None) for item in lines)
        in_value = any(value and contains(value.span, self._at) for value in values)
        return bool(self.abstract) and is_left and not in_value

    @property
    def is_qualified(self) -> bool:
        """Whether the word here follows a dot."""
        before = self._document.read_line_before(self._at.start)
        return before.endswith(".") and not before.endswith("..")

    @property
    def depends_on_type(self) -> bool:
        """Whether the word here follows a value and a dot, where even `read` may be built in."""
        return self.is_qualified and not self.list_qualified()

    def list_qualified(self) -> list[Symbol]:
        """Return the members of the instance that the word here belongs to, if any."""
        for node in self.enclosing:
            if isinstance(node, ast.Use):
                is_setting = any(const.name.span == self._at for const in node.constants)
                if is_setting:
                    return [s for s in self._spec.list_members(node) if type(s.node) is ast.Const]

        # Follow the qualifiers before the word, as in `outer.inner.`.
        path = re.search(r"(\w+\.)*$", self._document.read_line_before(self._at.start))
        qualifiers = path[0].split(".")[:-1] if path else []
        members: list[Symbol] = []
        for name in qualifiers:
            in_scope = members or self.list_visible(self._at)
            offered = (self._spec.list_members(s.node) for s in in_scope if s.name == name)
            members = next(filter(None, offered), [])
        return members

    def list_inside(self, node: Node) -> list[Symbol]:
        """Return the members of a declaration or an instance."""
        own = [
            member for symbol in self.declared if symbol.node is node for member in symbol.members
        ]
        return own or self._spec.list_members(node)

    def list_visible(self, at: Span) -> list[Symbol]:
        """Return the names in scope, innermost first. After `emit` these are the events."""
        if re.search(r"(^|[{;:])\s*emit\s+$", self._document.read_line_before(at.start)):
            return [s for s in self.declared if isinstance(s.node, ast.EventDeclaration)]
        visible = self._spec.resolution.find_namespace(at).list_all()
        return self._spec.describe(found for found in visible if not isinstance(found.node, _APART))

    def list_members(self) -> list[Symbol]:
        """Return what can follow the dot: all members, unless the qualifier's type is written out."""
        members = [symbol for symbol in self.declared if symbol.owner]
        before = self._document.read_line_before(self._at.start)
        if qualifier := re.search(r"(?<![\w.])(?P<name>\w+)(\.\d+)?\.$", before):
            name = qualifier["name"]
            start = self._at.start - len(qualifier[0])
            owners = {name}
            if name == "self":
                owners = {node.name.text for node in self.enclosing if isinstance(node, ast.Role)}
            for symbol in self._look_up(Span(self._at.source, start, start + len(name))):
                written = getattr(symbol.node, "type", None) or getattr(symbol.node, "domain", None)
                if written:
                    owners.add(written.span.text.partition("<")[0])
            if own := [member for member in members if member.owner in owners]:
                return own
        return [member for member in members if member.scope is not None]

    def _look_up(self, word: Span) -> list[Symbol]:
        """Return the declarations of a word in the innermost scope that has any."""
        matching = _named(self.list_visible(word), word)
        return [symbol for symbol in matching if symbol.scope == matching[0].scope]


def _list_abstract(node: Node, files: Iterable[Parsed]) -> list[Symbol]:
    if not isinstance(node, ast.Refines):
        return []
    home = (parsed for parsed in files if parsed.source.name == node.span.source.name)
    abstract = (file for parsed in home for file in dict(parsed.refined).get(node.path.text, ()))
    return list_declared(abstract)


def _named(symbols: Iterable[Symbol], word: Span) -> list[Symbol]:
    return [symbol for symbol in symbols if symbol.name == word.text]
