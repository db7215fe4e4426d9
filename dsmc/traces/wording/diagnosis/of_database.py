"""Diagnoses a violation of isolation in a `Database`: names the anomaly, and draws its cycle.

The steps of the trace already show each statement with its values, so no access gets a label.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from dsmc.backends.history_values import build_database_event
from dsmc.backends.python.events import Recorded
from dsmc.base.frozen import replace
from dsmc.histories.isolation import graph
from dsmc.histories.naming import Breach
from dsmc.histories.observing.database import (
    ANTI,
    COMMITS,
    Connection,
    DatabaseEvent,
    DatabaseObserver,
    Edge,
    Edges,
    Kind,
)
from dsmc.histories.observing.transacting import Tx
from dsmc.ir.history import DATABASE
from dsmc.ir.names import split_qualified
from dsmc.ir.system import Observer
from dsmc.traces.record.data import CITED, Anomaly, AnyTrace, Bar, Dependency, Diagnosis, Tag
from dsmc.traces.record.events import Story
from dsmc.traces.record.phrases import join


class _Entry(NamedTuple):
    """An event, its step, and the lane of its client."""

    event: DatabaseEvent
    step: int
    lane: int


@dataclass
class _Transaction:
    name: str
    entries: list[_Entry] = field(default_factory=list)

    def select(self, method: str, row: str) -> list[_Entry]:
        """Return its accesses of one kind to a row. A wait may stand for a read of a deleted row."""
        of_row = [entry for entry in self.entries if row in entry.event.rows]
        methods = ("read", "wait") if method == "read" else (method,)
        return [entry for entry in of_row if entry.event.method in methods]


def diagnose_database(trace: AnyTrace, observer: Observer, story: Story) -> AnyTrace:
    """Return the trace with its anomaly, and a bar for each transaction in the cycle."""
    entries = list(_list_entries(story, observer.history.name))
    checker = DatabaseObserver(observer.promise.guarantee)
    cycle = checker.find_cycle(entry.event for entry in entries)
    if cycle is None:
        return trace  # the run has not begun in an initial state

    committed = _group_transactions(entries)
    members = [committed[time] for time in cycle.commits]
    successors = [*members[1:], members[0]]
    # Of two writers that read the same version, the later one has missed the other's write.
    edges = tuple(
        Edge(Kind.RW, edge.row) if edge.kind is Kind.SAME_READ else edge for edge in cycle.edges
    )
    dependencies = tuple(map(_explain, cycle.edges, members, successors))

    name = _name_anomaly(edges)
    breach = Breach(name, join("; ", [dependency.because for dependency in dependencies]))
    boxes = tuple((member.name, ()) for member in members)
    return replace(
        trace,
        reasons=tuple(map(_state_order, dependencies)),
        diagnosis=Diagnosis(name, breach.sentence),
        anomaly=Anomaly(name, boxes, dependencies),
        operations=tuple(map(_draw_bar, members)),
        tags=tuple(_list_name_tags(members)),
    )


def _list_entries(story: Story, database: str) -> Iterator[_Entry]:
    for step, marks in enumerate(story):
        for mark in Recorded.among(marks):
            history, method = split_qualified(mark.text)
            if mark.kind == DATABASE and history == database:
                event = build_database_event(method, mark.types, mark.values)
                yield _Entry(event, step, lane=mark.node.value)


def _group_transactions(entries: Sequence[_Entry]) -> dict[int, _Transaction]:
    """Return the committed transactions by the position of their commit."""
    committed = {}
    current: dict[Connection, _Transaction] = {}
    begun: Counter[object] = Counter()
    for time, entry in enumerate(entries):
        connection = entry.event.connection
        if entry.event.method == "abort":
            current.pop(connection, None)
            continue
        if connection not in current:
            thread = connection.node, connection.thread
            current[connection] = _Transaction(Tx(thread, begun[thread]).name)
            begun[thread] += 1
        current[connection].entries.append(entry)
        if entry.event.method in COMMITS:
            committed[time] = current.pop(connection)
    return committed


def _explain(edge: Edge, before: _Transaction, after: _Transaction) -> Dependency:
    """Return a dependency in words, with the steps of its two statements."""
    row = edge.row
    commit = before.entries[-1]

    def find_access_after_commit(method: str) -> _Entry:
        accesses = after.select(method, row)
        return next((entry for entry in accesses if entry.step > commit.step), accesses[-1])

    match _find_kind(edge, before, after):
        case Kind.RW:
            kind = graph.RW
            source = before.select("read", row)[0]
            target = after.select("write", row)[-1]
            because = f"{before.name}'s read of {row} missed {after.name}'s {_name_write(target)}"
        case Kind.EXISTENCE_RW:
            kind = graph.PREDICATE
            source = before.select("search", row)[0]
            target = after.select("write", row)[-1]
            because = f"{before.name}'s search missed {after.name}'s {_name_write(target)} of {row}"
        case Kind.WR | Kind.EXISTENCE_WR:
            kind = graph.WR
            source = before.select("write", row)[-1]
            target = find_access_after_commit("read" if edge.kind is Kind.WR else "search")
            because = f"{after.name} saw {before.name}'s {_name_write(source)} of {row}"
        case Kind.WW:
            kind = graph.WW
            source = before.select("write", row)[-1]
            target = after.select("write", row)[0]
            because = f"{after.name} overwrote {before.name}'s {_name_write(source)} of {row}"
        case _:
            kind = graph.SESSION if edge.kind is Kind.SESSION else graph.REAL_TIME
            source = commit
            target = after.entries[0]
            because = f"{after.name} began after {before.name} had committed"
    return Dependency(before.name, after.name, kind, row, because, (source.step, target.step))


def _find_kind(edge: Edge, before: _Transaction, after: _Transaction) -> Kind:
    """Return the kind of an edge. For a lost update, tell whether a read or a search missed the write."""
    if edge.kind is not Kind.SAME_READ:
        return edge.kind
    reads = before.select("read", edge.row)
    searches = before.select("search", edge.row)
    if not reads:
        return Kind.EXISTENCE_RW
    commit = after.entries[-1]
    is_only_search_early = searches and searches[0].step < commit.step < reads[0].step
    return Kind.EXISTENCE_RW if is_only_search_early else Kind.RW


def _name_write(write: _Entry) -> str:
    if not write.event.exists:
        return "delete"
    return "update" if write.event.existed else "insert"


def _name_anomaly(cycle: Edges) -> str:
    """Return the textbook name of a cycle of dependencies."""
    kinds = [edge.kind for edge in cycle]
    has_one_row = len({edge.row for edge in cycle}) == 1
    if Kind.EXISTENCE_RW in kinds:
        return "phantom"
    if has_one_row:
        sees_later_version = kinds[-1] in (Kind.WR, Kind.EXISTENCE_WR)
        return "non-repeatable read" if sees_later_version else "lost update"
    if all(kind is Kind.RW for kind in kinds):
        return "write skew"
    if sum(kind in ANTI for kind in kinds) == 1:
        return "read skew"
    if kinds == [Kind.RW, Kind.WR, Kind.RW, Kind.WR]:
        return "long fork"
    return "anti-dependency cycle"


def _state_order(dependency: Dependency) -> str:
    return f"{dependency.before} comes before {dependency.after}, because {dependency.because}."


def _list_name_tags(transactions: Sequence[_Transaction]) -> Iterator[Tag]:
    """Label the start of each transaction that has another name than its node, such as `Clerk#2`."""
    for transaction in transactions:
        first = transaction.entries[0]
        if transaction.name != first.event.connection.node:
            yield Tag(first.step, first.lane, transaction.name, CITED)


def _draw_bar(transaction: _Transaction) -> Bar:
    first = transaction.entries[0]
    last = transaction.entries[-1]
    return Bar(first.lane, transaction.name, first.step, last.step, CITED)
