"""Sentences on the dependencies between the transactions of a `Database`."""

from __future__ import annotations

from collections import Counter
from typing import NamedTuple

from dsmc.backends.history_values import build_database_event
from tests.support.laws.sentences.clients import number_thread
from tests.support.laws.sentences.transactions import DEPENDENCY

_WRITE = "<insert|update|delete>"
_ENDS = ("commit", "autocommit", "abort")


class _Transaction(NamedTuple):
    """The events of a transaction, by their position in the run."""

    events: dict

    @property
    def commit(self):
        last = max(self.events)
        return last if self.events[last].method.endswith("commit") else None

    def has_written(self, row, noun):
        writes = [e for e in self.events.values() if e.method == "write" and row in e.rows]
        if not writes or self.commit is None:
            return False
        last = writes[-1]
        return noun in (
            None,
            "delete" if not last.exists else "update" if last.existed else "insert",
        )

    def list_views(self, row, *methods):
        """Return the time of the state that each access to a row saw. A wait spans two."""
        snapshots = [time for time, event in self.events.items() if event.method == "snapshot"]
        views = []
        for time, event in self.events.items():
            if row in event.rows and event.method in methods:
                ends = [later for later in self.events if later > time and event.method == "wait"]
                views += snapshots or [time, *ends[:1]]
        return views


def _find_transactions(history, *names):
    """Return the transactions with these names. One that does not exist has no events."""
    running, counts, found = {}, Counter(), {}
    for time, mark in enumerate(mark for marks in history.run.events for mark in marks):
        database, _, method = mark.text.rpartition(".")
        if mark.kind != "database" or database != history.declaration.name:
            continue
        event = build_database_event(method, mark.types, mark.values)
        connection = event.connection
        if connection not in running and method != "abort":
            session = f"{connection.node}/{connection.thread}".removesuffix("/0")
            counts[session] += 1
            running[connection] = found[f"{session}#{counts[session]}".removesuffix("#1")] = {}
        running.get(connection, {})[time] = event
        if method in _ENDS:
            running.pop(connection, None)
    return [_Transaction(found.get(number_thread(history.run, name, "/{}"), {})) for name in names]


@DEPENDENCY("{client}'s read of {value} missed {client}'s " + _WRITE)
def misses_write(history, first, row, second, noun, methods=("read", "wait")):
    reader, writer = _find_transactions(history, first, second)
    views = reader.list_views(row, *methods)
    is_missed = writer.has_written(row, noun) and any(view < writer.commit for view in views)
    return is_missed and (first, second)


@DEPENDENCY("{client}'s search missed {client}'s " + _WRITE + " of {value}")
def misses_row(history, first, second, noun, row):
    return misses_write(history, first, row, second, noun, methods=("search",))


@DEPENDENCY("{client} saw {client}'s " + _WRITE + " of {value}")
def sees_write(history, second, first, noun, row):
    writer, reader = _find_transactions(history, first, second)
    views = reader.list_views(row, "read", "search", "wait")
    is_seen = writer.has_written(row, noun) and any(view > writer.commit for view in views)
    return is_seen and (first, second)


@DEPENDENCY("{client} overwrote {client}'s " + _WRITE + " of {value}")
def overwrites_row(history, second, first, noun, row):
    earlier, later = _find_transactions(history, first, second)
    are_writers = earlier.has_written(row, noun) and later.has_written(row, None)
    return are_writers and earlier.commit < later.commit and (first, second)


@DEPENDENCY("{client} began after {client} had committed")
def begins_later(history, second, first):
    earlier, later = _find_transactions(history, first, second)
    exist = earlier.events and later.events and earlier.commit is not None
    return exist and earlier.commit < min(later.events) and (first, second)
