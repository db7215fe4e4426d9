"""The type arguments with which a generic function takes what it is given."""

from __future__ import annotations

from typing import NamedTuple, TypeAlias

from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import sparse_sets
from dsmc.frontend.typecheck.expressions import constants, types
from dsmc.frontend.typecheck.scope import Corrected, Scope
from dsmc.ir import expr as x
from dsmc.ir import names as ir_names
from dsmc.ir import types as t
from dsmc.ir.signatures import join
from dsmc.ir.types import Type

Bindings: TypeAlias = "dict[str, Type | int]"
_Arguments: TypeAlias = "dict[str, _Argument]"


class _Argument(NamedTuple):
    """An argument of a generic record or alias, and those of the declaration in which it is written."""

    written: ast.Type | ast.Expr
    aliases: _Arguments


def fits(scope: Scope, node: ast.Function, args: list[x.Expr]) -> Bindings | None:
    """The type arguments for which the function takes these arguments; None if it does not."""
    needed = [p for p in node.parameters if p.default is None]
    if not len(needed) <= len(args) <= len(node.parameters):
        return None
    bindings: Bindings = {}
    generic = {p.text for p in node.type_parameters}
    for param, arg in zip(node.parameters, args, strict=False):
        if not _unify(scope, param.type, arg.type, generic, bindings, {}):
            return None
    return bindings if len(bindings) == len(generic) else None


def _unify(
    scope: Scope, written: ast.Type | ast.Expr, given: Type, generic: set[str],
    bindings: Bindings, aliases: _Arguments,
) -> bool:  # fmt: skip
    """Can the written type become the given one? Binds type parameters on the way.

    `aliases` are the arguments of the generic declaration whose body is being looked at.
    """
    match written, given:
        case ast.TypeName(name) | ast.Name(name), _ if name.text in aliases:
            argument = aliases[name.text]
            return _unify(scope, argument.written, given, generic, bindings, argument.aliases)
        case ast.TypeName(name) | ast.Name(name), _ if name.text in generic and not aliases:
            return _bind(bindings, name.text, given)
        case ast.RangeType(low, high), t.Int():
            return _unify_range(scope, low, high, given, generic, bindings, aliases)
        case ast.GenericType("set", (element,)), t.Record() if inner := t.element_of(given):
            return _unify(scope, element, inner, generic, bindings, aliases)
        case ast.GenericType(name, (_, _) as pair), t.Map(k, v) if ir_names.written(
            name
        ) == "partial_map" and t.is_entry(v):
            total = t.Map(k, t.parts(v)[0])
            return _unify(scope, ast.GenericType("map", pair), total, generic, bindings, aliases)
        case ast.GenericType("set" | "option" | "seq" | "bag", arguments), _:
            if type(given) is not _KINDS[written.name]:
                return False
            return _unify(scope, arguments[0], given.of, generic, bindings, aliases)
        case ast.GenericType("map", (key, value)), t.Map(k, v) if not t.is_entry(v):
            return _unify(scope, key, k, generic, bindings, aliases) and _unify(
                scope, value, v, generic, bindings, aliases
            )
        case ast.GenericType(name, arguments), _:
            return _unify_declared(scope, name, arguments, given, generic, bindings, aliases)
        case ast.TupleType(items), t.Tuple(of) if len(items) == len(of):
            return all(
                _unify(scope, i, o, generic, bindings, aliases)
                for i, o in zip(items, of, strict=True)
            )
        case ast.TypeName() | ast.Name(), _:
            wanted = types.resolve(scope, written)
            nodes = isinstance(wanted, t.Role | t.NodeId) and isinstance(given, t.Role | t.NodeId)
            return nodes or bool(join(wanted, given) or sparse_sets.join_sets([wanted, given]))
        case _:
            return False


_KINDS = {"set": t.Set, "option": t.Option, "seq": t.Seq, "bag": t.Bag}


def _bind(bindings: Bindings, name: str, given: Type) -> bool:
    known = bindings.get(name)
    if known is None or isinstance(known, int):
        bindings[name] = given
        return known is None
    joined = join(known, given)
    if joined is not None:
        bindings[name] = joined
    return joined is not None


def _unify_range(
    scope: Scope, low: ast.Expr, high: ast.Expr, given: t.Int, generic: set[str],
    bindings: Bindings, aliases: _Arguments,
) -> bool:  # fmt: skip
    name = _follow(_get_name(high), aliases)
    if name in generic:
        known = bindings.get(name, given.high)
        bindings[name] = max(known, given.high) if isinstance(known, int) else given.high
        return True
    return constants.integer(scope, low) is not None


def _follow(name: str, aliases: _Arguments) -> str:
    """Return the name that the function's own text gives as the argument for a name, if it gives one."""
    while name in aliases:
        written, aliases = aliases[name]
        name = _get_name(written)
    return "" if aliases else name


def _get_name(written: ast.Type | ast.Expr) -> str:
    match written:
        case ast.TypeName(name) | ast.Name(name):
            return name.text
    return ""


def _unify_declared(
    scope: Scope, name: str, arguments: tuple[ast.Type | ast.Expr, ...], given: Type,
    generic: set[str], bindings: Bindings, aliases: _Arguments,
) -> bool:  # fmt: skip
    declared = scope.declared.get(name)
    parameters = getattr(declared and declared.node, "parameters", ())
    inner = {p.text: _Argument(a, aliases) for p, a in zip(parameters, arguments, strict=False)}

    nested = (part for a in arguments if not isinstance(a, ast.TypeName) for part in inside(a))
    shared_names = {part.text for part in nested if isinstance(part, ast.Ident)} & generic
    if any(_follow(shared, aliases) != shared for shared in shared_names):
        scope.corrected.add(Corrected.NESTED_PARAMETER)

    match declared.node if declared else None, given:
        case ast.TypeAlias_(_, _, of), _:
            return _unify(scope, of, given, generic, bindings, inner)
        case ast.Record(_, _, fields), t.Record(full, of, base) if (base or full) == name:
            return all(
                _unify(scope, f.type, kind, generic, bindings, inner)
                for f, (_, kind) in zip(fields, of, strict=True)
            )
        case _:
            return False
