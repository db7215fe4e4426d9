"""Operations on partial maps, expressed on the total map of entries that represents one."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, convert, poisoned
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.sharing import share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join


def unwrap(entry: x.Expr) -> x.Expr:
    """The value in an entry; a range error if it is absent."""
    return x.Field(entry, 1, 0, t.parts(entry.type)[0])


def _entry(of: x.Expr, key: x.Expr) -> x.Expr:
    return x.Apply(Op.GET, (of, key), t.parts(of.type)[1])


def list_keys(scope: Scope, of: x.Expr) -> x.Expr:
    """The set of keys that have a value."""
    key = x.Local(scope.fresh("key"), t.parts(of.type)[0])
    binder = x.Binder(key.name, key.type, x.whole(key.type), x.IsCase(_entry(of, key), 1))
    return x.Fold(x.Quantifier.SET, (binder,), key, t.Set(key.type)).at(of.span)


def has_key(scope: Scope, key: x.Expr, keys: x.Expr) -> x.Expr | None:
    """`key in m` as a test of one entry, if `keys` came from `list_keys` and the key fits its type."""
    match keys:
        case x.Fold(
            x.Quantifier.SET,
            (x.Binder(name, of, x.Apply(Op.ALL), x.IsCase(entry) as present),),
            x.Local(element),
        ) if name == element and t.is_entry(entry.type) and join(key.type, of) == of:
            return x.substitute(present, {name: convert(scope, key, of, key.span)})
    return None


def put(scope: Scope, of: x.Expr, entries: tuple[ast.Entry, ...], env: Env) -> x.Expr:
    """`m with [k: v, …]`"""
    keys, slot = t.parts(of.type)
    for entry in entries:
        key = expressions.check(scope, entry.key, env, keys, "the key")
        value = expressions.check(scope, entry.value, env, t.parts(slot)[0], "the value")
        of = x.Apply(Op.PUT, (of, key, x.Make(slot, (value,), 1)), of.type)
    return POISON if poisoned(of) else of


def call(scope: Scope, method: str, of: x.Expr, written: ast.Expr, env: Env) -> x.Expr:
    """`m.remove(k)` or `m.get(k)`"""
    keys, slot = t.parts(of.type)
    key = expressions.check(scope, written, env, keys, "the key")
    if poisoned(key):
        return POISON
    if method == "remove":
        return x.Apply(Op.PUT, (of, key, x.Lit((0,), slot)), of.type)
    return share(scope, _as_option, _entry(of, key))


def _as_option(entry: x.Expr) -> x.Expr:
    option = t.Option(t.parts(entry.type)[0])
    found = x.Make(option, (unwrap(entry),), 1)
    return x.Cond(x.IsCase(entry, 1), found, x.Lit((0,), option), option)


def collect(scope: Scope, binder: x.Binder, value: x.Expr, of: t.Map) -> x.Expr:
    """`[k: value for k in S if p]`"""
    key, element = x.Local(scope.fresh("key"), of.key), x.Local(binder.name, binder.type)
    converted = convert(scope, element, of.key, binder.span, "the key")
    if poisoned(converted):
        return POISON
    keys = x.Fold(x.Quantifier.SET, (binder,), converted, t.Set(of.key))
    value = convert(scope, value, t.parts(of.value)[0], value.span, "the value")
    value = x.substitute(value, {binder.name: convert(scope, key, binder.type, binder.span)})
    present = x.Apply(Op.IN, (key, keys), t.BOOL)
    entry = x.Cond(present, x.Make(of.value, (value,), 1), x.Lit((0,), of.value), of.value)
    every = x.Binder(key.name, of.key, x.whole(of.key), x.TRUE)
    return x.Fold(x.Quantifier.MAP, (every,), entry, of)
