"""What is left out has the value of its declaration: a field of a record or a message that is made, and each
field in a variable that is given no first value.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from dsmc.base.budget import spend
from dsmc.base.source import Span
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.trees import inside
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, poisoned
from dsmc.frontend.typecheck.expressions import constants
from dsmc.frontend.typecheck.scope import (
    CONSTANT,
    Env,
    Fields,
    Mode,
    Scope,
)
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.access import reads_state
from dsmc.ir.evaluate import World, evaluate
from dsmc.ir.ops import RangeError
from dsmc.ir.types import Type


def field(scope: Scope, of: Fields, name: str, env: Env) -> x.Expr | None:
    """The value that is declared for a field; None if there is none."""
    if name not in of.defaults:
        return None
    default = of.defaults[name]
    if isinstance(default, x.Lit):
        return default
    with scope.with_generics(of.given):
        return expressions.check(scope, default, env.left_out, of.types[name], f"`{name}`")


def check_all(scope: Scope) -> None:
    """Look at every value that is declared for a field, whether or not the field is ever left out.

    What is said of `self` is said of the node that leaves it out, and known there only.
    """
    for of in tuple(scope.fields.values()):
        _check_without_node(scope, of)


def _check_without_node(scope: Scope, of: Fields) -> dict[str, x.Expr]:
    """Return the defaults that mention no `self` or `others`."""
    env = Env({}, Mode.CODE, ghost=True)
    checked = {}
    for name, value in of.defaults.items():
        if not any(isinstance(p, ast.OwnNode | ast.OtherNodes) for p in inside(value)):
            with scope.unit():
                checked[name] = field(scope, of, name, env) or POISON
    return checked


def evaluate_all(scope: Scope, of: Fields) -> dict[str, t.Value | None]:
    """Return the value of each default that needs no node, or None if it is not constant."""
    values: dict[str, t.Value | None] = {}
    for name, e in _check_without_node(scope, of).items():
        values[name] = None
        if not (poisoned(e) or reads_state(e)):
            with suppress(RangeError):
                values[name] = evaluate(e, World(scope.functions))
    return values


def export_fields(scope: Scope, of: Type) -> Iterator[tuple[str, Fields]]:
    """Yield the fields of each record and variant inside a type, for use in another spec.

    That spec cannot read the names in a default, so it gets the value.
    """
    for part in t.inside(of):
        for key, parts in list_keys(part):
            declared = scope.find_fields(key, parts)
            values = evaluate_all(scope, declared)
            literals: dict[str, ast.Expr | x.Lit] = {
                name: x.Lit(value, declared.types[name])
                for name, value in values.items()
                if value is not None
            }
            unavailable = frozenset(declared.defaults.keys() - literals.keys())
            yield key, Fields(declared.types, literals, {}, unavailable)


def list_keys(of: Type) -> Iterator[tuple[str, tuple[tuple[str, Type], ...]]]:
    """Yield the name in `Scope.fields` and the parts of each case of a record, a message or an enum."""
    if isinstance(of, t.Tuple | t.Record | t.Message):
        prefix = f"{of.name}." if isinstance(of, t.Message) and of.name else ""
        for name, parts in t.cases(of):
            yield prefix + name, parts


def first(scope: Scope, of: Type, env: Env, span: Span) -> x.Expr | None:
    """What a variable has that is given no value; None where no field in it has a declared one."""
    match of:
        case t.Map(key, inner):
            value = first(scope, inner, env, span)
            if value is None:
                return None
            each = x.Binder(scope.fresh("key"), key, x.whole(key), x.TRUE)
            return x.Fold(x.Quantifier.MAP, (each,), value, of)
        case t.Tuple() | t.Record() | t.Message():
            return _first_case(scope, of, env, span)
        case _:
            return None


def _first_case(scope: Scope, of: t.Variant, env: Env, span: Span) -> x.Expr | None:
    spend()
    name, kinds = next(list_keys(of))
    declared = scope.find_fields(name, kinds)
    if declared.unavailable:
        _report_unavailable(scope, of, min(declared.unavailable), span)
        return None
    found = [field(scope, declared, f, env) or first(scope, kind, env, span) for f, kind in kinds]
    if all(value is None for value in found):
        return None
    values = zip(found, kinds, strict=True)
    return x.Make(of, tuple(value or x.Lit(t.default(kind), kind) for value, (_, kind) in values))


def _report_unavailable(scope: Scope, of: Type, name: str, span: Span) -> None:
    message = f"the default of `{name}` in the concrete type `{t.show(of)}` is not constant"
    label = "in a refinement, this starts with that default"
    help = "declare an initial value here, or give the field a constant default"
    scope.problems.add("D422", span, message, label=label, help=help)


def constant(scope: Scope, of: Type, span: Span) -> t.Value:
    """The same, where it has to be known before anything is explored."""
    value = first(scope, of, CONSTANT, span)
    return t.default(of) if value is None else constants.value_of(scope, value).value
