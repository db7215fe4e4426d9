"""Operations on partial maps, expressed on the total map of entries that represents one."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions, repeats
from dsmc.frontend.typecheck.conversion import POISON, convert, poisoned
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.sharing import share
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join

#: The number of the case in which an entry or an option has a value, and the value of the other case.
PRESENT = 1
ABSENT = (0,)


def unwrap(entry: x.Expr) -> x.Expr:
    """Return the value in an entry. That is a range error if it is absent."""
    return x.Field(entry, PRESENT, 0, t.parts(entry.type)[0])


def _read_entry(of: x.Expr, key: x.Expr) -> x.Expr:
    return x.Apply(Op.GET, (of, key), t.parts(of.type)[1])


def list_keys(scope: Scope, of: x.Expr) -> x.Expr:
    """Return the set of keys that have a value."""
    key = x.Local(scope.fresh("key"), t.parts(of.type)[0])
    has_value = x.IsCase(_read_entry(of, key), PRESENT)
    binder = x.Binder(key.name, key.type, x.whole(key.type), has_value)
    return x.Fold(x.Quantifier.SET, (binder,), key, t.Set(key.type)).at(of.span)


def has_key(scope: Scope, key: x.Expr, keys: x.Expr) -> x.Expr | None:
    """Return `key in m` as a test of one entry, if `keys` came from `list_keys` and the key fits its type."""
    match keys:
        # {name for name in ALL_KEYS if entry is present}
        case x.Fold(
            x.Quantifier.SET,
            (x.Binder(name, of, x.Apply(Op.ALL), x.IsCase(entry) as present),),
            x.Local(element),
        ) if name == element and t.is_entry(entry.type) and join(key.type, of) == of:
            return x.substitute(present, {name: convert(scope, key, of, key.span)})
    return None


def put(scope: Scope, of: x.Expr, entries: tuple[ast.Entry, ...], env: Env) -> x.Expr:
    """Check `m with [k: v, …]`."""
    key_type, entry_type = t.parts(of.type)
    keys = [expressions.check(scope, entry.key, env, key_type, "the key") for entry in entries]
    repeats.check_keys(scope, entries, keys)
    for entry, key in zip(entries, keys, strict=True):
        value = expressions.check(scope, entry.value, env, t.parts(entry_type)[0], "the value")
        of = x.Apply(Op.PUT, (of, key, x.Make(entry_type, (value,), PRESENT)), of.type)
    return POISON if poisoned(of) else of


def call(scope: Scope, method: str, of: x.Expr, written: ast.Expr, env: Env) -> x.Expr:
    """Check `m.remove(k)` or `m.get(k)`."""
    key_type, entry_type = t.parts(of.type)
    key = expressions.check(scope, written, env, key_type, "the key")
    if poisoned(key):
        return POISON
    if method == "remove":
        return x.Apply(Op.PUT, (of, key, x.Lit(ABSENT, entry_type)), of.type)
    return share(scope, _as_option, _read_entry(of, key))


def _as_option(entry: x.Expr) -> x.Expr:
    option = t.Option(t.parts(entry.type)[0])
    some = x.Make(option, (unwrap(entry),), PRESENT)
    return x.Cond(x.IsCase(entry, PRESENT), some, x.Lit(ABSENT, option), option)


def collect(scope: Scope, binder: x.Binder, value: x.Expr, of: t.Map) -> x.Expr:
    """Return `[k: value for k in S if p]` as a map over all keys, in which the others are absent."""
    key = x.Local(scope.fresh("key"), of.key)
    element = x.Local(binder.name, binder.type)
    converted = convert(scope, element, of.key, binder.span, "the key")
    if poisoned(converted):
        return POISON
    selected_keys = x.Fold(x.Quantifier.SET, (binder,), converted, t.Set(of.key))
    is_selected = x.Apply(Op.IN, (key, selected_keys), t.BOOL)

    entry_type = of.value
    value = convert(scope, value, t.parts(entry_type)[0], value.span, "the value")
    value = x.substitute(value, {binder.name: convert(scope, key, binder.type, binder.span)})
    present = x.Make(entry_type, (value,), PRESENT)
    entry = x.Cond(is_selected, present, x.Lit(ABSENT, entry_type), entry_type)
    every_key = x.Binder(key.name, of.key, x.whole(of.key), x.TRUE)
    return x.Fold(x.Quantifier.MAP, (every_key,), entry, of)
