"""State variables: those that all share, and those that each node of a role has."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.expressions import types
from dsmc.frontend.typecheck.scope import Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import up_of
from dsmc.ir.system import Start, Storage, Variable


def shared(scope: Scope, name: str) -> Variable:
    """A variable declared outside of roles."""
    if name not in scope.variables:
        node = scope.declared[name].node
        assert isinstance(node, ast.Variable)
        storage = Storage.GHOST if node.storage == "ghost" else Storage.SHARED
        with scope.checking_global(f"{name}.type"):
            of = types.of_variable(scope, node.type, node.start)
        scope.variables[name] = Variable(
            name, of, storage, subject=node.instance, is_hidden=node.is_hidden
        ).at(node.name.span)
    return scope.variables[name]


def of_role(scope: Scope, role: t.Role, name: str) -> Variable | None:
    """A variable of a role's nodes, as a map from the role; None if it has none of that name."""
    key = f"{role.name}.{name}"
    if key in scope.variables:
        return scope.variables[key]
    declared = scope.role_members.get(role.name, {}).get(name)
    node = declared.node if declared else None
    match node:
        case ast.Variable(storage, ident, of, start):
            kind = Storage.VOLATILE if storage == "var" else Storage(storage)
            with scope.checking_global(f"{key}.type"):
                inner = types.of_variable(scope, of, start)
        case ast.Clock(ident, of):
            with scope.checking_global(f"{key}.type"):
                kind, inner = Storage.STABLE, types.resolve(scope, of)
        case _:
            return None
    is_hidden = isinstance(node, ast.Variable) and node.is_hidden
    scope.variables[key] = Variable(
        key, t.Map(role, inner), kind, owner=role, is_hidden=is_hidden
    ).at(ident.span)
    return scope.variables[key]


def up(scope: Scope, role: t.Role) -> Variable:
    """`p.up`: is the node running?"""
    flag = replace(up_of(role), start=Start(x.TRUE))
    return scope.variables.setdefault(flag.name, flag)


def in_turn(scope: Scope, variables: Sequence[Variable]) -> tuple[Variable, ...]:
    """In the order of the text, but what a first value is made of stands before it."""
    named = {variable.name: variable for variable in variables}
    found: dict[str, Variable] = {}

    def add(variable: Variable) -> None:
        if variable.name in scope.busy:
            told = f"the initial value of `{variable.span.text}` depends on itself"
            scope.problems.add("D204", variable.span, told)
        elif variable.name not in found:
            with scope.checking(variable.name):
                for name in _needed(variable.start):
                    if name in named:  # what the tool made up is known at once
                        add(named[name])
            found[variable.name] = variable

    for variable in variables:
        add(variable)
    return tuple(found.values())


def _needed(start: Start) -> Iterator[str]:
    """The variables that a first value is made of."""
    made = (e for e in (start.value, start.domain) if e is not None)
    return (part.name for e in made for part in x.find_all(e, x.Global))
