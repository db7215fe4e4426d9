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
    """Return the top-level instances of each role: those that it is passed to, or that it names, also
    in its components. All roles get one that a top-level procedure names, or that none of them needs.
    """
    uses = [item for item in items if isinstance(item, ast.Use)]
    found: dict[str, list[ast.Use]] = defaultdict(list)
    if not uses:
        return found
    everywhere = _list_names(item for item in items if isinstance(item, ast.Procedure))
    named = {r.name.text: _list_names((r,)) | everywhere for r in items if isinstance(r, ast.Role)}
    for use in uses:
        for role in named.keys() & set(list_arguments(use, space)):
            named[role].add(use.name.text)
    unneeded = {use.name.text for use in uses}
    for names in named.values():
        unneeded -= _add_needed(names, space)
    for role, names in named.items():
        needed = _add_needed(names | unneeded, space)
        found[role] = [use for use in uses if use.name.text in needed]
    return found


def list_arguments(use: ast.Use, space: Namespace) -> Iterator[str]:
    """Yield the type arguments of an instance as text, following type aliases."""
    for argument in use.arguments:
        name, seen = argument.span.text, set[str]()
        while name not in seen and (alias := space.find(name, kinds(ast.TypeAlias_))):
            assert isinstance(alias.node, ast.TypeAlias_)
            seen.add(name)
            name = alias.node.type.span.text
        yield name


def _add_needed(names: set[str], space: Namespace) -> set[str]:
    """Return the names, with the outer ones that the named instances mention or are joined to."""
    found, waiting = set(names), [space.find_namespace(name) for name in names]
    while waiting:
        inner = waiting.pop()
        if inner and len(inner.group) > 1:
            found |= {name for name in space.entries if space.find_namespace(name) in inner.group}
        if inner and inner.component and not is_prelude(inner.component.span.source):
            new = _list_names(inner.component.members) - inner.entries.keys() - found
            found |= new
            waiting += [space.find_namespace(name) for name in new]
            waiting += [entry.inner for entries in inner.entries.values() for entry in entries]
    return found


def _list_names(code: Iterable[Node]) -> set[str]:
    """Return the first part of each name in the code, except the names of fields."""
    nodes = [node for part in code for node in inside(part)]
    qualifiers = {id(node.of) for node in nodes if isinstance(node, ast.Member)}
    fields = {
        id(node.name)
        for node in nodes
        if isinstance(node, ast.Member | ast.NamedArgument | ast.Update)
        and id(node) not in qualifiers
    }
    texts = (
        node.text if isinstance(node, ast.Ident) else node.message
        for node in nodes
        if isinstance(node, ast.Ident | ast.Pattern) and id(node) not in fields
    )
    return {text.partition(".")[0] for text in texts}
