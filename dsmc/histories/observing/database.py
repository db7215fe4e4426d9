"""Checks the isolation of the transactions of the standard component `Database`.

A `transactions` history has to work out from values which write each read saw. A database knows: a
read sees the transaction's own write, its snapshot, or else the newest committed version. So the
events here carry no values, and neither wide ranges nor the initial rows concern the observer.

- `observer` follows the open transactions, and decides which version each read sees.
- `graph` keeps the dependencies that can still become part of a cycle.
- `cycles` says which cycles each guarantee forbids.
"""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Hashable, Iterable
from enum import Enum
from typing import NamedTuple, TypeAlias

from dsmc.histories.declarations import Subject, list_parts
from dsmc.histories.model import Value
from dsmc.histories.observing.observers import (
    VIOLATED,
    HistoryEvent,
    ObserverState,
    UnknownGuaranteeError,
)

# ---------------------------------------------------------------- observer
# Follows the transactions of a database, and tells the dependency graph which versions they read.
#
# Example: A takes a snapshot, and B then commits row x. If A reads x later, it sees the version that B has
# replaced. So B's commit first records that read under a stand-in for A, which joins A only if A does read x.
# Every other read sees the transaction's own write or the newest version.

COMMITS = ("commit", "autocommit")


class Connection(NamedTuple):
    """A session of the database. A thread that has lost its connection gets a new one."""

    node: Value
    thread: Value
    reconnects: int


class DatabaseEvent(NamedTuple):
    """One `transaction.record_METHOD` of the component. A row has a name such as `db.rows[1]`."""

    method: str
    connection: Connection
    rows: frozenset[str] = frozenset()
    #: For a write: whether the row exists among the committed ones, and after the write.
    existed: bool = False
    exists: bool = False


class _Transaction(NamedTuple):
    """An open transaction. A statement outside `begin` and `commit` is one too."""

    written: frozenset[Item] = frozenset()
    #: The rows that it has deleted, even if it has inserted them again.
    deleted: frozenset[str] = frozenset()
    #: The written rows that will exist after its commit.
    present: frozenset[str] = frozenset()
    has_snapshot: bool = False
    #: The items of which others have committed a version since its snapshot.
    stale: frozenset[Item] = frozenset()
    #: The row that its statement has found, and waits to lock.
    awaited: frozenset[str] = frozenset()

    def list_inserted(self) -> list[str]:
        """Return the rows that its commit will create."""
        return [row for row in self.present if Item(row, is_existence=True) in self.written]


class _OldVersion(NamedTuple):
    """A node with the dependencies that a transaction gets if it reads a stale item of its snapshot."""

    connection: Connection
    item: Item


class _State(NamedTuple):
    transactions: frozenset[tuple[Connection, _Transaction]] = frozenset()
    paths: frozenset[Path] = frozenset()


class DatabaseObserver:
    """Checks an isolation level, or the absence of an anomaly, at each commit."""

    def __init__(self, guarantee: str, *, has_searches: bool = True) -> None:
        self.initial: ObserverState = _State()
        self.undecided_reason = ""
        rules = RULES | SEARCH_RULES if has_searches else RULES
        name = list_parts(Subject.TRANSACTIONS, guarantee)[0].name  # this resolves synonyms
        if name not in rules:
            raise UnknownGuaranteeError(guarantee)
        self._rule = rules[name]

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Return the state after an event, or `VIOLATED` if it is a commit that closes a forbidden cycle.

        The value of the event is a `DatabaseEvent`.
        """
        assert isinstance(state, _State)
        assert isinstance(event.value, DatabaseEvent)
        tracker = _Tracker(self._rule, state)
        cycle = tracker.apply(event.value)
        return VIOLATED if cycle else tracker.freeze()

    def find_cycle(self, events: Iterable[DatabaseEvent]) -> Evidence | None:
        """Return the first forbidden cycle of a history.

        Its `commits` have, for each edge, the position of the event that commits the edge's source.
        """
        tracker = _Tracker(self._rule, _State())
        for time, event in enumerate(events):
            if cycle := tracker.apply(event, time):
                return cycle._replace(commits=(time, *cycle.commits))
        return None


class _Tracker:
    """A mutable copy of the observer's state."""

    def __init__(self, rule: Rule, state: _State) -> None:
        self._open = dict(state.transactions)
        self._graph = DependencyGraph(rule, state.paths)

    def freeze(self) -> _State:
        return _State(frozenset(self._open.items()), frozenset(self._graph.paths))

    def apply(self, event: DatabaseEvent, time: int = 0) -> Evidence | None:
        """Update the open transactions and the dependency graph for one event of the database.

        Return a forbidden cycle if the event is a commit that closes one. `time` labels a commit in
        reports.
        """
        connection = event.connection
        if connection not in self._open:
            self._graph.begin(connection)
        # Any further event of a connection shows that its wait is over.
        transaction = self._open.pop(connection, _Transaction())._replace(awaited=frozenset())

        match event.method:
            case "commit" | "autocommit":
                return self._commit(event, transaction, time)
            case "abort":
                self._drop_snapshot(connection, transaction)
                self._graph.remove(connection)
                return None
            case "snapshot":
                transaction = transaction._replace(has_snapshot=True)
            case "wait" if not transaction.has_snapshot:
                transaction = transaction._replace(awaited=event.rows)
            case "read" | "search":
                for row in event.rows:
                    item = Item(row, is_existence=event.method == "search")
                    self._read(connection, transaction, item)
            case "write":
                transaction = _add_write(transaction, event)
        self._open[connection] = transaction
        return None

    def _read(self, connection: Connection, transaction: _Transaction, item: Item) -> None:
        """Add the dependencies of a read, according to the version that the database shows.

        If the item was overwritten after the transaction's snapshot, it is *stale*. The edges for its old
        version were then prepared under a stand-in node, which now joins the transaction.
        """
        if Item(item.row) in transaction.written:
            return  # it sees its own write
        if item in transaction.stale:
            self._graph.merge(_OldVersion(connection, item), connection)
        else:
            self._graph.read(connection, item)

    def _commit(
        self, event: DatabaseEvent, transaction: _Transaction, time: int
    ) -> Evidence | None:
        """Install a transaction's writes in the dependency graph. Return a forbidden cycle, if any."""
        self._drop_snapshot(event.connection, transaction)
        self._keep_old_versions(transaction.written)

        # A statement that has waited for a deleted row reports that the row is missing, whatever is
        # committed before it resumes. So it reads now, on the side of this commit that lacks the row.
        # If the row was inserted again, neither side does, and it counts as reading both.
        waiters = self._wake_waiters(transaction.deleted) if event.method == "commit" else {}
        for waiter, row in waiters.items():
            if row in transaction.present:
                self._graph.read(waiter, Item(row))

        inserted = transaction.list_inserted()
        for row in inserted:
            self._graph.note_absence(row)
        for item in transaction.written:
            self._graph.write(event.connection, item)
        for waiter, row in waiters.items():
            if row not in inserted:
                self._graph.read(waiter, Item(row))

        return self._graph.commit(event.connection, time)

    def _keep_old_versions(self, overwritten: frozenset[Item]) -> None:
        """Prepare for later reads of the versions that a commit replaces, by transactions with a snapshot.

        The graph knows only the newest version of each item. So each such read is recorded now, under a
        stand-in node, which joins its transaction only if the read really happens.
        """
        for connection, other in self._open.items():
            if other.has_snapshot:
                for item in overwritten - other.stale:
                    self._graph.read(_OldVersion(connection, item), item)
                self._open[connection] = other._replace(stale=other.stale | overwritten)

    def _wake_waiters(self, rows: frozenset[str]) -> dict[Connection, str]:
        """End the waits for some rows, and return the row of each waiter."""
        waiters = {}
        for connection, other in self._open.items():
            for row in other.awaited & rows:
                waiters[connection] = row
                self._open[connection] = other._replace(awaited=frozenset())
        return waiters

    def _drop_snapshot(self, connection: Connection, transaction: _Transaction) -> None:
        """Remove the stand-in nodes for the old versions that an ending transaction could still have read."""
        for item in transaction.stale:
            self._graph.remove(_OldVersion(connection, item))


def _add_write(transaction: _Transaction, write: DatabaseEvent) -> _Transaction:
    """Return a transaction with one more insert, update or delete of a row.

    The row's *existence* is an item of its own, which searches read. It counts as written only if the row
    now exists and did not before the transaction, or the reverse.
    """
    (row,) = write.rows
    existence = Item(row, is_existence=True)
    written = transaction.written | {Item(row), existence}
    if write.exists == write.existed:  # this may also undo an earlier insert or delete
        written -= {existence}
    if write.exists:
        return transaction._replace(written=written, present=transaction.present | {row})
    present = transaction.present - {row}
    deleted = transaction.deleted | {row}
    return transaction._replace(written=written, present=present, deleted=deleted)


# ---------------------------------------------------------------- graph
# The dependency graph of a database, from which each transaction is removed when it commits.
#
# Example: A reads row x, and B then writes x and commits. A precedes B, and B precedes the next writer
# of x, whoever that will be. So B can be replaced by a path from A to a *placeholder* for that writer.
# If A now writes x and commits, it takes the placeholder's place, and the path closes a cycle.
#
# The nodes are thus the open transactions, the old versions in their snapshots, and the placeholders.
# Their number does not depend on the length of the run.

Node: TypeAlias = Hashable


class Item(NamedTuple):
    """Something that has versions: a row, or its existence, which only inserts and deletes change."""

    row: str
    is_existence: bool = False

    @property
    def anti_dependency(self) -> Edge:
        """The edge from a reader to the writer of the next version."""
        return Edge(Kind.EXISTENCE_RW if self.is_existence else Kind.RW, self.row)


class _Placeholder(NamedTuple):
    """The transactions that will have some relation to an item or a connection."""

    relation: str
    subject: Hashable = None


_NEXT_WRITER = "next writer"
_READERS = "readers"
_LATER_IN_SESSION = "later in session"
_NOT_YET_BEGUN = _Placeholder("not yet begun")


class Path(NamedTuple):
    """Dependencies that lead through committed transactions only, as the rule has shortened them."""

    source: Node
    target: Node
    edges: Edges


class Evidence(NamedTuple):
    """A path in full, for explanations: its edges, and the commit times of the transactions between."""

    edges: Edges = ()
    commits: tuple[int, ...] = ()

    def rank(self) -> tuple[int, int, str]:
        """Return a key that puts the simplest explanation first, and breaks ties repeatably."""
        phantoms = sum(edge.kind is Kind.EXISTENCE_RW for edge in self.edges)
        return len(self.edges), phantoms, repr(self)


class DependencyGraph:
    """Finds the cycles that a rule forbids. The node of an open transaction is its connection.

    The evidence is complete only in a graph that has started without paths.
    """

    def __init__(self, rule: Rule, paths: Iterable[Path]) -> None:
        self._rule = rule
        self.paths = dict.fromkeys(paths, Evidence())

    def begin(self, connection: Node) -> None:
        """Order a new transaction after the committed ones: in its session, and in real time.

        Their edges were attached to placeholders for such future transactions, and are copied from there.
        """
        self._copy_incoming(_Placeholder(_LATER_IN_SESSION, connection), connection)
        self._copy_incoming(_NOT_YET_BEGUN, connection)

    def read(self, reader: Node, item: Item) -> None:
        """Add the edges for a read of an item's newest version: from its writer, and to the next writer.

        The next writer is not known yet, so a placeholder stands for it. Another one has kept the edge from
        the last writer for all future readers.
        """
        next_writer = _Placeholder(_NEXT_WRITER, item)
        # The earlier readers of this version have a direct edge to the next writer. Link them with this one.
        for path in self._list_incoming(next_writer):
            if path.edges == (Edge(Kind.RW, item.row),):
                self._add_edge(reader, path.source, Edge(Kind.SAME_READ, item.row))
                self._add_edge(path.source, reader, Edge(Kind.SAME_READ, item.row))
        self._copy_incoming(_Placeholder(_READERS, item), reader)
        self._add_edge(reader, next_writer, item.anti_dependency)

    def note_absence(self, row: str) -> None:
        """Count the searches for a row that is about to be inserted as reads of the same version.

        Only the insert shows that they found no row, and so learnt all that a read would have.
        """
        if Kind.SAME_READ not in self._rule.kinds:
            return
        # A search for the row has an edge to whoever changes its existence next.
        inserter = _Placeholder(_NEXT_WRITER, Item(row, is_existence=True))
        for search in self._list_incoming(inserter):
            self.read(search.source, Item(row))

    def write(self, writer: Node, item: Item) -> None:
        """Add the edges for a new version of an item, whose writer is about to commit.

        The writer takes over the edges of the placeholder for "the next writer". It then gets edges to new
        placeholders, which stand for the future readers of its version and for the writer after it.
        """
        next_writer = _Placeholder(_NEXT_WRITER, item)
        readers = _Placeholder(_READERS, item)
        has_read = Path(writer, next_writer, (item.anti_dependency,)) in self.paths
        self.merge(next_writer, writer)
        self.remove(readers)
        if item.is_existence:
            self._add_edge(writer, readers, Edge(Kind.EXISTENCE_WR, item.row))
            if has_read:
                # A search conflicts with the next change by another transaction, whatever its own.
                self._add_edge(writer, next_writer, item.anti_dependency)
        else:
            self._add_edge(writer, readers, Edge(Kind.WR, item.row))
            self._add_edge(writer, next_writer, Edge(Kind.WW, item.row))

    def commit(self, connection: Node, time: int) -> Evidence | None:
        """Remove a committing transaction from the graph, and return a forbidden cycle if it closes one.

        Each path into it is joined with each path out of it, so a later cycle through it is still found.
        The graph thus never grows with the length of the run.
        """
        cycles = [path for path in self._list_incoming(connection) if path.source == connection]
        # Some rules ignore what a transaction has missed if it shows another anomaly, such as a read skew.
        is_excluded = any(self._rule.excludes_reader(cycle.edges) for cycle in cycles)
        forbidden = [self.paths[cycle] for cycle in cycles if self._rule.forbids(cycle.edges)]
        if forbidden and not is_excluded:
            return min(forbidden, key=Evidence.rank)

        # It precedes the later transactions of its session, and all that have yet to begin.
        successors = _Placeholder(_LATER_IN_SESSION, connection)
        self._add_edge(connection, successors, Edge(Kind.SESSION))
        self._add_edge(connection, _NOT_YET_BEGUN, Edge(Kind.REAL_TIME))

        removed = self.remove(connection)
        incoming = [path for path in removed if path.source != connection]
        outgoing = [path for path in removed if path.target != connection]
        if is_excluded:
            outgoing = [path for path in outgoing if path.edges[0].kind is not Kind.RW]
        for first in incoming:
            for second in outgoing:
                if edges := self._rule.join(first.edges, second.edges):
                    before = removed[first]
                    after = removed[second]
                    commits = (*before.commits, time, *after.commits)
                    evidence = Evidence(before.edges + after.edges, commits)
                    self._add(Path(first.source, second.target, edges), evidence)
        return None

    def merge(self, old: Node, new: Node) -> None:
        """Give all paths of one node to another."""
        for path, evidence in self.remove(old).items():
            source = new if path.source == old else path.source
            target = new if path.target == old else path.target
            self._add(Path(source, target, path.edges), evidence)

    def remove(self, node: Node) -> dict[Path, Evidence]:
        """Remove the paths from and to a node, and return them."""
        touching = [path for path in self.paths if node in (path.source, path.target)]
        return {path: self.paths.pop(path) for path in touching}

    def _list_incoming(self, node: Node) -> list[Path]:
        return [path for path in self.paths if path.target == node]

    def _copy_incoming(self, placeholder: _Placeholder, node: Node) -> None:
        """Give a transaction a copy of each path that leads to a placeholder for such transactions."""
        for path in self._list_incoming(placeholder):
            self._add(path._replace(target=node), self.paths[path])

    def _add_edge(self, source: Node, target: Node, edge: Edge) -> None:
        """Add a dependency, unless the isolation level's rule ignores edges of its kind."""
        regarded = self._rule.classify(edge)
        if regarded.kind in self._rule.kinds:
            self._add(Path(source, target, (regarded,)), Evidence((edge,)))

    def _add(self, path: Path, evidence: Evidence) -> None:
        """Add a path. If the graph has it already, keep the simpler of the two explanations for reports."""
        if path.source == path.target and len(path.edges) == 1:
            return  # a transaction does not conflict with itself
        known = self.paths.setdefault(path, evidence)
        # A path that was restored from the observer's state has empty evidence, which needs no ranking.
        if known.edges and known is not evidence:
            self.paths[path] = min(known, evidence, key=Evidence.rank)


# ---------------------------------------------------------------- cycles
# The dependency cycles that each isolation level or anomaly forbids (Adya, 1999).
#
# In a database that shows only committed data, every dependency follows the order of the commits,
# except an *anti-dependency*: a reader precedes the writer of a version that it missed. A cycle is
# listed from the transaction that commits last, so it always begins with an anti-dependency.
#
# Example: in a write skew, A misses B's write of y, and B misses A's write of x. Serializability forbids this
# cycle. Snapshot isolation allows it, because its two anti-dependencies are adjacent.
#
# A rule also shortens paths to the few edges that it needs. This makes the observer finite.


class Kind(Enum):
    """Why one transaction must precede another. The *existence* of a row is what a search tests."""

    WW = "the second overwrote the first's version"
    WR = "the second read the first's version"
    RW = "the second overwrote the version that the first read"
    EXISTENCE_WR = "the second saw that the first had inserted or deleted a row"
    EXISTENCE_RW = "the first missed that the second inserted or deleted a row"
    SESSION = "the second ran later on the first's connection"
    REAL_TIME = "the second began after the first had committed"
    SAME_READ = "both read the same version"


class Edge(NamedTuple):
    """One dependency, and the name of its row if it has one that matters."""

    kind: Kind
    row: str = ""


Edges: TypeAlias = tuple[Edge, ...]

ANTI = frozenset({Kind.RW, Kind.EXISTENCE_RW})
_READS_FROM = frozenset({Kind.WR, Kind.EXISTENCE_WR})
_FLOW = _READS_FROM | {Kind.WW}
_ITEMS = _FLOW | {Kind.RW}
_DATA = _FLOW | ANTI
_SESSIONS = _DATA | {Kind.SESSION}
_REAL_TIME = _DATA | {Kind.REAL_TIME}
_CAUSAL = _READS_FROM | {Kind.SESSION}
_AS_READ = {Kind.EXISTENCE_RW: Kind.RW, Kind.EXISTENCE_WR: Kind.WR}

#: Stands for a path about which a rule needs to know nothing more.
_PLAIN_PATH = (Edge(Kind.RW), Edge(Kind.WR))


class Rule(ABC):
    """Recognises the forbidden cycles among those whose edges have the given `kinds`."""

    def __init__(self, kinds: frozenset[Kind]) -> None:
        self.kinds = kinds

    def classify(self, edge: Edge) -> Edge:
        """Return a dependency as this rule regards it."""
        return edge

    @abstractmethod
    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Return a short summary of two consecutive paths, or None if no forbidden cycle can contain them.

        The summary keeps only what the rule needs to judge a cycle, so there are finitely many. It has at
        least two edges, so that it cannot be taken for a direct dependency.
        """

    def forbids(self, cycle: Edges) -> bool:
        """Return whether a path that leads back to its start violates the guarantee."""
        return True

    def excludes_reader(self, cycle: Edges) -> bool:
        """Return whether the anti-dependencies of a transaction with this cycle no longer count."""
        return False


class _AnyCycle(Rule):
    """Forbids every cycle, as serializability does."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Summarise every path in the same way, since only its existence matters."""
        return _PLAIN_PATH


class _SingleAntiDependency(Rule):
    """Forbids the cycles with exactly one anti-dependency (G-single), such as a read skew."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Summarise two consecutive paths, or return None if the second adds another anti-dependency.

        A cycle is listed from an anti-dependency, so it has its only one already.
        """
        return None if second[0].kind in ANTI else _PLAIN_PATH


class _SeparatedAntiDependencies(Rule):
    """Forbids the cycles in which each anti-dependency directly follows one of the `separators`.

    With every other kind of edge as a separator, that is snapshot isolation. They always include `WR`.
    """

    def __init__(self, kinds: frozenset[Kind], separators: frozenset[Kind] | None = None) -> None:
        super().__init__(kinds)
        self._separators = separators or kinds - ANTI

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Summarise two consecutive paths by whether the last edge may precede an anti-dependency.

        Return None if an anti-dependency at the joint lacks such a *separator*, since that allows the
        cycle.
        """
        if second[0].kind in ANTI and first[-1].kind not in self._separators:
            return None
        if second[-1].kind in self._separators:
            return _PLAIN_PATH  # it ends in WR, which is always a separator
        return Edge(Kind.RW), Edge(Kind.RW)  # RW never is one

    def forbids(self, cycle: Edges) -> bool:
        """Forbid a cycle if its last edge is a separator: its first is always an anti-dependency."""
        return cycle[-1].kind in self._separators


class _Phantom(Rule):
    """Some transaction missed an insert or a delete."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Summarise two consecutive paths by whether a search on them has missed an insert or a delete."""
        has_missed_change = self.forbids(first + second)
        if has_missed_change:
            return Edge(Kind.EXISTENCE_RW), Edge(Kind.WR)
        return _PLAIN_PATH

    def forbids(self, cycle: Edges) -> bool:
        return any(edge.kind is Kind.EXISTENCE_RW for edge in cycle)


class _WriteSkew(Rule):
    """Two anti-dependencies on different rows, of reads or of searches."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Keep two consecutive paths only if they are single edges on different rows, as in a write skew."""
        path = first + second
        return path if len(path) == 2 and path[0].row != path[1].row else None


class _LostUpdate(Rule):
    """Two transactions read one version of a row, and writes of that row lead from one to the other."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Keep a path only if it is "both read one version of a row", followed by overwrites of that row.

        If it becomes a cycle, one of the two readers has overwritten the other's update without seeing it.
        """
        read = first[0]
        write = second[0]
        if read.kind is Kind.SAME_READ and write == Edge(Kind.WW, read.row):
            return read, write
        return None


class _MissedVisibleWrite(Rule):
    """A read missed a later version of its row, although that version's writer is visible to it.

    The cycle is an anti-dependency, any further writes of the row, and a path from the last writer.
    """

    @abstractmethod
    def _keeps_visible(self, path: Edges, edge: Edge) -> bool:
        """Return whether the writer is visible to the transaction that one more edge leads to."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Extend a path that begins with a missed write by one more edge, or return None if it is harmless.

        As long as the path follows overwrites of the missed row, it keeps that row's name. Once it goes on
        to a transaction that must see such a write, it becomes `_PLAIN_PATH`, which is forbidden as a
        cycle.
        """
        missed = first[0]
        edge = second[0]
        overwrites_missed_row = edge == Edge(Kind.WW, missed.row)
        is_already_visible = self.forbids(first)
        if overwrites_missed_row and not is_already_visible:
            return missed, edge
        return _PLAIN_PATH if self._keeps_visible(first, edge) else None

    def forbids(self, cycle: Edges) -> bool:
        """Forbid a cycle on which the missed write has become visible, which `join` marks in this way."""
        return cycle == _PLAIN_PATH


class _NonRepeatableRead(_MissedVisibleWrite):
    def _keeps_visible(self, path: Edges, edge: Edge) -> bool:
        """A missed write is visible only to a transaction that reads the same row from its writer."""
        return edge == Edge(Kind.WR, path[0].row)


class _FracturedRead(_MissedVisibleWrite):
    def _keeps_visible(self, path: Edges, edge: Edge) -> bool:
        """A missed write is visible to a transaction that reads any row directly from its writer.

        `_PLAIN_PATH` has such a read already, and visibility does not pass through a second one.
        """
        return edge.kind is Kind.WR and path != _PLAIN_PATH


class _CausalityViolation(_MissedVisibleWrite):
    def _keeps_visible(self, path: Edges, edge: Edge) -> bool:
        """A missed write is visible along any chain of reads and session order from its writer."""
        return edge.kind in _CAUSAL


class _LongFork(Rule):
    """Two anti-dependencies on different rows, each after a read, and neither reader has a read skew."""

    def join(self, first: Edges, second: Edges) -> Edges | None:
        """Summarise two consecutive paths by their anti-dependencies, and by whether they end in a read.

        In a long fork, two readers each see one of two writes and miss the other. So return None if there
        are more than two anti-dependencies, two on one row, or one that does not directly follow a read.
        """
        missed = [edge for edge in first + second if edge.kind is Kind.RW]
        repeats_row = len(set(missed)) < len(missed)
        if len(missed) > 2 or repeats_row:
            return None
        if second[0].kind is Kind.RW and first[-1].kind not in _READS_FROM:
            return None
        ending = Kind.WR if second[-1].kind in _READS_FROM else Kind.WW
        return *missed, Edge(ending)

    def forbids(self, cycle: Edges) -> bool:
        """Forbid a cycle with two anti-dependencies if it ends in a read, which precedes the first."""
        return not self.excludes_reader(cycle) and cycle[-1].kind is Kind.WR

    def excludes_reader(self, cycle: Edges) -> bool:
        """A cycle with one anti-dependency is a read skew, and such a reader is no part of a long fork."""
        return sum(edge.kind is Kind.RW for edge in cycle) == 1


class _SearchesAsReads(Rule):
    """Applies a rule about reads to searches too, which read whether a row exists."""

    def __init__(self, of_reads: Rule) -> None:
        super().__init__(of_reads.kinds)
        self._rule_for_reads = of_reads

    def classify(self, edge: Edge) -> Edge:
        return Edge(_AS_READ.get(edge.kind, edge.kind), edge.row)

    def join(self, first: Edges, second: Edges) -> Edges | None:
        return self._rule_for_reads.join(first, second)

    def forbids(self, cycle: Edges) -> bool:
        return self._rule_for_reads.forbids(cycle)

    def excludes_reader(self, cycle: Edges) -> bool:
        return self._rule_for_reads.excludes_reader(cycle)


#: The rule of the guarantees that every level of the database provides, because it installs writes at
#: the commit, and a later read never sees an earlier state. No cycle lacks an anti-dependency.
_READ_COMMITTED = _AnyCycle(_FLOW)

RULES: dict[str, Rule] = {
    "strict_serializable": _AnyCycle(_REAL_TIME),
    "serializable": _AnyCycle(_SESSIONS),
    "pl_3": _AnyCycle(_DATA),
    "strong_snapshot_isolation": _SeparatedAntiDependencies(_REAL_TIME),
    "snapshot_isolation": _SeparatedAntiDependencies(_SESSIONS),
    "generalized_snapshot_isolation": _SeparatedAntiDependencies(_DATA),
    "parallel_snapshot_isolation": _SingleAntiDependency(_SESSIONS),
    "prefix_consistency": _SeparatedAntiDependencies(_SESSIONS, separators=_CAUSAL),
    "repeatable_read": _AnyCycle(_ITEMS),
    "causal": _CausalityViolation(_ITEMS | _CAUSAL),
    "read_atomic": _FracturedRead(_ITEMS),
    "read_committed_monotonic": _READ_COMMITTED,
    "read_committed": _READ_COMMITTED,
    "read_uncommitted": _READ_COMMITTED,
    "dirty_write": _READ_COMMITTED,
    "dirty_read": _READ_COMMITTED,
    "aborted_read": _READ_COMMITTED,
    "intermediate_read": _READ_COMMITTED,
    "circular_information_flow": _READ_COMMITTED,
    "non_repeatable_read": _NonRepeatableRead(_ITEMS),
    "lost_update": _LostUpdate(frozenset({Kind.SAME_READ, Kind.RW, Kind.WW})),
    "read_skew": _SingleAntiDependency(_ITEMS),
    "write_skew": _WriteSkew(ANTI),
    "long_fork": _LongFork(_ITEMS),
    "g2_item": _AnyCycle(_ITEMS),
    "phantom": _Phantom(_DATA),
    "g2": _AnyCycle(_DATA),
}

#: The rules that replace those above if the spec has a search. Without one, they would only add states.
#: `repeatable_read` and `g2_item` are missing because Adya defines them to allow phantoms.
SEARCH_RULES: dict[str, Rule] = {
    "causal": _SearchesAsReads(RULES["causal"]),
    "read_atomic": _SearchesAsReads(RULES["read_atomic"]),
    "non_repeatable_read": _SearchesAsReads(RULES["non_repeatable_read"]),
    "read_skew": _SearchesAsReads(RULES["read_skew"]),
    "long_fork": _SearchesAsReads(RULES["long_fork"]),
    # Only a search that finds no row counts here: see `DependencyGraph.note_absence`.
    "lost_update": _LostUpdate(RULES["lost_update"].kinds | {Kind.EXISTENCE_RW}),
}
