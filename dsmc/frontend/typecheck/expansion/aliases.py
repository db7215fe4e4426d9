"""Finds the role for which a type argument of a component stands, before any type is checked."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import NamedTuple

from dsmc.base import budget
from dsmc.base.frozen import Node
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expansion.copying import Copier
from dsmc.frontend.typecheck.expansion.intrinsics import ComponentCopier
from dsmc.frontend.typecheck.expansion.tree import InstanceTree, UsedComponent
from dsmc.ir.names import written


class _Written(NamedTuple):
    """A type, with the arguments of the alias in which it is written."""

    type: Node
    arguments: Mapping[str, _Written]
    #: The aliases that have led here. Meeting one again is a cycle, which the type checker reports.
    entered: frozenset[str]


class TypeAliases:
    """The aliases of the files and of all instances, and the instances' type parameters, by expanded name."""

    def __init__(self, tree: InstanceTree, items: Iterable[Node]) -> None:
        self._tree = tree
        self._definitions: dict[str, tuple[tuple[ast.Ident, ...], Node]] = {}
        self._collect(items, Copier(tree, tree.resolution))

    def _collect(self, items: Iterable[Node], copier: Copier) -> None:
        for alias in (copier.copy(item) for item in items if isinstance(item, ast.TypeAlias_)):
            self._definitions[alias.name.text] = (alias.parameters, alias.type)
        for instance in copier.instances.values():
            self.set_arguments(instance, copier.copy(instance.use.arguments))
            self._collect(instance.component.members, ComponentCopier(self._tree, instance))

    def set_arguments(self, instance: UsedComponent, arguments: Iterable[Node]) -> None:
        """Give expanded arguments to the type parameters of an instance."""
        for parameter, argument in zip(instance.component.type_parameters, arguments, strict=False):
            self._definitions[instance.prefix + parameter.text] = ((), argument)

    def follow(self, instance: UsedComponent, parameter: ast.Ident) -> str:
        """Return the name of the type for which a type parameter stands, or nothing if it has no name."""
        start = ast.TypeName(ast.Ident(instance.prefix + parameter.text))
        current = _Written(start, arguments={}, entered=frozenset())
        while True:
            budget.spend(1)
            given: tuple[Node, ...] = ()
            match current.type:
                case ast.TypeName(ident) | ast.Name(ident):
                    name = ident.text
                case ast.GenericType(name, given):
                    pass
                case _:
                    return ""

            if name in current.arguments:
                current = current.arguments[name]
            elif name in self._definitions and name not in current.entered:
                parameters, meaning = self._definitions[name]
                pairs = zip(parameters, given, strict=False)
                arguments = {inner.text: current._replace(type=outer) for inner, outer in pairs}
                current = _Written(meaning, arguments, current.entered | {name})
            else:
                return "" if given else written(name)  # `Node` has a suffix if it has a namesake
