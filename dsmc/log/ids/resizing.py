"""Finds the types whose values may be ids, and gives a spec another number of them."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import NamedTuple

from dsmc.base.frozen import Node, replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import children, inside, replace_nodes
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.protocol import Program
from dsmc.ir.system import System

#: The name of the symbols that replace a range which has no name.
_UNNAMED = "LoggedId"
#: Where the name of a type stands for one of its values at a time.
_USES = (ast.TypeName, ast.GenericType, ast.Binder, ast.Pick, ast.ForStatement, ast.Sender, ast.Use)
#: The declarations that do not affect which runs a spec has.
_IGNORED = (ast.Formula, ast.Final, ast.Law, ast.LeadsTo, ast.Witness, ast.Explore, ast.Model)


class IdType(NamedTuple):
    """A role, symbols or a range of integers. Resizing turns a range into symbols."""

    name: str
    declaration: ast.Role | ast.Symbols | ast.TypeAlias_ | ast.RangeType

    @property
    def title(self) -> str:
        """The type as the spec writes it."""
        return self.declaration.span.text if self.name == _UNNAMED else self.name

    def find(self, program: Program | System) -> t.Role | t.Symbols | None:
        """Return the type in a resized program, unless no event can name its values."""
        field_types = [field_type for event in program.events for _, field_type in event.fields]
        for candidate in (*program.roles, *field_types):
            if isinstance(candidate, t.Role | t.Symbols) and candidate.name == self.name:
                return candidate
        return None


def list_id_types(job: Job) -> Iterator[IdType]:
    """Yield the types whose values may be ids, the most likely first.

    These are the logged symbols, the logged ranges that index a collection, and the roles with a count.
    """
    items = [item for parsed in job.files for item in parsed.file.items]
    nodes = [node for item in items for node in inside(item)]
    events = [node for node in nodes if isinstance(node, ast.EventDeclaration)]
    logged = {field.type.span.text: field.type for event in events for field in event.fields}
    keys = _collect_key_types(items, nodes)

    declared = [item for item in items if isinstance(item, ast.Symbols | ast.TypeAlias_)]
    declared.sort(key=lambda item: item.name.text not in keys)
    for item in declared:
        name = item.name.text
        if name not in logged:
            continue
        if isinstance(item, ast.Symbols) or (isinstance(item.type, ast.RangeType) and name in keys):
            yield IdType(name, item)
    for text, field_type in logged.items():
        if isinstance(field_type, ast.RangeType) and text in keys:
            yield IdType(_UNNAMED, field_type)
    for role in items:
        if isinstance(role, ast.Role) and role.count is not None:
            yield IdType(role.name.text, role)


def _collect_key_types(items: Iterable[ast.Declaration], nodes: Iterable[Node]) -> set[str]:
    """Return the source text of each type in a collection's key or in an argument of a component."""
    keys: set[str] = set()
    for node in nodes:
        if isinstance(node, ast.GenericType) and node.name != "option":
            keys.update(part.span.text for part in inside(node.arguments[0]))
        elif isinstance(node, ast.Use):
            keys.update(part.span.text for part in inside(node))

    parts_of_keys: set[str] = set()
    for item in items:
        if isinstance(item, ast.Enum | ast.Record | ast.TypeAlias_) and item.name.text in keys:
            parts_of_keys.update(
                part.span.text for part in inside(item) if isinstance(part, ast.TypeName)
            )
    return keys | parts_of_keys


def list_id_fields(job: Job) -> dict[tuple[str, str], str]:
    """Return the type of each field that holds an id other than a node, by its event and its name."""
    titles = {
        id_type.title
        for id_type in list_id_types(job)
        if not isinstance(id_type.declaration, ast.Role)
    }
    nodes = (node for parsed in job.files for item in parsed.file.items for node in inside(item))
    return {
        (node.name.text, field.name.text): field.type.span.text
        for node in nodes
        if isinstance(node, ast.EventDeclaration)
        for field in node.fields
        if field.type.span.text in titles
    }


def list_id_actions(job: Job, system: System) -> set[int]:
    """Return the numbers of the actions that emit an event with an id other than a node."""
    declared = {event for event, _ in list_id_fields(job)}
    events = set()
    for event in system.events:
        _, _, unqualified = event.name.rpartition(".")
        has_symbol = any(isinstance(field, t.Symbols) for _, field in event.fields)
        if has_symbol or unqualified in declared:
            events.add(event.name)

    numbers = set()
    for number, action in enumerate(system.actions):
        marks = s.find_all(action.body, s.Mark)
        if any(mark.kind == s.EMIT and mark.text in events for mark in marks):
            numbers.add(number)
    return numbers


def find_total_use(job: Job, id_type: IdType) -> Node | None:
    """Return an expression that uses all ids at once, such as `majority(Order)`.

    The syntax is searched, because type checking turns such an expression into a constant.
    """
    files = (parsed.file for parsed in job.files if not is_prelude(parsed.source))
    items = (item for file in files for item in file.items if not isinstance(item, _IGNORED))
    for item in items:
        for node in inside(item):
            if isinstance(node, _USES):
                continue
            parts = inside(node) if isinstance(node, ast.Const) else children(node)
            if any(
                isinstance(part, ast.Name) and part.ident.text == id_type.name for part in parts
            ):
                return node
    return None


def resize(job: Job, id_type: IdType, size: int) -> Job:
    """Return the job with `size` ids. A range becomes symbols, and constants keep their values."""
    old = id_type.declaration
    name = ast.Ident(id_type.name).at(old.span)
    count = ast.Number(size).at(old.span)
    symbols = ast.Symbols(name, count).at(old.span)

    def find_replacement(node: Node) -> Node | None:
        if isinstance(old, ast.RangeType):
            # A range without a name is replaced wherever its bounds are written.
            match node:
                case ast.RangeType(low=old.low, high=old.high):
                    return ast.TypeName(name).at(node.span)
                case ast.Interval(low=old.low, high=old.high):
                    return ast.Name(name).at(node.span)
        elif node is old:
            return replace(old, count=count) if isinstance(old, ast.Role) else symbols
        return None

    files = [
        parsed
        if is_prelude(parsed.source)
        else replace(parsed, file=replace_nodes(parsed.file, find_replacement))
        for parsed in job.files
    ]
    if id_type.name == _UNNAMED:
        first = files[0].file
        files[0] = replace(files[0], file=replace(first, items=(*first.items, symbols)))
    # A size that `-D` gave the role would override the new one.
    given = tuple((key, value) for key, value in job.instance.constants if key.text != id_type.name)
    return replace(job, files=tuple(files), instance=replace(job.instance, constants=given))
