"""The members of components that hints and completion offer. A spec may still name the others."""

from __future__ import annotations

from dsmc.frontend.prelude.components import COMPONENTS
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside


def describe_operations(component: ast.Component, instance: str) -> str:
    """Return a hint that lists the public procedures of an instance, if it has any."""
    names = (node.name.text for node in inside(component) if isinstance(node, ast.Procedure))
    listed = ", ".join(f"`{name}`" for name in dict.fromkeys(names) if is_public(component, name))
    return listed and f"the operations of `{instance}` are {listed}"


def is_public(component: ast.Component, name: str) -> bool:
    """Return whether a name is meant for a component's users: in a user's own, all but its parameters."""
    if is_prelude(component.span.source):
        return name in COMPONENTS[component.name.text].documented.split()
    return all(parameter.text != name for parameter in component.type_parameters)
