"""Finds the declarations of dsmc's library that give way to the user's.

A new version may add a name to the prelude or to a shipped spec, and must not break a spec that has it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from dsmc.base.frozen import Node, replace
from dsmc.frontend.prelude.library import is_library, is_prelude
from dsmc.frontend.syntax import ast

#: No code refers to these, so one that gives way is left out.
_PROPERTIES = (ast.Formula | ast.Law | ast.LeadsTo | ast.Witness | ast.WitnessAction) | (
    ast.Scenario | ast.Refines | ast.Guarantee | ast.NoAnomaly
)


def list_overridden(items: Sequence[Node]) -> list[Node]:
    """Return the library's declarations whose names clash with the user's."""
    named: dict[str, list[Node]] = defaultdict(list)
    for name, node in _list_names(items):
        named[name].append(node)

    overridden: list[Node] = []
    for nodes in named.values():
        files = {node.span.source for node in nodes}
        if len(files) == 1:
            continue
        of_library = [node for node in nodes if is_library(node.span.source)]
        of_user = [node for node in nodes if not is_library(node.span.source)]
        clashing = [node for node in of_library if any(_clashes(node, own) for own in of_user)]
        # A function gives way together with all its overloads.
        kinds = {type(node) for node in clashing}
        overridden += [node for node in of_library if type(node) in kinds]
    return overridden


def drop_overridden(items: Sequence[Node]) -> list[Node]:
    """Return the declarations without the library's properties whose names the user has taken."""
    dropped = {id(node) for node in list_overridden(items) if isinstance(node, _PROPERTIES)}
    kept: list[Node] = []
    for item in items:
        if dropped and isinstance(item, ast.Role):
            members = tuple(member for member in item.members if id(member) not in dropped)
            kept.append(replace(item, members=members))
        elif id(item) not in dropped:
            kept.append(item)
    return kept


def _list_names(items: Sequence[Node]) -> Iterator[tuple[str, Node]]:
    """Yield each global name with its declaration, and the roles' variables, which may hide one."""
    for item in items:
        match item:
            case ast.Guarantee(name, arguments) | ast.NoAnomaly(name, arguments):
                words = [word.span.text for word in arguments[1:]]
                prefix = "no_" if isinstance(item, ast.NoAnomaly) else ""
                yield prefix + "_".join([name, *words]), item
            case ast.SpecName() | ast.Model():
                continue
            case _ if isinstance(ident := getattr(item, "name", None), ast.Ident):
                yield ident.text, item

        members = item.members if isinstance(item, ast.Enum | ast.Role) else ()
        for member in members:
            if isinstance(member, ast.Variant | ast.Formula | ast.Use):
                yield member.name.text, member
            elif isinstance(member, ast.Variable | ast.Clock):
                yield member.name.text, _RoleVariable().at(member.span)


class _RoleVariable(Node):
    """Stands for a variable of a role, which may hide a global name."""


def _clashes(library: Node, user: Node) -> bool:
    """Do a declaration of the library and one of the user conflict, given that they have one name?"""
    match library, user:
        case ast.Function(), ast.Function():  # overloads differ in their first parameter
            return _get_first_type(library) == _get_first_type(user)
        case ast.Guarantee() | ast.NoAnomaly(), ast.Guarantee() | ast.NoAnomaly():
            return library == user
        case _, ast.Use() | ast.ImportFile():
            return not isinstance(library, ast.Component | _RoleVariable)
        case ast.Variant(), _:
            is_value = isinstance(user, ast.Const | ast.Variable | _RoleVariable)
            return is_value and is_prelude(library.span.source)
        case (_RoleVariable(), _) | (_, ast.Variant() | _RoleVariable()):
            return False
    with_own_names = (ast.Function, ast.Component, ast.EventDeclaration)
    return all(isinstance(library, kind) == isinstance(user, kind) for kind in with_own_names)


def _get_first_type(function: ast.Function) -> Node | None:
    return function.parameters[0].type if function.parameters else None
