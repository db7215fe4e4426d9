"""The monitor of session guarantees and causal consistency, for registers and key-value stores.

A write is identified by its key and value, so writing a value twice rings the alarm. A *session* is the
operations of one client between its crashes. Each session *knows* some writes, and may not read one that it
knows to be overwritten. The checks say what it knows:

- `writes`: its own writes, each of which overwrites what it knew of that key;
- `reads`: the writes that it has read, each of which overwrites the others that it knows of that key;
- `writers`: with `reads`, a write also overwrites the earlier ones of its own session;
- `causal`: its whole causal past, in which each write overwrites its own past.

Example: under `writes`, a session that writes 1 and then 2 knows both, and 1 is *stale* for it. The alarm
rings if it then reads 1 or the initial value.

On a single register, `writes`, `reads` and `causal` together give each session one serial order of its causal
past: append the writes that a read reveals, the one that was read last. That is causal memory.

The check `order` maintains one partial order of the writes for all sessions: a write follows what its session
knew, and a write that is read follows the others of its key that the reader knew. With `causal`, the absence
of cycles is causal convergence. Alone, on a single register, it is sequential consistency, which implies
all the other guarantees; a session then needs to know only the last write that it saw.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, disj, read
from dsmc.ir.history import REAL_TIME, RECOVERED, History
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Client,
    Event,
    Monitor,
    add,
    clear,
    get_initial_value,
    has,
    is_nonempty,
    is_small,
    is_some,
    minus,
    remove,
    singleton,
    some,
    union,
    unwrap,
    when,
)

_CHECKS = {
    "read_your_writes": frozenset({"writes"}),
    "monotonic_reads": frozenset({"reads", "writers"}),
    "causal": frozenset({"causal"}),
}
_IMPLIED_BY_CAUSAL_MEMORY = ("causal_memory", "pram", "monotonic_writes", "writes_follow_reads")
_SEQUENTIAL = frozenset({"order"})
_WRITE_METHODS = ("write", "put")
#: A register is treated as a store with this single key.
_REGISTER_KEY = x.number(0)


class SessionMonitor(Monitor):
    """Tracks which writes each session knows."""

    @staticmethod
    def supports(observer: Observer) -> bool:
        """Accept a register or a store with few pairs of a key and a value."""
        # The spec may add options to a guarantee, and the monitor cannot follow these two.
        if RECOVERED in observer.promise.words:
            return False  # in the monitor, a crash always ends a session
        if REAL_TIME in observer.promise.words:
            return False  # in the monitor, only sessions order the writes
        history = observer.history
        return history.object in ("register", "kv") and is_small(_get_write_type(history))

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """Return the sets of checks to try: those for all guarantees on the history, then this one's alone.

        One monitor for the whole `group` has fewer states than one for each guarantee. But it cannot tell
        which of them is violated, so the second set takes over after a false alarm.
        """
        own = _choose_checks(observer)
        if not own:
            return []

        checks_of_each = [_choose_checks(other) for other in group]
        # Sequential consistency implies the others, and so needs none of their checks.
        shared = _SEQUENTIAL if _SEQUENTIAL in checks_of_each else own.union(*checks_of_each)
        if "causal" in shared:
            shared -= {"writers"}  # the causal past includes the writer's earlier writes
        return [own] if shared == own else [shared, own]

    def declare_state(self) -> None:
        """Declare the variables of all checks."""
        self._initial_value = get_initial_value(self.observer.history)
        self._write_type = _get_write_type(self.observer.history)
        self._key_type, _ = self._write_type.items
        self._may_refuse_writes = any(
            event_type.kind == "refused" and event_type.method in _WRITE_METHODS
            for event_type in self.observer.occasions
        )
        writes = t.Set(self._write_type)
        per_write = (self._write_type,)

        #: The write that a client has in progress, or the key of its read.
        self._writing = self.declare("writing", t.Option(self._write_type), self.clients)
        self._reading = self.declare("reading", t.Option(self._key_type), self.clients)
        self._known = self.declare("known", writes, self.clients)
        #: The writes that a session knows to be overwritten.
        self._stale = self.declare("stale", writes, self.clients)
        #: The writes that have begun and may still be read.
        self._written = self.declare("written", writes)
        #: The writes that came before each write, as its session saw it.
        self._past = self.declare("past", writes, per_write)
        #: The predecessors of each write in the common order, transitively closed.
        self._predecessors = self.declare("earlier", writes, per_write)
        #: The writes in progress that were read. It is too late to refuse them.
        self._exposed = self.declare("exposed", writes)
        #: The past of each session's next write: its causal past, or only its own writes.
        self._next_past = self._known
        if "writers" in self.checks:
            self._next_past = self.declare("issued", writes, self.clients)

    def translate(self, event: Event) -> s.Block:
        """Return the code that records a crash, an invocation or a response."""
        if event.kind == "crash":
            return self.for_clients(self._crash, event.client)
        if event.kind == "begin":
            return self._invoke(event)
        return self._respond(event)

    def _crash(self, client: Client) -> s.Block:
        """Return code that ends a client's session at a crash, by forgetting what it has seen and written.

        If the client is idle and never restarts, nothing reads that again, so the code leaves it alone.
        """
        variables = [self._writing, self._reading, self._known, self._stale]
        if "writers" in self.checks:
            variables.append(self._next_past)
        end_session = tuple(clear(variable, *client) for variable in variables)

        if self.may_restart:
            return end_session
        return (s.If(self._is_busy(client), end_session),)

    def _invoke(self, event: Event) -> s.Block:
        """Return code that begins a read or a write. A client has one operation at a time."""
        client = event.client
        args = event.args
        if self.observer.history.object == "register":
            args = (_REGISTER_KEY, *args)

        code = [self.reject_if(self._is_busy(client))]
        if event.method in _WRITE_METHODS:
            write = x.Make(self._write_type, args)
            code.append(assign(self._writing, some(write), *client))
            if self.checks:
                code += self._begin_write(client, *args)
        else:
            key = args[0]
            code.append(assign(self._reading, some(key), *client))
        return tuple(code)

    def _respond(self, event: Event) -> s.Block:
        """Return code that ends the operation in progress. If there is none, that is a range error."""
        client = event.client
        is_write = event.method in _WRITE_METHODS
        in_progress = self._writing if is_write else self._reading
        # The `(key, value)` of a write, or the key of a read. Unwrapping `none` is the range error.
        begun = unwrap(read(in_progress, *client))
        operand = self.make_local(begun.type)
        code = (s.Let(operand.name, begun), clear(in_progress, *client))

        if not self.checks:
            return code
        if is_write:
            return code + self._end_write(client, operand, event.kind)
        if event.kind == "end":
            return code + self._end_read(client, operand, *event.args)
        return code  # a read without an answer reveals nothing

    def _is_busy(self, client: Client) -> x.Expr:
        """Return the condition that a client has an operation in progress."""
        return disj(is_some(read(self._writing, *client)), is_some(read(self._reading, *client)))

    def _get_key(self, write: x.Expr) -> x.Expr:
        return x.Field(write, case=0, index=0, type=self._key_type)

    def _select_known(self, client: Client, key: x.Expr) -> x.Expr:
        """Return the writes of one key that a client's session has made or seen, as far as it tracks them."""
        known = read(self._known, *client)
        if t.size(key.type) == 1:
            return known
        return self.select(known, lambda write: x.equal(self._get_key(write), key))

    # ------------------------------------------------------------ writes

    def _begin_write(self, client: Client, key: x.Expr, value: x.Expr) -> s.Block:
        """Return code that makes a write readable, and records the writes that precede it in its session.

        A read may return the value before the write has ended, so this happens at the invocation.
        """
        write = x.Make(self._write_type, (key, value))
        is_initial = x.equal(some(value), self._initial_value)
        is_repeated = has(read(self._written), write)
        code = [
            # In these cases, the value that a read returns would not identify its write.
            self.alarm_if(disj(is_initial, is_repeated)),
            add(self._written, singleton(write)),
        ]

        if self.checks & {"causal", "writers"}:
            code.append(assign(self._past, read(self._next_past, *client), write))
        if "order" in self.checks:
            predecessors = self._add_predecessors(read(self._known, *client))
            code.append(assign(self._predecessors, predecessors, write))
        return tuple(code)

    def _end_write(self, client: Client, write: x.Expr, outcome: str) -> s.Block:
        """Return the code for the outcome of a write: "end", "refused" or "unknown".

        A write of unknown outcome can still be read, but its session need not see it.
        """
        code: list[s.Statement] = []
        if outcome == "refused":
            # A refused write never happened, so no read may have returned (*exposed*) it.
            code.append(self.alarm_if(has(read(self._exposed), write)))
            code.append(remove(self._written, singleton(write)))
            code.append(clear(self._past, write))
            code.append(clear(self._predecessors, write))
        if self._may_refuse_writes:
            code.append(remove(self._exposed, singleton(write)))
        if outcome == "end":
            code += self._learn_own_write(client, write)
        return tuple(code)

    def _learn_own_write(self, client: Client, write: x.Expr) -> s.Block:
        """Return code that records a successful write in its session, so that later reads must respect it.

        The write becomes *known* to the session, and the known writes of its key become *stale*: to read
        one rings the alarm. Each part is generated only if the chosen checks need it.
        """
        if self.checks == _SEQUENTIAL:
            return self._set_last_seen(client, write)

        code = []
        if "writes" in self.checks or {"reads", "causal"} <= self.checks:
            overwritten = self._select_known(client, self._get_key(write))
            code.append(add(self._stale, overwritten, *client))
        if self.checks & {"writes", "causal"}:
            code.append(add(self._known, singleton(write), *client))
        if "writers" in self.checks:
            code.append(add(self._next_past, singleton(write), *client))
        return tuple(code)

    # ------------------------------------------------------------ reads

    def _end_read(self, client: Client, key: x.Expr, answer: x.Expr) -> s.Block:
        """Return code that records the answer to a read, and rings the alarm if the session may not get it.

        The answer is an option. It is either the initial value, or identifies the write that was read.
        """
        write = self.make_local(self._write_type)
        read_of_write = (
            s.Let(write.name, x.Make(self._write_type, (key, unwrap(answer)))),
            *self._check_read(client, key, write),
            *self._learn_from_read(client, key, write),
        )
        # No write stores `none`, so that answer is wrong unless it is the initial value.
        other_value = s.If(is_some(answer), read_of_write, (self.alarm_if(x.TRUE),))

        # Every write overwrites the initial value.
        knows_write = is_nonempty(self._select_known(client, key))
        is_initial = x.equal(answer, self._initial_value)
        return (s.If(is_initial, (self.alarm_if(knows_write),), (other_value,)),)

    def _check_read(self, client: Client, key: x.Expr, write: x.Expr) -> s.Block:
        """Return code that rings the alarm unless the session may read this write.

        The write must exist, and must not be *stale*, that is, overwritten as far as the session knows.
        Depending on the checks, the session must also know no write of the same key that follows it in the
        order common to all sessions, or whose writer had seen it.
        """

        def is_writer(other: Client) -> x.Expr:
            return x.equal(read(self._writing, *other), some(write))

        def overwrites(other: x.Expr) -> x.Expr:
            return has(read(self._past, other), write)

        was_written = has(read(self._written), write)
        is_stale = has(read(self._stale, *client), write)
        code = [self.alarm_if(x.negation(was_written)), self.alarm_if(is_stale)]

        if self._may_refuse_writes:
            # The read may yet turn out to be wrong, which `_end_write` checks.
            is_in_progress = self.any_client(is_writer)
            code.append(when(is_in_progress, add(self._exposed, singleton(write))))
        if "order" in self.checks:
            code += self._order_after(write, self._select_known(client, key))
        if self.checks & {"causal", "writers"}:
            is_overwritten = self.exists(self._select_known(client, key), overwrites)
            code.append(self.alarm_if(is_overwritten))
        return tuple(code)

    def _learn_from_read(self, client: Client, key: x.Expr, write: x.Expr) -> s.Block:
        """Return code that records in the reader's session that it has seen a write.

        Under `causal`, it also learns all that the writer knew. Under `reads`, the other writes of the key
        that it knows become *stale*, so that going back to one rings the alarm.
        """
        if self.checks == _SEQUENTIAL:
            return self._set_last_seen(client, write)

        code = []
        if "causal" in self.checks:
            code.append(add(self._known, read(self._past, write), *client))
        if self.checks & {"reads", "causal"}:
            code.append(add(self._known, singleton(write), *client))
        if "reads" in self.checks:
            overwritten = minus(self._select_known(client, key), singleton(write))
            code.append(add(self._stale, overwritten, *client))
        return tuple(code)

    # ------------------------------------------------------------ the common order

    def _precedes_any(self, write: x.Expr, writes: x.Expr) -> x.Expr:
        """Return the condition that a write comes before one of some others in the common order."""
        return self.exists(writes, lambda other: has(read(self._predecessors, other), write))

    def _add_predecessors(self, writes: x.Expr) -> x.Expr:
        """Return the set of some writes and their predecessors in the common order."""
        written = read(self._written)
        predecessors = self.select(written, lambda other: self._precedes_any(other, writes))
        return union(writes, predecessors)

    def _order_after(self, write: x.Expr, known: x.Expr) -> s.Block:
        """Return code that puts a write after the other `known` ones, in the order that all sessions share.

        A session that knows those writes has just read this one, so it must be the newest. If it already
        precedes one of them, the order has a cycle, and the alarm rings.
        """
        before = self.make_local(known.type)
        after = self.make_local(known.type)
        written = read(self._written)
        successors = self.select(written, lambda other: has(read(self._predecessors, other), write))
        others = minus(known, singleton(write))

        # To keep the order transitive, each write in `before` comes to precede each in `after`.
        return (
            s.Let(before.name, self._add_predecessors(others)),
            s.Let(after.name, union(successors, singleton(write))),
            self.alarm_if(has(before, write)),
            self.for_each(after, lambda later: (add(self._predecessors, before, later),)),
        )

    def _set_last_seen(self, client: Client, write: x.Expr) -> s.Block:
        """Return code that makes a write the last one that a session saw, under sequential consistency.

        The writes that every session has passed are forgotten. Reading one still rings the alarm, since
        it then counts as never written. Its value may be written again without an alarm: later reads
        are then attributed to the new write, and one consistent attribution is enough.
        """
        passed = self.make_local(self._written.type)
        written = read(self._written)
        return (
            assign(self._known, singleton(write), *client),
            s.Let(
                passed.name, self.select(read(self._predecessors, write), self._is_passed_by_all)
            ),
            self.for_each(written, lambda other: (remove(self._predecessors, passed, other),)),
            remove(self._written, passed),
        )

    def _is_passed_by_all(self, write: x.Expr) -> x.Expr:
        """Return the condition that every session has seen a later write."""

        def may_still_read(client: Client) -> x.Expr:
            return x.negation(self._precedes_any(write, read(self._known, *client)))

        return x.negation(self.any_client(may_still_read))


def _get_write_type(history: History) -> t.Tuple:
    """Return the type `(key, value)` that identifies a write."""
    write_method = history.methods[0]
    argument_types = write_method.asks
    if history.object == "kv":
        return t.Tuple(argument_types)
    return t.Tuple((_REGISTER_KEY.type, *argument_types))  # a register's write names no key


def _choose_checks(observer: Observer) -> Checks:
    """Return the checks that imply the observer's guarantee, or none if no combination does."""
    guarantee = observer.promise.guarantee
    if observer.history.object == "register":
        if guarantee in ("sequential", "causal_convergent"):
            return _SEQUENTIAL
        if guarantee in _IMPLIED_BY_CAUSAL_MEMORY:
            return frozenset({"writes", "reads", "causal"})
    if guarantee == "causal_convergent":
        return frozenset({"causal", "order"})
    return _CHECKS.get(guarantee, frozenset())
