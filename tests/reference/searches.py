"""The anomalies of reads in a `Database` whose clients also search, by brute force.

A read depends on every write of its row, and a search only on inserts and deletes. Each function takes
the committed transactions by the time of their commit.
"""

from itertools import combinations
from typing import NamedTuple


class View(NamedTuple):
    """One read or search of a row, with the last writer that it saw and the first that it missed."""

    reader: int
    method: str
    row: str
    seen: int | None
    missed: int | None


def list_writers(committed, row):
    return [time for time, transaction in committed.items() if row in transaction.writes]


def list_views(committed):
    for reader, transaction in committed.items():
        for method, row, as_of in transaction.reads:
            writers = list_writers(committed, row)
            if method == "search":
                writers = [time for time in writers if len(set(committed[time].writes[row])) == 2]
            seen = max((time for time in writers if time < as_of), default=None)
            missed = min((time for time in writers if time >= as_of), default=None)
            yield View(reader, method, row, seen, missed)


def list_misses(committed):
    return [view for view in list_views(committed) if view.missed not in (None, view.reader)]


def find_sources(committed, reader, row=None):
    """Return the writers that a reader saw, in one row or in any."""
    own = [view for view in list_views(committed) if view.reader == reader]
    return {view.seen for view in own if row in (None, view.row)} - {None}


def find_past(committed, latest, are_ordered):
    """Return some transactions, and all that precede them through reads and another relation."""
    past = set(latest)
    for time in sorted(committed, reverse=True):
        if time in past:
            past |= find_sources(committed, time)
            past |= {
                t for t in committed if t < time and are_ordered(committed[t], committed[time])
            }
    return past


def share_session(first, second):
    return first.connection == second.connection


def share_row(first, second):
    return first.writes.keys() & second.writes.keys()


def misses_visible_write(committed, find_visible):
    for view in list_misses(committed):
        unseen = {time for time in list_writers(committed, view.row) if time >= view.missed}
        if unseen & find_visible(view) - {view.reader}:
            return True
    return False


def has_non_repeatable_read(committed):
    return misses_visible_write(committed, lambda v: find_sources(committed, v.reader, v.row))


def has_fractured_read(committed):
    return misses_visible_write(committed, lambda v: find_sources(committed, v.reader))


def violates_causality(committed):
    return misses_visible_write(
        committed, lambda v: find_past(committed, [v.reader], share_session)
    )


def find_skewed_readers(committed):
    misses = list_misses(committed)
    return {v.reader for v in misses if v.missed in find_past(committed, [v.reader], share_row)}


def has_long_fork(committed):
    def observes(reader, writer):
        return writer in find_past(committed, find_sources(committed, reader), share_row)

    skewed = find_skewed_readers(committed)
    misses = [view for view in list_misses(committed) if view.reader not in skewed]
    return any(
        a.row != b.row and observes(a.reader, b.missed) and observes(b.reader, a.missed)
        for a, b in combinations(misses, 2)
    )


def has_lost_update(committed):
    """A search that finds its row has not read the value, so it can lose no update."""
    updates = []
    for view in list_views(committed):
        if view.row not in committed[view.reader].writes or view.missed is None:
            continue
        existed, _ = committed[view.missed].writes[view.row]
        if view.method == "read" or (not existed and view.missed <= view.reader):
            updates.append(view)
    pairs = combinations(updates, 2)
    return any(a.reader != b.reader and (a.row, a.missed) == (b.row, b.missed) for a, b in pairs)


VIOLATIONS = {
    "non_repeatable_read": has_non_repeatable_read,
    "read_atomic": has_fractured_read,
    "causal": violates_causality,
    "read_skew": find_skewed_readers,
    "long_fork": has_long_fork,
    "lost_update": has_lost_update,
}
