"""Isolation levels and anomalies of list-append histories, by their definitions.

Every outcome of each indeterminate transaction and every order of the appends to each key is tried. A
read observes the writer of each element, and must be a prefix of its key's order. Elements are unique.
"""

from __future__ import annotations

from itertools import combinations, groupby, pairwise, permutations, product
from typing import Any, NamedTuple

from dsmc.histories.model import Append, Status
from tests.support.definitions import transactions as registers
from tests.support.isolation_oracle import acyclic, at_most_one, closure, orders


class Lookup(NamedTuple):
    """A read of a list. `own` is what the reader had appended, and `others` the rest of the list."""

    tx: int
    key: Any
    values: tuple
    own: tuple

    @property
    def others(self):
        return tuple(value for value in self.values if value not in self.own)


class Outcome:
    """A history in which it is settled which transactions committed."""

    def __init__(self, txs, committed):
        self.txs, self.committed = txs, sorted(committed)
        self.writer, self.appends, self.reads = {}, {}, []
        for n, tx in enumerate(txs):
            for access in tx.accesses:
                own = self.appends.get((n, access.key), ())
                if isinstance(access, Append):
                    self.writer[access.key, access.value] = n
                    self.appends[n, access.key] = (*own, access.value)
                elif n in committed:
                    self.reads.append(Lookup(n, access.key, access.values, own))
        self.wr = {(n, r.tx) for r in self.reads for n in self.list_writers(r) & committed - {r.tx}}
        ended = [(a, b) for a, b in permutations(committed, 2) if txs[a].status is Status.OK]
        self.time = {(a, b) for a, b in ended if txs[a].returned < txs[b].invoked}
        self.session = {(a, b) for a, b in self.time if txs[a].session == txs[b].session}
        self.is_well_formed = all(r.values == r.others + r.own for r in self.reads)

    def list_writers(self, read):
        return {self.writer[read.key, value] for value in read.others}

    def has_aborted_read(self):
        return any(self.list_writers(read) - {*self.committed} for read in self.reads)

    def has_intermediate_read(self):
        """A read lacks the last append of a writer that it observed, or ends with an earlier one."""
        return any(
            last not in read.values or (self.writer[read.key, end] == n and end != last)
            for read in self.reads
            for n in self.list_writers(read) & {*self.committed} - {read.tx}
            for last, end in [(self.appends[n, read.key][-1], read.others[-1])]
        )

    def has_future_read(self):
        return any(read.tx in self.list_writers(read) for read in self.reads)

    def find_version(self, read):
        """Return a list without the elements at its end that the reader appends itself."""
        values = read.others
        while values and self.writer[read.key, values[-1]] == read.tx:
            values = values[:-1]
        return values

    def drop_aborted(self, key, values):
        return tuple(value for value in values if self.writer[key, value] in self.committed)

    def list_executions(self):
        keys = sorted({key for key, _ in self.writer})
        every = product(*map(self._list_orders, keys))
        return [Execution(self, dict(zip(keys, one, strict=True))) for one in every]

    def _list_orders(self, key):
        appended = [self.appends.get((n, key), ()) for n in self.committed]
        seen = [self.drop_aborted(key, read.values) for read in self.reads if read.key == key]
        return [
            order
            for order in permutations(value for own in appended for value in own)
            if all(order[: len(values)] == values for values in seen)
            and all(tuple(value for value in order if value in own) == own for own in appended)
        ]


class Execution:
    """An outcome with the final list of each key, and the dependency graph that follows."""

    def __init__(self, outcome, lists):
        self.outcome, self.lists = outcome, lists
        self.wr, self.ww, self.rw = outcome.wr, set(), set()
        for key, values in lists.items():
            writers = [outcome.writer[key, value] for value in values]
            self.ww |= set(pairwise(n for n, _ in groupby(writers)))
            for read in (read for read in outcome.reads if read.key == key):
                seen = outcome.drop_aborted(key, outcome.find_version(read))
                at = values.index(seen[-1]) if seen else -1
                following = (n for n in writers[at + 1 :] if not seen or n != writers[at])
                if (overwriter := next(following, read.tx)) != read.tx:
                    self.rw.add((read.tx, overwriter, key))
        self.plain_rw, self.predicate_rw = {(a, b) for a, b, _ in self.rw}, set()

    def closes_cycle(self, edges, path):
        reachable = closure(path)
        return any((b, a) in reachable for a, b in edges)

    def has_snapshots(self, kept, *, is_serial=False, conflicts=True):
        """Is there a commit order in which each transaction reads the lists after some prefix of it?"""
        o = self.outcome

        def fits(order, at, start):
            tx, missed = order[at], order[start:at]
            rivals = (n for n in missed for k in self.lists if {(n, k), (tx, k)} <= {*o.appends})
            return (
                not any((n, tx) in kept for n in missed)
                and not (conflicts and list(rivals))
                and all(
                    read.others
                    == sum((o.appends.get((n, read.key), ()) for n in order[:start]), ())
                    for read in o.reads
                    if read.tx == tx
                )
            )

        return any(
            all(
                any(fits(order, at, start) for start in range(at if is_serial else 0, at + 1))
                for at in range(len(order))
            )
            for everyone in orders(len(o.txs), kept | self.ww)
            for order in [[n for n in everyone if n in o.committed]]
        )

    def shows_all(self, list_visible):
        """Does each read contain the appends of all transactions that are visible to it?"""
        o = self.outcome
        return acyclic(self.ww | self.wr | o.session) and all(
            {*o.appends.get((n, read.key), ())} <= {*read.values}
            for at, read in enumerate(o.reads)
            for n in list_visible(o, at)
        )


def _read_earlier(o, at):
    return {n for read in o.reads[:at] if read.tx == o.reads[at].tx for n in o.list_writers(read)}


def _directly_before(o, at):
    return {a for a, b in o.wr | o.session if b == o.reads[at].tx}


def _in_past(o, at):
    return {a for a, b in closure(o.wr | o.session) if b == o.reads[at].tx}


#: The levels that allow dirty reads.
DIRTY_LEVELS = {
    "read_uncommitted": lambda e: acyclic(e.ww),
    "strong_session_read_uncommitted": lambda e: acyclic(e.ww | e.outcome.session),
    "strong_read_uncommitted": lambda e: acyclic(e.ww | e.outcome.time),
}
LEVELS = DIRTY_LEVELS | {
    "strict_serializable": lambda e: e.has_snapshots(e.outcome.time, is_serial=True),
    "serializable": lambda e: e.has_snapshots(e.outcome.session, is_serial=True),
    "pl_3": lambda e: e.has_snapshots(set(), is_serial=True),
    "strong_snapshot_isolation": lambda e: e.has_snapshots(e.outcome.time),
    "snapshot_isolation": lambda e: e.has_snapshots(e.outcome.session),
    "generalized_snapshot_isolation": lambda e: e.has_snapshots(set()),
    "prefix_consistency": lambda e: e.has_snapshots(e.outcome.session, conflicts=False),
    "parallel_snapshot_isolation": lambda e: at_most_one(e.ww, e.wr, e.plain_rw, e.outcome.session),
    "consistent_view": lambda e: at_most_one(e.ww, e.wr, e.plain_rw, set()),
    "repeatable_read": lambda e: acyclic(e.ww | e.wr | e.plain_rw),
    "causal": lambda e: e.shows_all(_in_past),
    "read_atomic": lambda e: e.shows_all(_directly_before),
    "read_committed_monotonic": lambda e: e.shows_all(_read_earlier),
    "read_committed": lambda e: acyclic(e.ww | e.wr),
    "strong_session_read_committed": lambda e: acyclic(e.ww | e.wr | e.outcome.session),
    "strong_read_committed": lambda e: acyclic(e.ww | e.wr | e.outcome.time),
}


def _pair_reads(o):
    reads = [read._replace(values=o.find_version(read)) for read in o.reads]
    return [(a, b) for a, b in combinations(reads, 2) if a.key == b.key]


#: The anomalies that need no version order.
OF_READS = {
    "aborted_read": Outcome.has_aborted_read,
    "intermediate_read": Outcome.has_intermediate_read,
    "dirty_read": lambda o: o.has_aborted_read() or o.has_intermediate_read(),
    "non_repeatable_read": lambda o: any(
        a.tx == b.tx and a.others != b.others for a, b in _pair_reads(o)
    ),
    "lost_update": lambda o: any(
        a.tx != b.tx
        and a.others[-1:] == b.others[-1:]
        and {(a.tx, a.key), (b.tx, b.key)} <= {*o.appends}
        for a, b in _pair_reads(o)
    ),
}
#: The others are the same cycles as for registers.
CYCLES = {name: test for name, test in registers.ANOMALIES.items() if name not in OF_READS} | {
    "dirty_write": lambda e: not acyclic(e.ww)
}


def _prefer_without(executions, *anomalies):
    return [e for e in executions if not any(CYCLES[a](e) for a in anomalies)] or executions


def find_verdicts(txs):
    """Return whether each level holds and each anomaly is absent.

    Cycles are left out if no version order explains the reads. docs/design/isolation.md says which
    outcomes and orders count for an anomaly.
    """
    certain = {n for n, tx in enumerate(txs) if tx.status is Status.OK}
    open_ = [n for n, tx in enumerate(txs) if tx.status is Status.INFO]
    chosen = (some for size in range(len(open_) + 1) for some in combinations(open_, size))
    outcomes = [Outcome(txs, certain | {*some}) for some in chosen]
    executions = {outcome: outcome.list_executions() for outcome in outcomes}
    dirty = [e for o in outcomes if o.is_well_formed for e in executions[o]]
    clean = [
        e for e in dirty if not (OF_READS["dirty_read"](e.outcome) or e.outcome.has_future_read())
    ]
    verdicts = {
        name: any(map(level, dirty if name in DIRTY_LEVELS else clean))
        for name, level in LEVELS.items()
    }
    observed = {n for read in outcomes[0].reads for n in outcomes[0].list_writers(read)}
    likely = next(o for o in outcomes if {*o.committed} == certain | (observed & {*open_}))
    verdicts |= {name: not anomaly(likely) for name, anomaly in OF_READS.items()}
    every = executions[likely]
    flows = _prefer_without(every, "dirty_write", "circular_information_flow")
    candidates = dict.fromkeys(CYCLES, flows) | {
        "dirty_write": executions[outcomes[0]],
        "circular_information_flow": every,
        **dict.fromkeys(("write_skew", "long_fork"), _prefer_without(flows, "read_skew")),
    }
    if every:
        verdicts |= {name: not all(map(CYCLES[name], candidates[name])) for name in CYCLES}
    return verdicts
