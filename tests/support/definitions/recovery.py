"""Atomicity and durability as the manual defines them, by trying every set of transactions.

An event is a tuple: (client, "begin"), (client, "write", key, value), (client, "commit"),
(client, "abort") or (client, "recover", pairs of a key and a value). Other events are ignored.
"""

from itertools import combinations
from typing import NamedTuple


class Write(NamedTuple):
    #: The position of its transaction's `begin`.
    transaction: int
    key: object
    value: object


class Past:
    """The transactions that precede a recovery."""

    def __init__(self, events, initial):
        self.initial, self.writes = initial, []
        self.begun, self.committed, self.aborted = set(), set(), set()
        current = {}
        for position, (client, method, *arguments) in enumerate(events):
            if method == "begin":
                current[client] = position
                self.begun.add(position)
            elif method == "write":
                self.writes.append(Write(current[client], *arguments))
            elif method == "commit":
                self.committed.add(current[client])
            elif method == "abort":
                self.aborted.add(current[client])

    def list_explanations(self, rows):
        """Return the sets of transactions, without an aborted one, whose writes leave these rows."""
        allowed, found = self.begun - self.aborted, []
        for size in range(len(allowed) + 1):
            for chosen in combinations(allowed, size):
                store = {w.key: w.value for w in self.writes if w.transaction in chosen}
                if all(store.get(key, self.initial) == value for key, value in rows.items()):
                    found.append(set(chosen))
        return found


def is_atomic(past, rows):
    return bool(past.list_explanations(rows))


def is_atomic_and_durable(past, rows):
    return any(past.committed <= chosen for chosen in past.list_explanations(rows))


def is_durable(past, rows):
    if is_atomic(past, rows):
        return is_atomic_and_durable(past, rows)
    for position, write in enumerate(past.writes):
        since = [later.value for later in past.writes[position:] if later.key == write.key]
        is_judged = write.transaction in past.committed and write.key in rows
        if is_judged and rows[write.key] not in since:
            return False
    return True


DEFINITIONS = {"atomicity": is_atomic, "durability": is_durable}


def holds(guarantee, events, initial):
    """Return whether every recovery among some events satisfies a guarantee."""
    return all(
        DEFINITIONS[guarantee](Past(events[:position], initial), dict(arguments[0]))
        for position, (_, method, *arguments) in enumerate(events)
        if method == "recover"
    )
