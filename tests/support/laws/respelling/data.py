"""Rewrites that keep the values of variables in another container."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Hashable, Iterator
from itertools import combinations

from dsmc.frontend.syntax import ast
from dsmc.ir.ops import OPS
from tests.support.laws.respelling.outline import Outline, list_words
from tests.support.laws.respelling.rewrite import Change, Rewrite
from tests.support.meaning.rewrites import find_nodes, replace_node

#: What may follow a dot without being declared in the spec.
_BUILT_IN_MEMBERS = {word for row in OPS.values() for _, word in row.spellings} | {
    *("up", "at", "finished", "holder", "writer", "readers", "thread", "time", "count"),
}


class _Movable:
    """A variable whose uses can all be told from their spelling, and which no other file names."""

    def __init__(self, outline: Outline, role: ast.Role | None, variable: ast.Variable) -> None:
        self.declaration, self.name = variable, variable.name.text
        owner = role or outline.file
        callees = {id(call.function) for call in outline.find(ast.Call | ast.Fold)}
        names = (one.ident for one in find_nodes(owner, ast.Name) if id(one) not in callees)
        senders = (one.name for one in find_nodes(owner, ast.Sender) if one.name)
        members = (one.name for one in outline.find(ast.Member) if role)
        self.uses = [one for one in (*names, *senders, *members) if one.text == self.name]
        syncs = (one.name for one in find_nodes(owner, ast.Sync) if one.name)
        self.syncs = [one for one in syncs if one.text == self.name]


def _is_unambiguous(outline: Outline, role: ast.Role | None, name: str) -> bool:
    """Is every use of the name in its scope, and behind a dot, a use of the variable?"""
    if name in outline.imported_words or name in outline.list_names(ast.Variant | ast.Function):
        return False
    callables = find_nodes(role or outline.file, ast.Function | ast.Procedure)
    if any(parameter.name.text == name for one in callables for parameter in one.parameters):
        return False
    if role is None:
        return outline.list_names(ast.Variable).count(name) == 1
    if name in list_words(*outline.find(ast.FaultClause)):
        return False
    members = [one for one in outline.find(ast.Member) if one.name.text == name]
    fields = (field.name.text for record in outline.find(ast.Record) for field in record.fields)
    others = {*fields, *_BUILT_IN_MEMBERS, *outline.list_names(ast.Procedure | ast.Clock)}
    instances = set(outline.list_names(ast.Use | ast.History))
    return not members or (
        outline.list_names(ast.Variable).count(name) == 1
        and name not in others
        and instances.isdisjoint(list_words(*members))
    )


def _can_move(outline: Outline, variable: ast.Variable) -> bool:
    """Has it one initial value, which needs no other variable, and the type that is written?"""
    if variable.start is None:
        return True
    if not isinstance(variable.start, ast.StartsAs):
        return False
    is_map = isinstance(variable.type, ast.GenericType) and variable.type.name == "map"
    is_partial = isinstance(variable.start.value, ast.SetValue) and (
        is_map or isinstance(variable.type, ast.TypeName)
    )
    return not is_partial and not outline.uses(variable.start, outline.variables)


def _list_groups(
    outline: Outline, classify: Callable[[ast.Variable], Hashable | None]
) -> Iterator[list[_Movable]]:
    """Yield each variable alone, and each pair that has the same owner, storage and class.

    A variable without a class stays. A buffered one that is synced by name has no partner, because the
    `sync` would then cover both. Nor has a ghost in a spec with transactions, which defer the updates of
    whole ghosts. A refinement maps variables by name, so none moves in a spec that has one.
    """
    if outline.mentions("refines"):
        return
    alike = defaultdict(list)
    for role in (None, *outline.roles):
        for one in role.members if role else outline.file.items:
            if not isinstance(one, ast.Variable) or (kind := classify(one)) is None:
                continue
            if _can_move(outline, one) and _is_unambiguous(outline, role, one.name.text):
                movable = _Movable(outline, role, one)
                yield [movable]
                if not movable.syncs and not (one.storage == "ghost" and outline.has_transactions):
                    alike[id(role), one.storage, type(one), one.start is None, kind].append(movable)
    for variables in alike.values():
        yield from map(list, combinations(variables, 2))


def _move(group: list[_Movable], name: str, of: str, start: str, places: list[str]) -> Change:
    """Declare one variable in place of a group, each of which becomes one of its `places`."""
    first, *rest = (one.declaration for one in group)
    storage = first.span.text[: first.name.span.start - first.span.start]
    declaration = f"{storage}{name}: {of}" + (f" = {start}" if first.start else "")
    change = [replace_node(first, declaration), *(replace_node(one, "") for one in rest)]
    for variable, place in zip(group, places, strict=True):
        change += [replace_node(use, place) for use in variable.uses]
        change += [replace_node(use, name) for use in variable.syncs]
    return change


def _list_starts(group: list[_Movable]) -> list[str]:
    starts = (one.declaration.start for one in group)
    return [start.span.text.removeprefix("=").strip() for start in starts if start]


def move_into_record(outline: Outline) -> Iterator[Change]:
    """One or two variables, but no timers, become the fields of a record."""

    def classify(variable: ast.Variable) -> str | None:
        may_tear = variable.storage == "buffered" and outline.mentions("torn")  # a record would not
        return None if may_tear or isinstance(variable, ast.Timer) else "any"

    name, record = outline.new_name, outline.new_name.capitalize()
    for group in _list_groups(outline, classify):
        fields = ", ".join(f"{one.name}: {one.declaration.type.span.text} " for one in group)
        start = f"{record}({', '.join(_list_starts(group))})"
        change = _move(group, name, record, start, [f"{name}.{one.name}" for one in group])
        yield [*change, outline.declare(f"record {record} {{ {fields}}}")]


def move_into_map(outline: Outline) -> Iterator[Change]:
    """One or two variables of one type become the entries of a map. A timer must be an integer."""

    def classify(variable: ast.Variable) -> str | None:
        is_allowed = not isinstance(variable, ast.Timer) or isinstance(variable.type, ast.RangeType)
        return variable.type.span.text if is_allowed else None

    name = outline.new_name
    for group in _list_groups(outline, classify):
        of = f"map<0..{len(group) - 1}, {group[0].declaration.type.span.text} >"
        entries = ", ".join(f"{key}: {start}" for key, start in enumerate(_list_starts(group)))
        yield _move(group, name, of, f"[{entries}]", [f"{name}[{n}]" for n in range(len(group))])


REWRITES = (
    Rewrite("record-fields", move_into_record, rate=0.6),
    Rewrite("map-entries", move_into_map, rate=0.6),
)
