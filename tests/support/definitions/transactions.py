"""Isolation levels and anomalies by their definitions, for histories with repeated values.

Every source of each read and every version order is tried. The levels are those of `isolation_oracle`, and
the anomalies are cycles in the dependency graph of Adya (1999).
"""

from __future__ import annotations

from functools import cached_property
from itertools import combinations, pairwise, permutations, product
from typing import Any, NamedTuple

from dsmc.histories.model import Read, Status, Transaction, Transactions, Write
from tests.support.isolation_oracle import ORACLE, Small, acyclic, closure


class Step(NamedTuple):
    """A read or a write. A predicate read has the values that it matches."""

    tx: int
    time: int
    method: str
    key: Any
    value: Any
    predicate: frozenset | None = None


class Tx(NamedTuple):
    """Its status is `ok`, `fail` or `info`, and with `info` it has no end."""

    session: Any
    start: int
    steps: tuple[Step, ...] = ()
    status: str = "info"
    end: int | None = None


#: The source of a value that no transaction wrote. That of the initial value is None.
GARBAGE = Step(-1, -1, "write", None, None)


def find_last_write(tx, key, before=float("inf")):
    writes = [s for s in tx.steps if (s.method, s.key) == ("write", key) and s.time < before]
    return writes[-1] if writes else None


def is_version(txs, write):
    """The initial value and the final writes of transactions that did not abort are versions."""
    if write is None or write is GARBAGE:
        return write is None
    return txs[write.tx].status != "fail" and find_last_write(txs[write.tx], write.key) == write


def list_sources(txs, initial, read, *, is_model):
    """Return the writes that a read may have observed, newest first. In a model they precede it."""
    own = find_last_write(txs[read.tx], read.key, read.time)
    if own and own.value == read.value:
        return [own]
    steps = sorted((step for tx in txs for step in tx.steps), key=lambda step: -step.time)
    equal = [s for s in steps if (s.method, s.key, s.value) == ("write", read.key, read.value)]
    equal = [s for s in equal if s.time < read.time or (not is_model and s.tx != read.tx)]
    equal += [None] if read.value == initial else []
    if versions := [write for write in equal if is_version(txs, write)]:
        return versions
    if is_model:
        likely = [write for write in equal if _is_installed(txs[write.tx], write, read.time)][:1]
    else:
        likely = [write for write in equal if txs[write.tx].status != "fail"]
    return likely or equal or [GARBAGE]


def _is_installed(tx, write, time):
    has_aborted = tx.status == "fail" and tx.end < time
    return not has_aborted and find_last_write(tx, write.key, time) == write


def find_committed(txs, source):
    """An unfinished transaction has committed if one that has committed has read from it."""
    committed = {n for n, tx in enumerate(txs) if tx.status == "ok"}
    for _ in txs:
        read = {w.tx for r, w in source.items() if r.tx in committed and w and w is not GARBAGE}
        committed |= {n for n in read if txs[n].status == "info"}
    return committed


class Execution:
    """A history with a source for each read, and with the writers of each key in their order."""

    def __init__(self, txs, initial, source, order):
        self.txs, self.initial, self.order = txs, initial, order
        self.committed = sorted(find_committed(txs, source))
        self.source = {read: write for read, write in source.items() if read.tx in self.committed}
        self.external = {
            read: write
            for read, write in self.source.items()
            if not (write and write.tx == read.tx)
        }
        self.items = {
            read: write
            for read, write in self.external.items()
            if read.predicate is None or read.value in read.predicate
        }
        malformed = {
            read.tx
            for read, write in self.source.items()
            if write is GARBAGE
            or find_last_write(txs[read.tx], read.key, read.time) not in (None, write)
        }
        self.is_well_formed = not any(txs[n].status == "ok" for n in malformed)
        self.is_clean = not malformed and all(
            is_version(txs, write) for write in self.external.values()
        )
        ended = [(a, b) for a, b in permutations(self.committed, 2) if txs[a].status == "ok"]
        self.time = {(a, b) for a, b in ended if txs[a].end < txs[b].start}
        self.session = {(a, b) for a, b in self.time if txs[a].session == txs[b].session}
        self.ww = {pair for writers in order.values() for pair in pairwise(writers)}
        self.wr = {(w.tx, r.tx) for r, w in self.items.items() if w and w.tx in self.committed}
        self.rw, self.predicate_rw = set(), set()
        for read, write in self.source.items():
            if is_version(txs, write):
                self._add_later_versions(read, write)
        self.plain_rw = {(a, b) for a, b, _ in self.rw}

    def _add_later_versions(self, read, write):
        writers = self.order.get(read.key, ())
        seen = writers.index(write.tx) + 1 if write else 0
        if read in self.items:
            self.rw |= {(read.tx, n, read.key) for n in writers[seen : seen + 1] if n != read.tx}
        if read.predicate is not None:
            values = [
                self.initial,
                *(find_last_write(self.txs[n], read.key).value for n in writers),
            ]
            changes = [(a in read.predicate) != (b in read.predicate) for a, b in pairwise(values)]
            changers = [(at, n) for at, n in enumerate(writers) if changes[at] and n != read.tx]
            self.predicate_rw |= {(read.tx, n) for at, n in changers if at >= seen}
            self.wr |= {(n, read.tx) for at, n in changers if at < seen}

    @cached_property
    def small(self):
        """The same with distinct values, for `isolation_oracle`."""

        def rename(step):
            is_write = step.method == "write"
            return Write(step.key, step) if is_write else Read(step.key, self.source[step])

        def renumber(pairs):
            return {(self.committed.index(a), self.committed.index(b)) for a, b in pairs}

        txs = [
            Transaction(n, n, tuple(map(rename, self.txs[n].steps)), Status.OK)
            for n in self.committed
        ]
        small = Small(Transactions(tuple(txs)))
        small.session, small.time = renumber(self.session), renumber(self.time)
        small.installed = renumber(self.ww)
        return small

    def closes_cycle(self, edges, path):
        reachable = closure(path)
        return any((b, a) in reachable for a, b in edges)

    def list_dirty(self, *, aborted):
        writes = (w for w in self.external.values() if w is not GARBAGE)
        dirty = [write for write in writes if not is_version(self.txs, write)]
        return [write for write in dirty if (self.txs[write.tx].status == "fail") == aborted]

    def has_no_cycle(self, *, dirty, order=frozenset()):
        """PL-2, or PL-1 if reads may be dirty. Then unfinished transactions may all have aborted."""
        if not dirty:
            return self.is_clean and acyclic(self.ww | self.wr | order)
        return self.is_well_formed and acyclic(self.certain_ww | order)

    @property
    def certain_ww(self):
        ended = (
            [n for n in writers if self.txs[n].status == "ok"] for writers in self.order.values()
        )
        return {pair for writers in ended for pair in pairwise(writers)}


def _has_lost_update(e):
    updates = [(r, w) for r, w in e.items.items() if find_last_write(e.txs[r.tx], r.key)]
    return any(
        (a.key, v) == (b.key, w) and a.tx != b.tx for (a, v), (b, w) in combinations(updates, 2)
    )


def _has_long_fork(e):
    """Two readers without a read skew each miss a write that the other has observed."""
    past = closure(e.ww | e.wr)
    skewed = {reader for reader, writer in e.plain_rw if (writer, reader) in past}
    missed = [edge for edge in e.rw if edge[0] not in skewed]

    def observes(reader, writer):
        return any(by == reader and (n == writer or (writer, n) in past) for n, by in e.wr)

    return any(
        x != y and observes(a, d) and observes(c, b)
        for (a, b, x), (c, d, y) in product(missed, missed)
    )


ANOMALIES = {
    "dirty_write": lambda e: not acyclic(e.certain_ww),
    "dirty_read": lambda e: e.list_dirty(aborted=True) or e.list_dirty(aborted=False),
    "aborted_read": lambda e: e.list_dirty(aborted=True),
    "intermediate_read": lambda e: e.list_dirty(aborted=False),
    "circular_information_flow": lambda e: e.closes_cycle(e.wr, e.ww | e.wr),
    "non_repeatable_read": lambda e: any(
        (a.tx, a.key) == (b.tx, b.key) and v != w
        for (a, v), (b, w) in combinations(e.items.items(), 2)
    ),
    "lost_update": _has_lost_update,
    "read_skew": lambda e: e.closes_cycle(e.plain_rw, e.ww | e.wr),
    "write_skew": lambda e: any(
        (a, b) == (d, c) and x != y for a, b, x in e.rw for c, d, y in e.rw
    ),
    "long_fork": _has_long_fork,
    "g2_item": lambda e: e.closes_cycle(e.plain_rw, e.ww | e.wr | e.plain_rw),
    "phantom": lambda e: e.closes_cycle(e.predicate_rw, e.ww | e.wr | e.plain_rw | e.predicate_rw),
    "g2": lambda e: ANOMALIES["phantom"](e) or ANOMALIES["g2_item"](e),
}
LEVELS = {name: lambda e, level=level: level(e.small) for name, level in ORACLE.items()} | {
    "pl_3": lambda e: e.has_no_cycle(dirty=False, order=e.plain_rw | e.predicate_rw),
    "repeatable_read": lambda e: e.has_no_cycle(dirty=False, order=e.plain_rw),
    "read_committed": lambda e: e.has_no_cycle(dirty=False),
    "read_uncommitted": lambda e: e.has_no_cycle(dirty=True),
    "consistent_view": lambda e: e.has_no_cycle(dirty=False) and not ANOMALIES["read_skew"](e),
    "strong_session_read_committed": lambda e: e.has_no_cycle(dirty=False, order=e.session),
    "strong_session_read_uncommitted": lambda e: e.has_no_cycle(dirty=True, order=e.session),
    "strong_read_committed": lambda e: e.has_no_cycle(dirty=False, order=e.time),
    "strong_read_uncommitted": lambda e: e.has_no_cycle(dirty=True, order=e.time),
}
#: The levels that a spec can state.
OF_MODELS = (*ORACLE, "read_uncommitted")
#: The levels that dsmc decides only through a weaker and a stronger one.
BRACKETS = {
    "cursor_stability": ("read_committed", "consistent_view"),
    "monotonic_view": ("read_committed", "consistent_view"),
    "monotonic_atomic_view": ("read_committed", "consistent_view"),
    "monotonic_snapshot_read": ("read_committed", "generalized_snapshot_isolation"),
    "forward_consistent_view": ("consistent_view", "generalized_snapshot_isolation"),
    "update_serializable": ("consistent_view", "pl_3"),
}


def list_executions(txs, initial, *, is_model, is_recent=False):
    """Return, for each choice of sources, the executions with every possible version order.

    A model installs versions in the order of its writes. With `is_recent`, no read misses a committed
    write of its value.
    """
    reads = [s for tx in txs if tx.status != "fail" for s in tx.steps if s.method == "read"]
    options = [list_sources(txs, initial, read, is_model=is_model) for read in reads]
    if is_recent:
        options = [_drop_outdated(txs, sources) for sources in options]
    found = []
    for chosen in product(*options):
        source = dict(zip(reads, chosen, strict=True))
        writers = {}
        steps = (step for n in find_committed(txs, source) for step in txs[n].steps)
        for step in sorted(steps, key=lambda step: step.time):
            if step.method == "write" and is_version(txs, step):
                writers.setdefault(step.key, []).append(step.tx)
        orders = product(*([ns] if is_model else permutations(ns) for ns in writers.values()))
        found.append(
            [
                Execution(txs, initial, source, dict(zip(writers, one, strict=True)))
                for one in orders
            ]
        )
    return found


def _drop_outdated(txs, sources):
    for count, write in enumerate(sources, 1):
        if is_version(txs, write) and (write is None or txs[write.tx].status == "ok"):
            return sources[:count]
    return sources


def _prefer_without(executions, *anomalies):
    return [e for e in executions if not any(ANOMALIES[a](e) for a in anomalies)] or executions


def find_violated(txs, initial, names, *, is_model):
    """Return the named levels that no execution satisfies, and the anomalies that none avoids.

    docs/design/isolation.md says which executions are disregarded for an anomaly.
    """
    groups = list_executions(txs, initial, is_model=is_model)
    every = [e for group in groups for e in group]
    flows = [_prefer_without(group, "dirty_write", "circular_information_flow") for group in groups]

    def holds(name):
        if name in LEVELS:
            return any(map(LEVELS[name], every))
        candidates = [e for group in flows for e in group]
        if is_model and name in ("lost_update", "write_skew"):
            recent = list_executions(txs, initial, is_model=True, is_recent=True)
            candidates = [e for group in recent for e in group]
        elif is_model and name == "long_fork":
            candidates = _prefer_without(every, "read_skew")
        elif name in ("write_skew", "long_fork"):
            candidates = [e for group in flows for e in _prefer_without(group, "read_skew")]
        elif name in ("dirty_write", "circular_information_flow"):
            candidates = every
        return not all(map(ANOMALIES[name], candidates))

    return {name for name in names if not holds(name)}
