"""Decides which keys the rows of a store list, as far as that does not depend on the state."""

from __future__ import annotations

from dsmc.frontend.conditions import decide
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.ops import Op


def lists_all_keys(rows: x.Expr, key_type: t.Type) -> bool:
    """Return whether a map is certain to have every key of a history."""
    presence = decide_keys(rows)
    return len(presence) == t.size(key_type) and all(presence.values())


def decide_keys(rows: x.Expr) -> dict[t.Value, bool | None]:
    """Return for each key whether a map has it, or None if that may depend on the state."""
    key_type, _ = t.parts(rows.type)
    keys = list(t.values(key_type))
    match rows:
        case _ if not t.is_partial(rows.type):
            return dict.fromkeys(keys, True)
        case x.Lit(slots):
            return {key: bool(case) for key, (case, *_) in zip(keys, slots, strict=True)}
        case x.Fold(x.Quantifier.MAP, (binder,), slot):
            slots = {key: x.substitute(slot, {binder.name: x.Lit(key, key_type)}) for key in keys}
            return {key: _decide_slot(slots[key]) for key in keys}
        case x.Apply(Op.PUT, (other_rows, x.Lit(key), slot)):
            return decide_keys(other_rows) | {key: _decide_slot(slot)}
        case x.Apply(Op.PUT, (_, _, slot)) if len(keys) == 1:
            return dict.fromkeys(keys, _decide_slot(slot))
        case x.Cond(_, yes, no):
            first = decide_keys(yes)
            second = decide_keys(no)
            return {key: first[key] if first[key] == second[key] else None for key in keys}
        case x.Let(_, _, body):
            return decide_keys(body)
    return dict.fromkeys(keys)


def _decide_slot(slot: x.Expr) -> bool | None:
    """Return whether a slot of a partial map is filled, or None if that is not known.

    A slot is an option: case 0 is empty, and case 1 has a value.
    """
    match slot:
        case x.Make(case=1) | x.Lit((1, _)):
            return True
        case x.Cond(is_listed, entry, x.Lit((0,))) if _decide_slot(entry):
            has_calls = any(isinstance(part, x.Call) for part in x.walk(is_listed))
            return None if has_calls else decide(is_listed, {}, {})
    return None
