"""What can be assigned to."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.candidates import list_assignable
from dsmc.frontend.typecheck.conversion import POISON
from dsmc.frontend.typecheck.elsewhere import a_value
from dsmc.frontend.typecheck.expressions import partial_maps, variables
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.system import Storage


def resolve(scope: Scope, target: ast.Expr, env: Env) -> x.Expr | None:
    """The target of an assignment, as the expression that reads it; None after an error."""
    match target:
        case ast.Name(ident):
            return _named(scope, ident, env)
        case ast.Member(ast.OwnNode(), name) if env.me is not None and env.role is not None:
            return _of_own_node(scope, name, env)
        case ast.Member(of, name):
            return _field(scope, of, name, env)
        case ast.Index(of, key):
            return _entry(scope, of, key, env, target.span)
        case _:
            scope.problems.add(
                "D320",
                target.span,
                "cannot assign to this expression",
                help="assign to a variable, a field or a map entry",
            )
            return None


def _named(scope: Scope, ident: ast.Ident, env: Env) -> x.Expr | None:
    if ident.text in env.mutable:
        return replace(env.names[ident.text]).at(ident.span)
    if ident.text in env.names:
        if ident.text in scope.forgiven:
            return None  # it may hide the variable that is meant, and that has been reported
        scope.problems.add(
            "D321",
            ident.span,
            f"cannot assign to the local name `{ident.text}`",
            help="declare a mutable local with `var name = …`",
        )
        return None
    if env.role is not None and variables.of_role(scope, env.role, ident.text) is not None:
        return _of_own_node(scope, ident, env)
    declared = scope.declared.get(ident.text)
    match declared.node if declared else None:
        case ast.Variable():
            variable = variables.shared(scope, ident.text)
            return x.Global(variable.name, variable.type).at(ident.span)
        case None if ident.text not in scope.members:
            known = list_assignable(scope, env)
            scope.unknown(ident.text, ident.span, "variable", known, help=a_value(ident.text))
        case ast.Role():
            help = (
                "a node assigns only its own variables, by their bare names; send others a message"
            )
            scope.problems.add("D320", ident.span, f"`{ident.text}` is not a variable", help=help)
        case _:
            scope.problems.add("D320", ident.span, f"`{ident.text}` is not a variable")
    return None


def _of_own_node(scope: Scope, name: ast.Ident, env: Env) -> x.Expr | None:
    assert env.role is not None
    assert env.me is not None
    declared = scope.role_members.get(env.role.name, {}).get(name.text)
    if declared is not None and isinstance(declared.node, ast.Clock):
        scope.problems.add(
            "D322", name.span, "cannot assign to a clock: only the environment advances it"
        )
        return None
    variable = variables.of_role(scope, env.role, name.text)
    if variable is None:
        known = scope.role_members.get(env.role.name, {})
        scope.unknown(name.text, name.span, f"variable of `{env.role.name}`", known)
        return None
    if isinstance(variable.type, t.Map) and isinstance(variable.type.value, t.Unknown):
        return None
    return s.Place(x.Global(variable.name, variable.type), (s.Key(env.me),)).value.at(name.span)


def _field(scope: Scope, of: ast.Expr, name: ast.Ident, env: Env) -> x.Expr | None:
    if _is_other_node(scope, of, env):
        _refuse_other_node(scope, name)
        return None
    inside = resolve(scope, of, env)
    if inside is None or isinstance(inside.type, t.Unknown):
        return None
    match inside.type:
        case t.Record(_, fields) if not t.is_sparse(inside.type):
            for index, (field, kind) in enumerate(fields):
                if field == name.text:
                    return x.Field(inside, 0, index, kind).at(name.span)
            known = [field for field, _ in fields]
            scope.unknown(name.text, name.span, f"field of `{inside.type.name}`", known, few=True)
        case t.Role() | t.NodeId():
            _refuse_other_node(scope, name)
        case _:
            scope.problems.add("D320", name.span, f"`{t.show(inside.type)}` has no fields")
    return None


def _refuse_other_node(scope: Scope, name: ast.Ident) -> None:
    scope.problems.add(
        "D501", name.span, f"only its own node can change `{name.text}`",
        label="this variable is private to its node", help="send a message, or use a top-level `var`",
    )  # fmt: skip


def _is_other_node(scope: Scope, of: ast.Expr, env: Env) -> bool:
    match of:
        case ast.Name(ident):
            found = env.names.get(ident.text)
            return found is not None and isinstance(found.type, t.Role | t.NodeId)
        case ast.Numbered(ast.Name(ident), _):
            return any(role.name == ident.text for role in scope.roles)
        case _:
            return False


def _entry(scope: Scope, of: ast.Expr, key: ast.Expr, env: Env, span: Span) -> x.Expr | None:
    inside = resolve(scope, of, env)
    if inside is None or isinstance(inside.type, t.Unknown):
        return None
    match inside.type:
        case t.Map(wanted, value):
            index = expressions.check(scope, key, env, wanted, "the key")
            if index == POISON:
                return None
            entry = x.Apply(Op.GET, (inside, index), value).at(span)
            return partial_maps.unwrap(entry) if t.is_entry(value) else entry
        case t.Seq():
            scope.problems.add(
                "D320",
                span,
                "cannot assign to this element of a sequence",
                help="assign the whole sequence: `s := s.remove(i).insert(i, x)`",
            )
        case _:
            scope.problems.add("D320", span, f"`{t.show(inside.type)}` has no entries")
    return None


def find_place(target: x.Expr) -> s.Place | None:
    """The place of a target; None if it is in a local or in an entry of a partial map."""
    step: s.Step
    match target:
        case x.Global():
            return s.Place(target).at(target.span)
        case x.Apply(Op.GET, (outer, key)):
            step = s.Key(key)
        case x.Field(outer, 0, index):
            step = s.Part(index)
        case _:
            return None
    place = find_place(outer)
    return place and s.Place(place.base, (*place.path, step)).at(target.span)


def write(scope: Scope, target: x.Expr, value: x.Expr) -> s.Statement:
    """`target := value`. A target without a place is written by replacing the value around it."""
    if place := find_place(target):
        return s.Assign(place, value)
    match target:
        case x.Apply(Op.GET, (outer, key)):
            return write(scope, outer, x.Apply(Op.PUT, (outer, key, value), outer.type))
        case x.Field(outer, case, index):
            types = enumerate(t.field_types(outer.type, case))
            fields = tuple(value if i == index else x.Field(outer, case, i, of) for i, of in types)
            whole: x.Expr = x.Make(outer.type, fields, case)
            in_entry = any(t.is_entry(part.type) for part in x.walk(outer))
            if in_entry and len(fields) == 1 and not t.is_entry(outer.type):
                # No other field is read, but a missing entry is a range error all the same.
                whole = x.Let(scope.fresh("record"), outer, whole, outer.type)
            return write(scope, outer, whole)
    assert isinstance(target, x.Local)
    return s.SetLocal(target.name, target.type, value)


def is_ghost(scope: Scope, target: x.Expr) -> bool:
    """Is the target in a ghost variable?"""
    base = next(part for part in x.walk(target) if isinstance(part, x.Global | x.Local))
    return isinstance(base, x.Global) and scope.variables[base.name].storage is Storage.GHOST
