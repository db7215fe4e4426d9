"""Constants named by `misconfigure`: role code reads them from a variable of its node."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import Node, replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck.conversion import POISON, convert
from dsmc.frontend.typecheck.expressions import binding, constants, names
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
    for word, domain in _list_targets(scope, faults):
        _widen_type(scope, word.text, domain)


def _list_targets(scope: Scope, faults: ast.Faults | None) -> Iterator[tuple[ast.Word, ast.Expr]]:
    """Yield each constant that a `misconfigure` line names, with the values after its `in`."""
    for clause in faults.clauses if faults else ():
        parts = clause.parts if isinstance(clause, ast.FaultClause) else ()
        words = [part for part in parts if isinstance(part, ast.Word)]
        domains = [part.domain for part in parts if isinstance(part, ast.Within)]
        if not (words and words[0].text == MISCONFIGURE and domains):
            continue
        for word in words[1:]:
            declared = scope.declared.get(word.text)
            if declared and isinstance(declared.node, ast.Const):
                yield word, domains[0]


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
    if env.computes and env.role is None:
        scope.top_level_users.setdefault(ident.text, env.computes)

    is_code = env.mode in (Mode.CODE, Mode.FUNCTION) and not env.ghost
    if of is None or env.role is None or env.me is None or not is_code or value == POISON:
        return value

    name = f"{env.role.name}.{CONFIGURED}.{ident.text}"
    start = Start(convert(scope, value, of, ident.span))
    table = internal(name, t.Map(env.role, of), None, Purpose.SETTING, ident.text)
    scope.variables[name] = replace(table, start=start, owner=env.role)
    return names.read_own(scope, scope.variables[name], env.me, env, ident.span)


def find_readers(scope: Scope, word: ast.Word) -> list[t.Role]:
    """Return the roles whose code reads a constant. Report it if the fault could have no effect."""
    constant = word.text
    readers = [
        role for role in scope.roles if f"{role.name}.{CONFIGURED}.{constant}" in scope.variables
    ]
    if not (readers or _find_top_level_user(scope, constant)):
        help = "to change a size or a type, set the constant in a model"
        scope.problems.add("D405", word.span, f"no code of a role reads `{constant}`", help=help)
    return readers


def check_top_level_users(scope: Scope, faults: ast.Faults | None) -> None:
    """Report the uses that `misconfigure` would silently miss. All expressions must have been checked."""
    for word, _ in _list_targets(scope, faults):
        if user := _find_top_level_user(scope, word.text):
            message = (
                f"`{user}` uses `{word.text}` outside a role, where it cannot be misconfigured"
            )
            help = f"make `{user}` a function of the role"
            scope.problems.add("D405", word.span, message, help=help)


def _find_top_level_user(scope: Scope, constant: str) -> str:
    """Return the name of a top-level function or constant that uses a constant, or nothing."""
    if constant in scope.top_level_users:
        return scope.top_level_users[constant]

    # A type is checked without the environment around it, so only its place shows whose it is.
    places = [place for place, name in scope.constant_uses if name == constant]
    for user, value in _list_top_level_values(scope):
        if any(map(value.span.contains, places)):
            return user
    return ""


def _list_top_level_values(scope: Scope) -> Iterator[tuple[str, Node]]:
    """Yield the name and the expression of each top-level function and each constant."""
    for name, overloads in scope.functions_named.items():
        for function in overloads:
            yield name, function.body
    for name, declared in scope.declared.items():
        node = declared.node
        if isinstance(node, ast.Const) and (value := scope.overrides.get(name, node.value)):
            yield name, value
