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
    for clause in faults.clauses if faults else ():
        parts = clause.parts if isinstance(clause, ast.FaultClause) else ()
        words = [part.text for part in parts if isinstance(part, ast.Word)]
        domains = [part.domain for part in parts if isinstance(part, ast.Within)]
        for name in words[1:] if words[:1] == [MISCONFIGURE] and domains else ():
            if name in scope.declared and isinstance(scope.declared[name].node, ast.Const):
                of = scope.misconfigured.get(name) or constants.constant(scope, name).type
                values = binding.domain(scope, domains[0], CONSTANT, t.Set(of)).type
                both = join(of, values.of) if isinstance(values, t.Set | t.Bag | t.Seq) else None
                scope.misconfigured[name] = both or of


def check_values(scope: Scope, name: str, written: ast.Expr) -> x.Expr:
    """Return the values to which a node may switch a constant, in the type that `declare` has found."""
    of = scope.misconfigured[name]
    values = binding.domain(scope, written, CONSTANT, t.Set(of))
    if isinstance(values.type, t.Bag | t.Seq):  # a set of a large type is a bag here
        return convert(scope, values, replace(values.type, of=of), written.span, "the values")
    return convert(scope, values, t.Set(of), written.span, "the values")


def read(scope: Scope, ident: ast.Ident, env: Env) -> x.Expr:
    """The value of a constant here. Properties, assertions and ghosts see the declared value."""
    value, of = constants.constant(scope, ident.text), scope.misconfigured.get(ident.text)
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
    """The roles whose code reads a constant. Reports uses that the fault would silently miss."""
    functions = [f for named in scope.functions_named.values() for f in named]
    declared = (d.node for d in scope.declared.values())
    users = [(f.name, f.body) for f in functions]
    users += [(c.name, c.value) for c in declared if isinstance(c, ast.Const) and c.value]
    for name, value in users:
        if ast.Name(ast.Ident(word.text)) in traffic.inside(value) and not any(
            f.name is name and ast.Ident(word.text) in f.type_parameters for f in functions
        ):
            message = (
                f"`{name.text}` uses `{word.text}` outside a role, where it cannot be misconfigured"
            )
            help = f"make `{name.text}` a function of the role"
            scope.problems.add("D405", word.span, message, help=help)
            return []
    found = [r for r in scope.roles if f"{r.name}.{CONFIGURED}.{word.text}" in scope.variables]
    if not found:
        help = "to change a size or a type, set the constant in a model"
        scope.problems.add("D405", word.span, f"no code of a role reads `{word.text}`", help=help)
    return found
