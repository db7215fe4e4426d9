"""Decides which roles get the instances that are declared outside the roles."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from dsmc.base.frozen import Node
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.namespaces import Namespace, kinds
from dsmc.frontend.typecheck.traffic import inside


def assign_instances(items: Sequence[Node], space: Namespace) -> dict[str, list[ast.Use]]:
    """Return the top-level instances of each role.

    A role gets those that it is passed to, or that it names, also in its components. All roles get one
    that a top-level procedure names, or that none of them needs.
    """
    uses = [item for item in items if isinstance(item, ast.Use)]
    uses_by_role: dict[str, list[ast.Use]] = defaultdict(list)
    if not uses:
        return uses_by_role

    in_procedures = _list_names(item for item in items if isinstance(item, ast.Procedure))
    roles = [item for item in items if isinstance(item, ast.Role)]
    names_by_role = {role.name.text: _list_names([role]) | in_procedures for role in roles}
    for use in uses:
        for argument in _list_arguments(use, space):
            if argument in names_by_role:
                names_by_role[argument].add(use.name.text)

    unneeded = {use.name.text for use in uses}
    for names in names_by_role.values():
        unneeded -= _add_needed(names, space)
    for role, names in names_by_role.items():
        needed = _add_needed(names | unneeded, space)
        uses_by_role[role] = [use for use in uses if use.name.text in needed]
    return uses_by_role


def _list_arguments(use: ast.Use, space: Namespace) -> Iterator[str]:
    """Yield the type arguments of an instance as text, following type aliases."""
    for argument in use.arguments:
        name = argument.span.text
        seen: set[str] = set()
        while name not in seen and (alias := space.find(name, kinds(ast.TypeAlias_))):
            assert isinstance(alias.node, ast.TypeAlias_)
            seen.add(name)
            name = alias.node.type.span.text
        yield name


def _add_needed(names: set[str], space: Namespace) -> set[str]:
    """Return the names, with the outer ones that the named instances mention or are joined to."""
    needed = set(names)
    waiting = [space.find_namespace(name) for name in names]
    while waiting:
        instance = waiting.pop()
        if instance is None:
            continue
        if len(instance.group) > 1:  # such as the tables of one database
            needed |= {
                name for name in space.entries if space.find_namespace(name) in instance.group
            }
        if instance.component and not is_prelude(instance.component.span.source):
            outer_names = _list_names(instance.component.members) - instance.entries.keys()
            waiting += [space.find_namespace(name) for name in outer_names - needed]
            needed |= outer_names
            # The instances inside this one may mention outer names too.
            waiting += [entry.inner for entries in instance.entries.values() for entry in entries]
    return needed


def _list_names(code: Iterable[Node]) -> set[str]:
    """Return the first part of each name in the code, except the names of fields."""
    nodes = [node for part in code for node in inside(part)]
    # In `p.db.rows`, only `rows` is surely a field. Equal names are distinguished by identity.
    qualifiers = {id(node.of) for node in nodes if isinstance(node, ast.Member)}
    fields = {
        id(node.name)
        for node in nodes
        if isinstance(node, ast.Member | ast.NamedArgument | ast.Update)
        and id(node) not in qualifiers
    }
    names = [node.text for node in nodes if isinstance(node, ast.Ident) and id(node) not in fields]
    names += [node.message for node in nodes if isinstance(node, ast.Pattern)]
    return {name.partition(".")[0] for name in names}
