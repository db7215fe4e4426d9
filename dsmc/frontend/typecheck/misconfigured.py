"""Constants named by `misconfigure`: role code reads them from a variable of its node."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import binding, constants, names, traffic
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.scope import CONSTANT, Env, Mode, Scope
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import internal
from dsmc.ir.faults import MISCONFIGURE
from dsmc.ir.names import CONFIGURED
from dsmc.ir.signatures import join
from dsmc.ir.system import Purpose, Start


def declare(scope: Scope, faults: ast.Faults | None) -> None:
    """Find a type for all values of each misconfigured constant, before any code is checked."""
    if faults is None:
        return
    for clause in faults.clauses:
        parts = clause.parts if isinstance(clause, ast.FaultClause) else ()
        words = [part.text for part in parts if isinstance(part, ast.Word)]
        domains = [part.domain for part in parts if isinstance(part, ast.Within)]
        if words[:1] != [MISCONFIGURE] or not domains:
            continue
        for name in words[1:]:
            if name in scope.declared and isinstance(scope.declared[name].node, ast.Const):
                _widen_type(scope, name, domains[0])


def _widen_type(scope: Scope, constant: str, domain: ast.Expr) -> None:
    """Let the type of a misconfigured constant include the values of a domain, if it can."""
    of = scope.misconfigured.get(constant) or constants.constant(scope, constant).type
    values = binding.domain(scope, domain, CONSTANT, t.Set(of)).type
    widened = join(of, values.of) if isinstance(values, t.Set | t.Bag | t.Seq) else None
    scope.misconfigured[constant] = widened or of


def check_values(scope: Scope, name: str, written: ast.Expr) -> x.Expr:
    """Return the values to which a node may switch a constant, in the type that `declare` has found."""
    of = scope.misconfigured[name]
    values = binding.domain(scope, written, CONSTANT, t.Set(of))
    if isinstance(values.type, t.Bag | t.Seq):  # a set of a large type is a bag here
        return convert(scope, values, replace(values.type, of=of), written.span, "the values")
    return convert(scope, values, t.Set(of), written.span, "the values")


def read(scope: Scope, ident: ast.Ident, env: Env) -> x.Expr:
    """Return the value of a constant, or the node's own setting if it can be misconfigured.

    Properties, assertions and ghosts always see the declared value.
    """
    value = constants.constant(scope, ident.text)
    of = scope.misconfigured.get(ident.text)
    scope.constant_uses[ident.span, ident.text] = None
    is_code = env.mode in (Mode.CODE, Mode.FUNCTION) and not env.ghost
    if of is None or env.role is None or env.me is None or not is_code or value == POISON:
        return value

    name = f"{env.role.name}.{CONFIGURED}.{ident.text}"
    start = Start(convert(scope, value, of, ident.span))
    table = internal(name, t.Map(env.role, of), None, Purpose.SETTING, ident.text)
    scope.variables[name] = replace(table, start=start, owner=env.role)
    return names.read_own(scope, scope.variables[name], env.me, env, ident.span)


def find_readers(scope: Scope, word: ast.Word) -> list[t.Role]:
    """Return the roles whose code reads a constant. Report uses that the fault would silently miss."""
    constant = word.text
    if user := _find_top_level_user(scope, constant):
        message = f"`{user}` uses `{constant}` outside a role, where it cannot be misconfigured"
        scope.problems.add("D405", word.span, message, help=f"make `{user}` a function of the role")
        return []

    readers = [
        role for role in scope.roles if f"{role.name}.{CONFIGURED}.{constant}" in scope.variables
    ]
    if not readers:
        help = "to change a size or a type, set the constant in a model"
        scope.problems.add("D405", word.span, f"no code of a role reads `{constant}`", help=help)
    return readers


def _find_top_level_user(scope: Scope, constant: str) -> str:
    """Return the name of a top-level function or constant that uses a constant, or nothing."""
    use = ast.Name(ast.Ident(constant))
    for overloads in scope.functions_named.values():
        for function in overloads:
            if use in traffic.inside(function.body) and use.ident not in function.type_parameters:
                return function.name.text
    for name, declared in scope.declared.items():
        if isinstance(declared.node, ast.Const):
            value = scope.overrides.get(name, declared.node.value)
            if value and use in traffic.inside(value):
                return name
    return ""
