"""Finds the types whose values may be ids, and gives a spec another number of them."""

from __future__ import annotations

import operator
from collections.abc import Iterator
from typing import Any, NamedTuple

from dsmc.base.frozen import Node, replace
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.traffic import children, inside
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
        fields = (of for event in program.events for _, of in event.fields)
        named = (of for of in (*program.roles, *fields) if isinstance(of, t.Role | t.Symbols))
        return next((of for of in named if of.name == self.name), None)


def list_id_types(job: Job) -> Iterator[IdType]:
    """Yield the symbols and ranges that events have and that index variables, then the counted roles."""
    items = [item for parsed in job.files for item in parsed.file.items]
    nodes = [node for item in items for node in inside(item)]
    fields = [p.type for n in nodes if isinstance(n, ast.EventDeclaration) for p in n.fields]
    logged = {field.span.text for field in fields}
    keys = {
        key.span.text
        for node in nodes
        if isinstance(node, ast.GenericType) and node.name != "option"
        for key in inside(node.arguments[0])
    }
    keys |= {key.span.text for use in nodes if isinstance(use, ast.Use) for key in inside(use)}
    keys |= {
        part.span.text
        for item in items
        if isinstance(item, ast.Enum | ast.Record | ast.TypeAlias_) and item.name.text in keys
        for part in inside(item)
        if isinstance(part, ast.TypeName)
    }
    declared = [
        item
        for item in items
        if isinstance(item, ast.Symbols)
        or (isinstance(item, ast.TypeAlias_) and isinstance(item.type, ast.RangeType))
    ]
    for item in sorted(declared, key=lambda item: item.name.text not in keys):
        if item.name.text in logged and (item.name.text in keys or isinstance(item, ast.Symbols)):
            yield IdType(item.name.text, item)
    ranges = {field.span.text: field for field in fields if isinstance(field, ast.RangeType)}
    yield from (IdType(_UNNAMED, field) for text, field in ranges.items() if text in keys)
    roles = (role for role in items if isinstance(role, ast.Role) and role.count is not None)
    yield from (IdType(role.name.text, role) for role in roles)


def list_id_fields(job: Job) -> dict[tuple[str, str], str]:
    """Return the type of each field that holds an id other than a node, by its event and its name."""
    titles = {of.title for of in list_id_types(job) if not isinstance(of.declaration, ast.Role)}
    nodes = (node for parsed in job.files for item in parsed.file.items for node in inside(item))
    return {
        (node.name.text, field.name.text): field.type.span.text
        for node in nodes
        if isinstance(node, ast.EventDeclaration)
        for field in node.fields
        if field.type.span.text in titles
    }


def find_total_use(job: Job, of: IdType) -> Node | None:
    """Return an expression such as `majority(Order)`. As a constant, it leaves no trace after checking."""
    for parsed in (parsed for parsed in job.files if not is_prelude(parsed.source)):
        for item in parsed.file.items:
            for node in () if isinstance(item, _IGNORED) else inside(item):
                parts = inside(node) if isinstance(node, ast.Const) else children(node)
                names = (part.ident.text for part in parts if isinstance(part, ast.Name))
                if not isinstance(node, _USES) and of.name in names:
                    return node
    return None


def resize(job: Job, of: IdType, size: int) -> Job:
    """Return the job with so many ids. Constants keep their values."""
    old, span = of.declaration, of.declaration.span
    name, count = ast.Ident(of.name).at(span), ast.Number(size).at(span)
    symbols = ast.Symbols(name, count).at(span)

    def rewrite(node: Any) -> Any:
        if isinstance(node, tuple):
            parts = tuple(map(rewrite, node))
            return node if all(map(operator.is_, parts, node)) else parts
        if node is old and not isinstance(old, ast.RangeType):
            return replace(old, count=count) if isinstance(old, ast.Role) else symbols
        if not isinstance(node, Node):
            return node
        if (
            isinstance(old, ast.RangeType)
            and isinstance(node, ast.RangeType | ast.Interval)
            and (node.low, node.high) == (old.low, old.high)
        ):
            return (ast.Name if isinstance(node, ast.Interval) else ast.TypeName)(name).at(
                node.span
            )
        fields = node._key(node)
        changed = rewrite(fields)  # an unchanged node keeps what is cached on it
        return node if changed is fields else type(node)(*changed).at(node.span)

    files = [
        parsed if is_prelude(parsed.source) else replace(parsed, file=rewrite(parsed.file))
        for parsed in job.files
    ]
    if of.name == _UNNAMED:
        first = files[0].file
        files[0] = replace(files[0], file=replace(first, items=(*first.items, symbols)))
    # A size that `-D` gave the role would override the new one.
    given = tuple((key, value) for key, value in job.instance.constants if key.text != of.name)
    return replace(job, files=tuple(files), instance=replace(job.instance, constants=given))
