"""The monitor of isolation levels for protocols that do not serialize in the order of their commits.

It keeps the dependency graph (Adya, 1999) of a few transactions for each client, and forgets those that
abort. A read may precede the commit of its writer, and writers of a key may overlap.

A transaction is represented by its *slot*: its client, and its number if a client has room for several.
Events only record who has read and overwritten what. The alarm is an expression that searches the graph.

"Dependency graphs" in docs/design/monitors.md lists the alarms, and explains why `begin`, `read`, `commit`
and `abort` may be recorded early.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from math import prod

from dsmc.histories.isolation.levels import SYNONYMS
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, fields_of, read
from dsmc.ir.ops import Op
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Client,
    Event,
    Monitor,
    add,
    clear,
    differs,
    get_initial_value,
    has,
    intersect,
    is_empty,
    is_nonempty,
    is_some,
    remove,
    singleton,
    some,
    when,
)
from dsmc.reduce.monitors.transactions import TransactionMonitor, choose_level, get_key_type

_ATOMIC = "read_atomic"
_SNAPSHOT = "snapshot_isolation"
_SERIAL = "serializable"
#: The levels whose cycles are checked, from the weakest.
_LEVELS = (_ATOMIC, _SNAPSHOT, _SERIAL)
#: The check that adds real-time order to the dependencies.
_REAL_TIME = "real time"
#: The number of slots for each client, in successive attempts. It is passed as one of the checks.
_CAPACITIES = ("1", "3")
_MAX_SLOTS = 12


class DependencyMonitor(Monitor):
    """Tracks the reads and writes of each transaction that has not aborted."""

    false_alarm = (
        ", as when a key gets the same value twice, or a client runs more than"
        f" {_CAPACITIES[-1]} transactions"
    )

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept the same histories as the monitor whose false alarms lead here."""
        return TransactionMonitor.supports(observer)

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the weakest level that implies the guarantee, once with each capacity."""
        guarantee = SYNONYMS.get(observer.promise.guarantee, observer.promise.guarantee)
        # A strong or strict level is the plain level plus real-time order.
        checks = {choose_level(guarantee.removeprefix("strong_"), _LEVELS)}
        if guarantee.startswith(("strict_", "strong_")):
            checks.add(_REAL_TIME)
        return [frozenset({*checks, capacity}) for capacity in _CAPACITIES]

    @staticmethod
    def fits(checks: Checks, clients: tuple[t.Type, ...]) -> bool:
        """Return whether all clients together have few enough slots."""
        client_count = prod(t.size(type_) or 0 for type_ in clients)
        return _get_capacity(checks) * client_count <= _MAX_SLOTS

    def declare_state(self) -> None:
        """Declare the variables of the clients and of the graph."""
        self._initial_value = get_initial_value(self.observer.history)
        self._capacity = _get_capacity(self.checks)
        self._has_real_time = _REAL_TIME in self.checks

        # A *slot* is the node of one transaction in the graph: a client, and a number if it has several.
        slot_parts = self.clients
        if self._capacity > 1:
            slot_parts += (t.Int(0, self._capacity - 1),)
        slot = t.Tuple(slot_parts) if len(slot_parts) > 1 else slot_parts[0]
        key = get_key_type(self.observer.history)
        self._slot_type = slot
        self._slot_count = t.size(slot) or 0
        self._slots = x.whole(slot)
        self._keys = x.whole(key)

        # Recording a `begin` early would lose edges of the real-time order.
        declare = partial(self.declare, early=self.is_sequential and not self._has_real_time)
        self._open = declare("open", t.BOOL, self.clients)
        #: The number of slots that a client's ended transactions occupy. An open one has the next.
        self._used_slots = declare("used", t.Int(0, self._capacity), self.clients)
        #: Whether a transaction has found no free slot.
        self._is_full = declare("full", t.BOOL)
        self._committed = declare("committed", t.Set(slot))
        #: The transactions that read a value that was never written, or that its writer withdrew.
        self._doomed = declare("doomed", t.Set(slot))
        self._writes = declare("writes", self._initial_value.type, (slot, key))
        #: The keys whose initial value a transaction has read.
        self._initial_reads = declare("initial", t.Set(key), (slot,))
        #: The writers of the versions of a key that it has read.
        self._sources = declare("sources", t.Set(slot), (slot, key))
        #: The writers of the versions of a key that precede its own.
        self._older_writers = declare("older", t.Set(slot), (slot, key))
        #: The transactions that had committed when it began. Empty without real-time order.
        self._committed_at_begin = declare("past", t.Set(slot), (slot,))

    # ------------------------------------------------------------ events

    def translate(self, event: Event) -> s.Block:
        """Return the code that records an event in the dependency graph.

        A client has one open transaction at a time, whose node in the graph is its *slot*. An event other
        than `begin` without an open transaction is a range error.
        """
        client = event.client
        if event.kind == "crash":
            return self.for_clients(self._crash, client)
        if event.method == "begin":
            return self._begin(client)

        def record(slot: x.Expr) -> s.Block:
            match event.method:
                case "read":
                    return self._read(slot, *event.args)
                case "write":
                    return self._write(slot, *event.args)
                case "commit":
                    return add(self._committed, singleton(slot)), self._keep_slot(client)
                case "abort":
                    return self._free_slot(slot)
            return ()

        is_open = read(self._open, *client)
        code = [self.reject_if(x.negation(is_open)), self._run_in_slot(client, record)]
        if event.method in ("commit", "abort"):
            code.append(clear(self._open, *client))
        elif event.method == "unknown":
            # The client gives up, which leaves the transaction without an outcome, as a crash does.
            code += self._crash(client)
        return tuple(code)

    def _begin(self, client: Client) -> s.Block:
        """Return code that opens a transaction, and rings the alarm if the graph has no room for it.

        Each client has a fixed number of nodes, its *slots*. For real-time order, the code also records
        which transactions have committed so far.
        """
        code = [
            self.reject_if(read(self._open, *client)),
            when(x.negation(self._has_slot(client)), assign(self._is_full, x.TRUE)),
        ]
        # This takes a local name even if it is unused. Released checkpoints depend on those names.
        record_past = self._run_in_slot(
            client, lambda slot: (assign(self._committed_at_begin, read(self._committed), slot),)
        )
        if self._has_real_time:
            code.append(record_past)
        code.append(assign(self._open, x.TRUE, *client))
        return tuple(code)

    def _has_slot(self, client: Client) -> x.Expr:
        """Return the condition that a client's ended transactions leave a slot for an open one."""
        return apply(Op.LT, read(self._used_slots, *client), x.number(self._capacity))

    def _run_in_slot(self, client: Client, body: Callable[[x.Expr], s.Block]) -> s.Statement:
        """Return code that runs `body` for the *slot* of a client's open transaction, its node in the graph.

        The slot is the client, with the number of its earlier transactions if it has room for several. If
        it has no room left, nothing happens: the alarm has rung already.
        """
        parts = client
        if self._capacity > 1:
            number = x.Convert(read(self._used_slots, *client), t.Int(0, self._capacity - 1))
            parts += (number,)
        value = x.Make(self._slot_type, parts) if len(parts) > 1 else parts[0]

        slot = self.make_local(self._slot_type)
        return when(self._has_slot(client), s.Let(slot.name, value), *body(slot))

    def _keep_slot(self, client: Client) -> s.Statement:
        """Return `used[client] += 1`, which keeps the client's transaction in the graph for good."""
        used = read(self._used_slots, *client)
        incremented = apply(Op.ADD, used, x.number(1), type=t.Int(1, self._capacity + 1))
        return assign(self._used_slots, x.Convert(incremented, used.type), *client)

    def _free_slot(self, slot: x.Expr) -> s.Block:
        """Return code that removes a transaction from the graph."""
        code = [
            self.for_each(self._keys, lambda key: self._withdraw(slot, key)),
            remove(self._doomed, singleton(slot)),
            clear(self._initial_reads, slot),
            clear(self._sources, slot),
            clear(self._older_writers, slot),
        ]
        if self._has_real_time:
            code.append(clear(self._committed_at_begin, slot))
        return tuple(code)

    def _crash(self, client: Client) -> s.Block:
        """Return code that ends a crashed client's open transaction.

        If it has written, it stays in the graph: another may still read that write and commit, which makes
        it count as committed too. Otherwise it can never count, so it is removed.
        """

        def free_or_keep(slot: x.Expr) -> s.Block:
            wrote_nothing = is_empty(read(self._writes, slot))
            return (s.If(wrote_nothing, self._free_slot(slot), (self._keep_slot(client),)),)

        close = (self._run_in_slot(client, free_or_keep), clear(self._open, *client))
        return (s.If(read(self._open, *client), close),)

    def _select_writers(self, key: x.Expr, value: x.Expr) -> x.Expr:
        """Return the transactions whose version of a key has a value, which is an option."""

        def wrote_value(slot: x.Expr) -> x.Expr:
            return conj(is_some(value), x.equal(read(self._writes, slot, key), value))

        return self.select(self._slots, wrote_value)

    def _read(self, reader: x.Expr, key: x.Expr, value: x.Expr) -> s.Block:
        """Return code that records which version was read, or dooms the reader if there is none.

        A transaction that has written the key must read its own value. Any other reads the initial value or
        the version of some writer. A *doomed* reader rings the alarm only once it counts (see
        `is_alarmed`), since it may still abort.
        """
        doom = add(self._doomed, singleton(reader))

        writers = self.make_local(self._slots.type)
        from_writer = (
            s.Let(writers.name, self._select_writers(key, value)),
            s.If(is_empty(writers), (doom,), (add(self._sources, writers, reader, key),)),
        )
        from_initial = add(self._initial_reads, singleton(key), reader)
        from_outside = s.If(x.equal(value, self._initial_value), (from_initial,), from_writer)

        own_write = read(self._writes, reader, key)
        from_itself = when(differs(own_write, value), doom)
        return (s.If(is_some(own_write), (from_itself,), (from_outside,)),)

    def _write(self, writer: x.Expr, key: x.Expr, value: x.Expr) -> s.Block:
        """Return code that adds the newest version of a key. Its value must identify it.

        Writes of a key do not commute. This code assigns `alarm`, which is no early variable, and that
        keeps other reductions from recording a write early.
        """
        is_initial = x.equal(some(value), self._initial_value)
        is_repeated = is_nonempty(self._select_writers(key, some(value)))
        earlier_writers = self.select(
            self._slots, lambda other: is_some(read(self._writes, other, key))
        )
        return (
            # A second write of the key replaces the transaction's first.
            *self._withdraw(writer, key),
            self.alarm_if(disj(is_initial, is_repeated)),
            assign(self._older_writers, earlier_writers, writer, key),
            assign(self._writes, some(value), writer, key),
        )

    def _withdraw(self, writer: x.Expr, key: x.Expr) -> s.Block:
        """Return code that removes a transaction's version of a key, at its abort or its next write of it.

        Whoever has read that version is *doomed*: it has made a dirty read, which is a violation if it
        commits.
        """

        def detach(other: x.Expr) -> s.Block:
            has_read_it = has(read(self._sources, other, key), writer)
            return (
                when(has_read_it, add(self._doomed, singleton(other))),
                remove(self._sources, singleton(writer), other, key),
                remove(self._older_writers, singleton(writer), other, key),
            )

        has_version = is_some(read(self._writes, writer, key))
        detach_all = self.for_each(self._slots, detach)
        return (when(has_version, detach_all, clear(self._writes, writer, key)),)

    # ------------------------------------------------------------ the graph

    def is_alarmed(self) -> x.Expr:
        """Return the condition that the monitor has lost track, or that the dependency graph has a violation.

        Only the transactions that *count* are judged: those that have committed, or from which one that
        counts has read. They must have no forbidden cycle, and none may be *doomed* by reading an invalid
        version.
        """

        def has_violation(counted: x.Expr) -> x.Expr:
            any_is_doomed = self.exists(counted, lambda slot: has(read(self._doomed), slot))
            return disj(any_is_doomed, self._has_cycle(counted))

        committed = read(self._committed)
        # Follow "has read from" backwards from the committed ones. A chain needs no slot twice.
        longest_chain = self._slot_count - 1
        is_violated = self._unroll(committed, self._add_sources, longest_chain, has_violation)
        has_lost_track = disj(read(self.alarm), read(self._is_full))
        return disj(has_lost_track, conj(is_nonempty(committed), is_violated))

    def _add_sources(self, readers: x.Expr) -> x.Expr:
        """Return the set of some transactions and those from which they have read."""

        def is_included(slot: x.Expr) -> x.Expr:
            is_source = self.exists(readers, lambda reader: self._reads_from(reader, slot))
            return disj(has(readers, slot), is_source)

        return self.select(self._slots, is_included)

    def _has_cycle(self, counted: x.Expr) -> x.Expr:
        """Return the condition that some transactions have a cycle that the level forbids.

        As in a topological sort, those without a predecessor are dropped until only cycles and their
        successors remain.
        """

        def drop_roots(remaining: x.Expr) -> x.Expr:
            return self.select(
                remaining, lambda slot: self._has_predecessor(slot, remaining, counted)
            )

        return self._unroll(counted, drop_roots, self._slot_count, is_nonempty)

    def _has_predecessor(self, slot: x.Expr, remaining: x.Expr, counted: x.Expr) -> x.Expr:
        """Return the condition that an edge leads from a `remaining` transaction to `slot`.

        Every dependency is an edge. The levels differ in how they treat anti-dependencies.

        An *anti-dependency* leads from a reader to the writer of a newer version, which it has missed.
        `counted` has all transactions of the graph, and `remaining` those that may still be on a cycle.
        """

        def has_dependency(later: x.Expr) -> x.Expr:
            return self.exists(remaining, lambda earlier: self._depends_on(later, earlier))

        if _ATOMIC in self.checks:
            # Anti-dependencies are no edges, but a fractured read counts as a cycle by itself.
            direct = has_dependency(slot)
            fractured = self.exists(counted, lambda writer: self._is_fractured(slot, writer))
            return disj(direct, fractured)

        if _SERIAL in self.checks:
            # Each anti-dependency is an edge.
            direct = has_dependency(slot)
            missed = self.exists(remaining, lambda reader: self._misses(reader, slot))
            return disj(direct, missed)

        # Snapshot isolation: a dependency and then an anti-dependency are one edge (Cerone and Gotsman).
        through_reader = self.exists(
            counted, lambda reader: conj(self._misses(reader, slot), has_dependency(reader))
        )
        return disj(has_dependency(slot), through_reader)

    def _unroll(
        self,
        start: x.Expr,
        step: Callable[[x.Expr], x.Expr],
        times: int,
        test: Callable[[x.Expr], x.Expr],
    ) -> x.Expr:
        """Return `test(step(...step(start)))` for sets of slots, with a `let` for each result.

        A property cannot contain a loop, so a fixed point is unrolled.
        """
        current = self.make_local(self._slots.type)
        if times == 0:
            return x.Let(current.name, start, test(current), t.BOOL)
        rest = self._unroll(step(current), step, times - 1, test)
        return x.Let(current.name, start, rest, t.BOOL)

    def _reads_from(self, reader: x.Expr, writer: x.Expr) -> x.Expr:
        """Return the condition that one transaction has read a write of another."""
        return self.exists(self._keys, lambda key: has(read(self._sources, reader, key), writer))

    def _depends_on(self, later: x.Expr, earlier: x.Expr) -> x.Expr:
        """Return the condition that a dependency orders one transaction after another."""
        overwrites = self.exists(
            self._keys, lambda key: has(read(self._older_writers, later, key), earlier)
        )
        reads = self._reads_from(later, earlier)
        follows_in_session = self._is_in_session_order(earlier, later)
        follows_in_time = (
            has(read(self._committed_at_begin, later), earlier) if self._has_real_time else x.FALSE
        )
        return disj(reads, overwrites, follows_in_session, follows_in_time)

    def _is_in_session_order(self, first: x.Expr, second: x.Expr) -> x.Expr:
        """Return the condition that one client has run two transactions in this order."""
        if self._capacity == 1:
            return x.FALSE
        *first_client, first_number = fields_of(first)
        *second_client, second_number = fields_of(second)
        is_same_client = conj(*map(x.equal, first_client, second_client))
        return conj(is_same_client, apply(Op.LT, first_number, second_number))

    def _is_fractured(self, reader: x.Expr, writer: x.Expr) -> x.Expr:
        """Return the condition that a transaction has seen another, and yet misses one of its writes."""
        has_seen = disj(self._reads_from(reader, writer), self._is_in_session_order(writer, reader))
        return conj(has_seen, self._misses(reader, writer))

    def _misses(self, reader: x.Expr, writer: x.Expr) -> x.Expr:
        """Return the condition for an anti-dependency: `reader` has read a version older than `writer`'s."""

        def misses_at(key: x.Expr) -> x.Expr:
            read_initial = has(read(self._initial_reads, reader), key)
            overwrote_initial = conj(read_initial, is_some(read(self._writes, writer, key)))
            sources = read(self._sources, reader, key)
            overwritten_sources = intersect(sources, read(self._older_writers, writer, key))
            return disj(overwrote_initial, is_nonempty(overwritten_sources))

        return conj(differs(reader, writer), self.exists(self._keys, misses_at))


def _get_capacity(checks: Checks) -> int:
    """Return the number of slots for each client, which is one of the checks."""
    (capacity,) = checks.intersection(_CAPACITIES)
    return int(capacity)
