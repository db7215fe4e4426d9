"""Checks the rows of `tx.recover(rows)` and `guarantee acid(tx, rows)`.

They are a map or a partial map from the history's keys to its values.
As in `tx.read`, a value may be an option, whose `none` says that the store has no such row.
"""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.frontend.typecheck import expressions
from dsmc.frontend.typecheck.conversion import POISON, convert, poisoned
from dsmc.frontend.typecheck.expressions import binding, partial_maps
from dsmc.frontend.typecheck.scope import Env, Scope
from dsmc.frontend.typecheck.sharing import share
from dsmc.histories.declarations import judges_recoveries
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.history import History
from dsmc.ir.ops import Op
from dsmc.ir.signatures import join


def check_rows(scope: Scope, history: History, call: ast.Expr, env: Env) -> x.Expr:
    """Return the rows that a `recover` event lists, with their values converted to the history's type."""
    help = _suggest_rows(history, f"{history.name}.recover(rows)")
    match call:
        case ast.Call(ast.Member(ast.Index())):
            message = "a recovery belongs to the store, and not to a client's transaction"
            scope.problems.add("D617", call.span, message, help=help)
            return POISON
        case ast.Call(_, (written,)) if not isinstance(written, ast.NamedArgument):
            return _check_map(scope, history, written, env, help)
        case _:
            scope.problems.add("D617", call.span, "`recover` takes one argument", help=help)
            return POISON


def make_key_set(history: History) -> t.Type:
    """Return the type of the argument of `tx.ready(keys)`."""
    key_type, _ = history.get_row_types()
    return t.set_of(key_type)


def find_written_rows(node: ast.Guarantee | ast.NoAnomaly, history: History) -> ast.Expr | None:
    """Return the second argument of a guarantee, if that stands for rows."""
    if history.object != "transactions" or history.definition is not None:
        return None
    match node:
        case ast.Guarantee(name, (_, rows)) if judges_recoveries(name):
            return None if isinstance(rows, ast.NamedArgument) else rows
    return None


def check_stored_rows(
    scope: Scope, history: History, guarantee: str, written: ast.Expr, env: Env
) -> x.Expr:
    """Return the rows that a guarantee judges in quiescent states."""
    help = _suggest_rows(history, f"guarantee {guarantee}({history.name}, rows)")
    return _check_map(scope, history, written, env, help)


def _suggest_rows(history: History, usage: str) -> str:
    key_type, value_type = history.get_row_types()
    types = f"<{t.show(key_type)}, {t.show(value_type)}>"
    return f"write `{usage}` with a `map{types}` or a `partial_map{types}`"


def _check_map(scope: Scope, history: History, written: ast.Expr, env: Env, help: str) -> x.Expr:
    """Check that some rows are a map with the history's keys, and convert their values to its type."""
    if isinstance(written, ast.Conditional):
        return _check_branches(scope, history, written, env, help)
    key_type, value_type = history.get_row_types()
    rows = expressions.infer(scope, written, env, _guess_type(scope, history, written, env))
    if poisoned(rows) or t.UNKNOWN in (key_type, value_type):
        return POISON

    if not isinstance(rows.type, t.Map) or not _is_within(rows.type.key, key_type):
        message = f"expected a map with the keys of `{history.name}`, found `{t.show(rows.type)}`"
        scope.problems.add("D617", written.span, message, help=help)
        return POISON
    wanted = _allow_option(_get_value_type(rows.type), value_type)
    if wanted != value_type:
        scope.told_of_none.add(history.name)
    make_type = t.partial_map if _is_partial(rows) else t.Map
    return _convert(scope, rows, make_type(rows.type.key, wanted), written)


def _check_branches(
    scope: Scope, history: History, written: ast.Conditional, env: Env, help: str
) -> x.Expr:
    """Check rows such as `if Store.up then Store.rows else {}`, where only one branch is partial."""
    condition = expressions.truth(scope, written.condition, env, "the condition")
    yes = _check_map(scope, history, written.yes, env, help)
    no = _check_map(scope, history, written.no, env, help)
    if any(map(poisoned, (condition, yes, no))):
        return POISON

    key_type, _ = t.parts(yes.type)
    other_key_type, _ = t.parts(no.type)
    if key_type != other_key_type:
        message = (
            f"one branch has the keys `{t.show(key_type)}`, the other `{t.show(other_key_type)}`"
        )
        scope.problems.add("D617", written.span, message, help=help)
        return POISON

    make_type = t.partial_map if _is_partial(yes) or _is_partial(no) else t.Map
    value_type = _allow_option(_get_value_type(yes.type), _get_value_type(no.type))
    common = make_type(key_type, value_type)
    yes = _convert(scope, yes, common, written.yes)
    no = _convert(scope, no, common, written.no)
    return x.Cond(condition, yes, no, common).at(written.span)


def _is_partial(rows: x.Expr) -> bool:
    _, slot_type = t.parts(rows.type)
    return t.is_entry(slot_type)


def _get_value_type(map_type: t.Type) -> t.Type:
    _, slot_type = t.parts(map_type)
    return t.parts(slot_type)[0] if t.is_entry(slot_type) else slot_type


def _is_within(keys: t.Type, all_keys: t.Type) -> bool:
    """Return whether a map has the keys of a history, or a part of their range."""
    return keys == all_keys or (isinstance(keys, t.Int) and join(keys, all_keys) == all_keys)


def _allow_option(given: t.Type, value_type: t.Type) -> t.Type:
    """Return the type of the values, made optional if the `given` type is."""
    if isinstance(given, t.Option) and not isinstance(value_type, t.Option):
        return t.Option(value_type)
    return value_type


def _guess_type(scope: Scope, history: History, written: ast.Expr, env: Env) -> t.Type | None:
    """Return the type for a map that is written in place. It is partial, so `[k: v]` can list one key."""
    key_type, value_type = history.get_row_types()
    key_count = t.size(key_type)
    if key_count is None or key_count > t.MAX_DENSE:
        return None
    match written:
        case ast.MapValue((entry, *_)):
            pass
        case ast.MapComprehension(entry, each):
            _, env = binding.bind(scope, each.binders, each.condition, env)
        case _:
            return t.partial_map(key_type, value_type)
    given = expressions.infer(scope, entry.value, env, value_type).type
    return t.partial_map(key_type, _allow_option(given, value_type))


def _convert(scope: Scope, rows: x.Expr, wanted: t.Map, written: ast.Expr) -> x.Expr:
    """Return the rows as a map with the same keys. A total map may become partial."""
    if rows.type == wanted:
        return rows
    return share(scope, lambda shared: _convert_entries(scope, shared, wanted, written), rows)


def _convert_entries(scope: Scope, rows: x.Expr, wanted: t.Map, written: ast.Expr) -> x.Expr:
    """Return a map comprehension that converts each row to the wanted type. Absent rows stay absent."""
    key_type, slot_type = t.parts(rows.type)
    key = x.Local(scope.fresh("key"), key_type)
    slot = x.Apply(Op.GET, (rows, key), slot_type)
    value = partial_maps.unwrap(slot) if _is_partial(rows) else slot

    value_type = _get_value_type(wanted)
    if isinstance(value_type, t.Option) and value.type == value_type.of:
        value = x.Make(value_type, (value,), partial_maps.PRESENT)
    value = convert(scope, value, value_type, written.span, "a recovered value")
    if poisoned(value):
        return POISON

    if t.is_entry(wanted.value):
        value = x.Make(wanted.value, (value,), partial_maps.PRESENT)
    if _is_partial(rows):
        absent = x.Lit(partial_maps.ABSENT, wanted.value)
        value = x.Cond(x.IsCase(slot, partial_maps.PRESENT), value, absent, wanted.value)
    every_key = x.Binder(key.name, key_type, x.whole(key_type), x.TRUE)
    return x.Fold(x.Quantifier.MAP, (every_key,), value, wanted).at(written.span)
