"""Recognises where the observers of transactions cannot tell keys apart.

Example: `for s in Shard { tx.write(s, 1) }` tells an observer of `Shard.1` first. That would break the
symmetry of the shards, if the observer remembered the order. But some observers keep sets of rows, and
order only the accesses to one key. Two accesses of one transaction to different keys then lead to the same
verdicts in either order, and so does every continuation.

The events of a loop therefore commute, provided that:

1. each is an access whose order its observer ignores (`_list_unordered_methods`);
2. its key is the element of the loop, so that different iterations use different keys;
3. all have the same client, which the loop does not change, and so belong to one transaction.

The observers of isolation list the accesses of a transaction in order, and are not among these. Their
monitors are ordinary code, which `commute.py` judges.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from dsmc.histories.declarations.transactions import (
    NO_LOST_EFFECT,
    NO_UNCOMMITTED_READ,
    SERIALIZABLE_EFFECTS,
)
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import SERIAL_ORDERS, UNCHECKED
from dsmc.ir.show import show
from dsmc.ir.system import Observer
from dsmc.reduce.symmetry.commute import is_constant_in
from dsmc.reduce.symmetry.observed import find_events
from dsmc.reduce.symmetry.permute import Named, names_in


def has_commuting_accesses(loop: s.For, observers: Mapping[str, Observer]) -> bool:
    """Return whether the events of different iterations commute. `observers` are given by their variables."""
    clients: set[tuple[x.Expr, x.Expr]] = set()
    for event in find_events(loop.body):
        observer = observers[event.observer]
        if observer.occasions[event.event].method not in _list_unordered_methods(observer):
            return False
        _state, node, thread, key, _value = event.args
        if key != x.Local(loop.name, loop.type):
            return False
        clients.add((node, thread))

    if len(clients) != 1:
        return False
    return all(is_constant_in(loop, part) for part in clients.pop())


def _list_unordered_methods(observer: Observer) -> tuple[str, ...]:
    """Return the accesses whose order an observer ignores, if their keys differ."""
    if observer.refines is not None or observer.history.object != "transactions":
        return ()
    promise = observer.promise
    if promise.guarantee == NO_UNCOMMITTED_READ:
        return ("read", "write")
    if promise.guarantee in ("atomicity", "durability"):
        return ("write",)
    if promise.guarantee in (SERIALIZABLE_EFFECTS, NO_LOST_EFFECT):
        is_monitor = SERIAL_ORDERS in promise.words or UNCHECKED in promise.words
        return ("write",) if is_monitor else ()
    return ()


def is_named_by_shapes(of: Named, observer: Observer) -> bool:
    """Return whether an observer that looks for half transactions may tell the values of a type apart.

    It knows the *shapes* of some transactions, each with a client and the written keys. A permutation
    changes no shape whose client is of another type, and which writes all these values equally often.
    """
    shapes = observer.promise.shapes
    names = {show(of, value) for value in t.values(of)}
    if any(shape.node in names for shape in shapes):
        return True

    key_type, _ = observer.history.get_row_types()
    if of not in names_in(key_type):
        return False
    if not isinstance(key_type, t.Role | t.Symbols | t.NodeId):
        return any(shape.keys for shape in shapes)  # a shape does not list the parts of a key
    for shape in shapes:
        writes = Counter(shape.keys)
        if len({writes[name] for name in names}) > 1:
            return True
    return False
