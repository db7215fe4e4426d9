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
    found: list[Node] = []
    for nodes in (nodes for nodes in named.values() if len({n.span.source for n in nodes}) > 1):
        theirs = [node for node in nodes if is_library(node.span.source)]
        mine = [node for node in nodes if not is_library(node.span.source)]
        kinds = {type(node) for node in theirs if any(_clashes(node, own) for own in mine)}
        found += [node for node in theirs if type(node) in kinds]  # with all its overloads
    return found


def drop_overridden(items: Sequence[Node]) -> list[Node]:
    """Return the declarations without the library's properties whose names the user has taken."""
    dropped = {id(node) for node in list_overridden(items) if isinstance(node, _PROPERTIES)}
    return [
        replace(item, members=tuple(m for m in item.members if id(m) not in dropped))
        if dropped and isinstance(item, ast.Role)
        else item
        for item in items
        if id(item) not in dropped
    ]


def _list_names(items: Sequence[Node]) -> Iterator[tuple[str, Node]]:
    """Yield the global names. A role's member counts against the enum members of the prelude."""
    for item in items:
        match item:
            case ast.Guarantee(name, arguments) | ast.NoAnomaly(name, arguments):
                words = [word.span.text for word in arguments[1:]]
                yield "_".join(["no"] * isinstance(item, ast.NoAnomaly) + [name, *words]), item
            case ast.SpecName() | ast.Model():
                continue
            case _ if isinstance(ident := getattr(item, "name", None), ast.Ident):
                yield ident.text, item
        for member in item.members if isinstance(item, ast.Enum | ast.Role) else ():
            if isinstance(member, ast.Variant | ast.Formula | ast.Use):
                yield member.name.text, member
            elif isinstance(member, ast.Variable | ast.Clock):
                yield member.name.text, _RoleVariable().at(member.span)


class _RoleVariable(Node):
    """Stands for a variable of a role, which may hide a global name."""


def _clashes(theirs: Node, mine: Node) -> bool:
    match theirs, mine:
        case ast.Function(), ast.Function():
            return [p.type for p in theirs.parameters[:1]] == [p.type for p in mine.parameters[:1]]
        case ast.Guarantee() | ast.NoAnomaly(), ast.Guarantee() | ast.NoAnomaly():
            return theirs == mine
        case ast.Variant(), _:
            is_value = isinstance(mine, ast.Const | ast.Variable | _RoleVariable)
            return isinstance(mine, ast.Use | ast.ImportFile) or (
                is_value and is_prelude(theirs.span.source)
            )
        case _, ast.Use() | ast.ImportFile():
            return not isinstance(theirs, ast.Component | _RoleVariable)
    apart = (ast.Function, ast.Component, ast.EventDeclaration)  # each has names of its own
    is_same_table = all(isinstance(theirs, kind) == isinstance(mine, kind) for kind in apart)
    return is_same_table and not any(
        isinstance(one, ast.Variant | _RoleVariable) for one in (theirs, mine)
    )
