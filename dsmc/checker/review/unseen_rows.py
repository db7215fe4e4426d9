"""States what a guarantee of transactions cannot see in the rows that it was given."""

from __future__ import annotations

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.ir.access import looked_at
from dsmc.ir.history import RECOVER, RowsPromise
from dsmc.ir.stmt import assigned
from dsmc.ir.system import Construct, Observer, System
from dsmc.reduce.symmetry.observed import find_events


def list_unseen_rows(system: System) -> list[Caveat]:
    """Return the assumptions behind each guarantee that compares a store's rows, like `atomicity(tx, rows)`.

    It cannot judge a key that the rows leave out. Without `recover`, it cannot see what a restart has rolled
    back.
    """
    lines = []
    for observer in system.observers:
        promise = observer.promise
        history = observer.history
        if not isinstance(promise, RowsPromise):
            continue
        from dsmc.frontend.listed_keys import lists_all_keys

        key_type, _ = history.get_row_types()
        if not lists_all_keys(promise.rows, key_type):
            lines.append(
                f"does not judge a key of `{history.name}` that the rows leave out,"
                " even if a commit never reaches it"
            )
        if not history.method(RECOVER) and _restarts_own_store(system, observer, promise):
            lines.append(
                "assumes that no later transaction revives one that a restart rolled back;"
                f" to check that, end `on restart` with `{history.name}.recover(rows)`"
            )
    return [Caveat(CaveatKind.ASSUMPTION, line) for line in dict.fromkeys(lines)]


def _restarts_own_store(system: System, observer: Observer, promise: RowsPromise) -> bool:
    """Return whether one role begins transactions, stores their rows, and restarts."""
    stored = looked_at([promise.rows], system.functions_by_name)
    clients = set()
    stores = set()
    restarting = set()
    for action in system.actions:
        role = action.origin.role
        events = [
            event for event in find_events(action.body) if event.observer == observer.variable
        ]
        if any(observer.occasions[event.event].method == "begin" for event in events):
            clients.add(role)
        if not assigned(action.body).isdisjoint(stored):
            stores.add(role)
        if action.origin.construct is Construct.RESTART:
            restarting.add(role)
    return bool(clients & stores & restarting)
