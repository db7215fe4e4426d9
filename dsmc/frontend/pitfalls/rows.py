"""Warns of rows that `atomicity` and `durability` never get to see.

With `tx.recover(rows)` for a partial map, a row that a crash has erased appears to be at another shard.
And if each shard lists only its own keys, one that never restarts is never examined.

A key that is listed is always judged. So one recovery that is certain to list every key is enough, and
`decide_keys` claims that certainty only where the keys do not depend on the state.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.source import Span
from dsmc.frontend.guarantees import compares_recoveries, find_history, is_recovery
from dsmc.frontend.listed_keys import decide_keys, lists_all_keys
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of
from dsmc.ir.history import History, Promise, RowsPromise
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.show import show


def check_missing_rows(program: Program) -> list[Diagnostic]:
    """Warn of each guarantee that would overlook a lost row. Needs: no procedures."""
    statements = [statement for code in code_of(program) for statement in s.walk(code)]
    events = [statement for statement in statements if isinstance(statement, s.Event)]
    warnings: dict[Span, Diagnostic] = {}
    for promise in program.promises:
        history = find_history(program, promise)
        own = [event for event in events if event.history == history.name]
        if own and compares_recoveries(history, promise):
            for warning in _check_guarantee(promise, history, list(filter(is_recovery, own))):
                warnings.setdefault(warning.span, warning)
    return list(warnings.values())


def _check_guarantee(
    promise: Promise, history: History, recoveries: Sequence[s.Event]
) -> Iterator[Diagnostic]:
    """Check the rows that a guarantee names, or else those that the recoveries report."""
    name = promise.stated_by or promise.guarantee
    key_type, _ = history.get_row_types()
    if isinstance(promise, RowsPromise):
        if _lists_existing_rows(promise.rows):
            every_key = _write_every_key(history, promise.rows)
            yield _describe_absent_keys(promise.span, f"{name}({history.name}, {every_key})")
        elif key := _find_unlisted_key(promise.rows, key_type):
            yield Diagnostic(
                "D868",
                f"`{name}` never sees all rows of `{history.name}` together",
                promise.span,
                f"these rows never include the key `{key}`",
                "list every key, and leave one out only while its store is dead or in doubt",
            )
        return

    stores = {t.parts(event.client.type)[0] for event in recoveries}
    has_shards = sum(store.size for store in stores if isinstance(store, t.Role)) > 1
    sparse = [event for event in recoveries if _omits_absent_keys(event.args[0])]
    if sparse and not has_shards:
        for event in sparse:
            every_key = _write_every_key(history, event.args[0])
            yield _describe_absent_keys(event.span, f"{history.name}.recover({every_key})")
    elif not any(lists_all_keys(event.args[0], key_type) for event in recoveries):
        yield Diagnostic(
            "D868",
            f"`{name}` never sees all rows of `{history.name}` together",
            promise.span,
            f"no `{history.name}.recover` lists every key",
            f"say where the rows are, as in `guarantee {name}({history.name}, Store.rows)`"
            f" or `guarantee {name}({history.name}, [s: s.balance for s in Shard])`",
        )


def _describe_absent_keys(span: Span, example: str) -> Diagnostic:
    return Diagnostic(
        "D866",
        "`atomicity` and `durability` cannot see that a row is missing",
        span,
        "a key that this partial map lacks is not judged, so a lost row would pass",
        f"give each missing key a value, as in `{example}`",
    )


def _write_every_key(history: History, rows: x.Expr) -> str:
    """Return the text of a map with all keys, in which a missing row has the history's initial value."""
    key_type, value_type = history.get_row_types()
    is_name = re.fullmatch(r"[\w.]+", rows.span.text)
    name = rows.span.text if is_name else "rows"
    match history.start:
        case (1, initial):  # the option `some(initial)`
            value = f"(if k in {name} then {name}[k] else {show(value_type, initial)})"
        case _:
            value = f"{name}.get(k)"
    return f"[k: {value} for k in {t.show(key_type)}]"


def _find_unlisted_key(rows: x.Expr, key_type: t.Type) -> str:
    """Return a key of a history that a map never has, or an empty string."""
    presence = decide_keys(rows)
    unlisted = (key for key in t.values(key_type) if presence.get(key, False) is False)
    return next((show(key_type, key) for key in unlisted), "")


def _omits_absent_keys(rows: x.Expr) -> bool:
    """Return whether a map has the keys of some partial map, rather than keys that the spec lists."""
    match rows:
        case x.Fold(body=x.Cond(is_listed)) if _is_partial_map(rows):
            return any(map(_is_partial_map, x.walk(is_listed)))
        case x.Fold() | x.Lit():
            return False
        case x.Apply(Op.PUT, (other_rows, *_)) | x.Let(_, _, other_rows):
            return _omits_absent_keys(other_rows)
        case x.Cond(_, yes, no):
            return _omits_absent_keys(yes) or _omits_absent_keys(no)
        case _:
            return _is_partial_map(rows)


def _lists_existing_rows(rows: x.Expr) -> bool:
    """Return whether the rows at rest omit a key because it is absent, and not because it is in doubt."""
    match rows:
        case x.Fold(body=x.Cond(is_listed, slot)) if _is_partial_map(rows):
            tested = set(filter(_is_partial_map, x.walk(is_listed)))
            return not tested.isdisjoint(x.walk(slot))
        case _:
            return _omits_absent_keys(rows)


def _is_partial_map(value: x.Expr) -> bool:
    return isinstance(value.type, t.Map) and t.is_entry(value.type.value)
