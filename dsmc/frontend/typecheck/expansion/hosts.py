"""Decides which roles get the instances that are declared outside the roles."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck.expansion.aliases import TypeAliases
from dsmc.frontend.typecheck.expansion.tree import InstanceTree


def assign_instances(
    items: Sequence[Node], tree: InstanceTree, aliases: TypeAliases
) -> dict[str, list[ast.Use]]:
    """Return the top-level instances of each role.

    A role gets those that it is passed to, or that it names, also in its components. All roles get one
    that a top-level procedure names, or that none of them needs.
    """
    uses = [item for item in items if isinstance(item, ast.Use)]
    uses_by_role: dict[str, list[ast.Use]] = defaultdict(list)
    if not uses:
        return uses_by_role

    in_procedures = _list_named((item for item in items if isinstance(item, ast.Procedure)), tree)
    roles = [item for item in items if isinstance(item, ast.Role)]
    names_by_role = {role.name.text: _list_named([role], tree) | in_procedures for role in roles}
    for instance in (tree.roots[use.name.text] for use in uses if use.name.text in tree.roots):
        for parameter in instance.component.type_parameters:
            argument = aliases.follow(instance, parameter)
            if argument in names_by_role:
                names_by_role[argument].add(instance.name)

    unneeded = {use.name.text for use in uses}
    for names in names_by_role.values():
        unneeded -= _add_needed(names, tree)
    for role, names in names_by_role.items():
        needed = _add_needed(names | unneeded, tree)
        uses_by_role[role] = [use for use in uses if use.name.text in needed]
    return uses_by_role


def _add_needed(names: set[str], tree: InstanceTree) -> set[str]:
    """Return the names of some instances, and of those that they mention or are joined to."""
    needed = set(names)
    waiting = [tree.roots[name] for name in names if name in tree.roots]
    while waiting:
        instance = waiting.pop()
        if len(instance.group) > 1:  # such as the tables of one database
            needed |= {joined.name for joined in instance.group}
        if not instance.is_standard:
            mentioned = _list_named(instance.component.members, tree) - needed
            needed |= mentioned
            waiting += (tree.roots[name] for name in mentioned if name in tree.roots)
            waiting += instance.children.values()
    return needed


def _list_named(code: Iterable[Node], tree: InstanceTree) -> set[str]:
    """Return the instances outside components that some code names."""
    named = set()
    for node in (node for part in code for node in inside(part)):
        reference = tree.resolution.references.get(id(node))
        if reference is None:
            continue
        for first in (*reference.instances, *reference.declarations)[:1]:
            if isinstance(first.node, ast.Use) and first.home is tree.resolution.top:
                named.add(first.name)
    return named
