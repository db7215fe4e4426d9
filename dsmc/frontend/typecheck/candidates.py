"""The names that could stand in the place of an unknown one, from which a hint picks the nearest."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.scope import Declared, Env, Mode, Scope
from dsmc.ir import types as t
from dsmc.ir.ops import WRITTEN, Form
from dsmc.ir.types import Type

_NODES = t.Role | t.NodeId


def list_values(scope: Scope, env: Env, wanted: Type | None) -> list[str]:
    """Return the names of values that may have the wanted type."""
    return [name for name, of in _list_typed(scope, env) if _may_fit(of, wanted)]


def list_callables(scope: Scope, env: Env, wanted: Type | None) -> list[str]:
    """Return the names that take arguments. Only a message or a declared function gives a message."""
    names = [
        *scope.functions_named,
        *_select(scope, env, ast.Function, ast.Procedure, ast.Callback),
    ]
    if _may_fit(scope.message_type(), wanted):
        names += _select(scope, env, ast.Message)
    if wanted != scope.message_type():
        names += [*_select(scope, env, ast.Record), *scope.members]
        names += [word for form, word in WRITTEN if form is Form.FUNCTION]
        names += ["enabled", "some", "signed", "suspects"]
    return names


def list_assignable(scope: Scope, env: Env) -> list[str]:
    """Return the names that can stand before `:=`."""
    return [*env.mutable, *_select(scope, env, ast.Variable, ast.Clock)]


def _list_declared(scope: Scope, env: Env) -> list[tuple[str, Declared]]:
    own = scope.role_members.get(env.role.name, {}) if env.role else {}
    return [*scope.declared.items(), *own.items()]


def _select(scope: Scope, env: Env, *kinds: type) -> list[str]:
    return [
        name for name, declared in _list_declared(scope, env) if isinstance(declared.node, kinds)
    ]


def _list_typed(scope: Scope, env: Env) -> Iterator[tuple[str, Type | None]]:
    """Yield each value's name with its type, or with None if that has not been checked yet."""
    yield from (("true", t.BOOL), ("false", t.BOOL), ("none", t.Option(t.UNKNOWN)))
    yield from ((name, value.type) for name, value in env.names.items())
    for name, enums in scope.members.items():
        yield from ((name, scope.types.get(enum)) for enum, _ in enums)
    for name, declared in _list_declared(scope, env):
        match declared.node:
            case ast.Const():
                yield name, scope.constants[name].type if name in scope.constants else None
            case ast.Variable() | ast.Clock() if env.mode is not Mode.CONSTANT:
                yield name, _find_variable_type(scope, name, declared)
            case ast.Message():
                yield name, scope.message_type()
            case ast.Role():
                yield name, scope.node_type()
            case ast.Enum() | ast.Symbols() | ast.Record() | ast.TypeAlias_():
                yield name, t.Set(t.UNKNOWN)


def _find_variable_type(scope: Scope, name: str, declared: Declared) -> Type | None:
    """Return the type of a variable at one node, if it has been checked."""
    variable = scope.variables.get(f"{declared.role}.{name}" if declared.role else name)
    if variable is None:
        return None
    if declared.role and isinstance(variable.type, t.Map):
        return variable.type.value
    return variable.type


def _may_fit(of: Type | None, wanted: Type | None) -> bool:
    """Could a value of one type stand where another is wanted?"""
    if of is None or isinstance(of, t.Unknown):
        return True
    if isinstance(wanted, t.Bool | t.Enum | t.Message):
        return of == wanted
    if isinstance(wanted, t.Int):
        return isinstance(of, t.Int)
    if isinstance(wanted, _NODES):
        return isinstance(of, _NODES)
    return True  # for a collection or an option, an element may do as well
