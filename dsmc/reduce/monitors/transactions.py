"""The monitor of isolation levels. It forgets a transaction as soon as it ends.

It does not search for an order of the transactions, but checks the one in which they commit. A transaction
may commit if everything it read is still current. Besides that, depending on the level:

- `strict_serializable`: if it wrote nothing and read the snapshot at its start, where it is then ordered;
- `strong_snapshot_isolation`: if it read that snapshot and wrote no key that has changed since;
- `read_committed`: if each value that it read was current or in that snapshot.

A protocol that serializes in another order rings the alarm, and is left to `dependencies`.
"""

from __future__ import annotations

from dsmc.histories.declarations import judges_recoveries
from dsmc.histories.isolation.levels import SYNONYMS, implied
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, conj, disj, read
from dsmc.ir.ops import Op
from dsmc.ir.system import Observer
from dsmc.reduce.monitors.monitor import (
    Checks,
    Client,
    Event,
    Monitor,
    add,
    clear,
    combine,
    first_value,
    has,
    is_empty,
    is_small,
    is_some,
    only,
    some,
)

_COMMITTED, _SNAPSHOT, _SERIAL = (
    "read_committed",
    "strong_snapshot_isolation",
    "strict_serializable",
)


class TransactionMonitor(Monitor):
    """Tracks the committed value of each key, and what each open transaction has done."""

    false_alarm = (
        ", as when a write is read before its `commit` event, or two writers of a key overlap"
    )

    @staticmethod
    def supports(observer: Observer) -> bool:
        """See `Monitor`."""
        write = observer.history.method("write")
        if observer.history.object != "transactions" or write is None:
            return False
        if judges_recoveries(observer.promise.guarantee):
            return False
        has_predicates = any(occasion.method == "read_where" for occasion in observer.occasions)
        return is_small(write.asks[0]) and t.fixed(write.asks[1]) and not has_predicates

    @staticmethod
    def list_checks(observer: Observer, group: list[Observer]) -> list[Checks]:
        """See `Monitor`. The strongest level of the group is tried first, with one monitor for all."""
        levels = [other for other in group if not judges_recoveries(other.promise.guarantee)]
        strongest = max(map(_level_of, levels), key=(_COMMITTED, _SNAPSHOT, _SERIAL).index)
        return [frozenset({level}) for level in dict.fromkeys((strongest, _level_of(observer)))]

    def declare_state(self) -> None:
        """See `Monitor`."""
        self._first = first_value(self.observer.history)
        key = next(m.asks[0] for m in self.observer.history.methods if m.name == "write")
        keys, values = t.Set(key), t.Map(key, self._first.type)
        self._keys = x.whole(key)
        self._current = self.declare("current", values)
        if self.checks:
            self.init.append(
                assign(self._current, x.Lit((self._first.value,) * (t.size(key) or 0), values))
            )
        #: The keys at which a write of the first value was withdrawn. A read of it may mean that write.
        self._ambiguous = self.declare("ambiguous", keys)

        shared = len(self.variables)
        self._open = self.declare("open", t.BOOL, self.clients)
        self._snapshot = self.declare("snapshot", values, self.clients)
        self._writes = self.declare("writes", values, self.clients)
        self._reads = self.declare("reads", keys, self.clients)
        #: The keys committed by others since the start, and those that got their snapshot value again.
        #: A read means the newest version with its value.
        self._changed = self.declare("changed", keys, self.clients)
        self._shadowed = self.declare("shadowed", keys, self.clients)
        #: Whether a read is not current, whether one is not from the snapshot, and whether no level is met.
        self._outdated = self.declare("outdated", t.BOOL, self.clients)
        self._skewed = self.declare("skewed", t.BOOL, self.clients)
        self._doomed = self.declare("doomed", t.BOOL, self.clients)
        self._private = self.variables[shared:] if self.checks else [self._open]

    def translate(self, event: Event) -> s.Block:
        """See `Monitor`."""
        client = event.client
        if event.kind == "crash":
            return self.for_clients(self._crash, client)
        is_open = read(self._open, *client)
        code = [self.reject_if(is_open if event.method == "begin" else x.negation(is_open))]
        match event.method if self.checks else "":
            case "begin":
                code.append(assign(self._snapshot, read(self._current), *client))
            case "read":
                code += self._read(client, *event.args)
            case "write":
                key, value = event.args
                code += self._withdraw(client, key)
                code.append(assign(self._writes, some(value), *client, key))
            case "commit":
                code += self._commit(client)
            case "abort":
                code.append(self.for_each(self._keys, lambda key: self._withdraw(client, key)))
        if event.method == "begin":
            code.append(assign(self._open, x.TRUE, *client))
        if event.method in ("commit", "abort"):
            code += self._close(client)
        return tuple(code)

    def _close(self, client: Client) -> s.Block:
        return tuple(clear(variable, *client) for variable in self._private)

    def _crash(self, client: Client) -> s.Block:
        """The writes of a crashed transaction remain versions, of unknown outcome."""
        has_written = x.negation(is_empty(read(self._writes, *client)))
        return (self.alarm_if(has_written if self.checks else x.FALSE), *self._close(client))

    def _withdraw(self, client: Client, key: x.Expr) -> s.Block:
        written = read(self._writes, *client, key)
        is_first = conj(is_some(self._first), x.equal(written, self._first))
        return (s.If(is_first, (add(self._ambiguous, only(key)),)),)

    def _read(self, client: Client, key: x.Expr, value: x.Expr) -> s.Block:
        def is_pending(other: Client) -> x.Expr:
            is_other = x.negation(conj(*map(x.equal, client, other)))
            return conj(is_other, is_some(value), x.equal(read(self._writes, *other, key), value))

        is_current = x.equal(read(self._current, key), value)
        in_snapshot = conj(
            x.equal(read(self._snapshot, *client, key), value),
            x.negation(has(read(self._shadowed, *client), key)),
        )
        is_ambiguous = conj(x.equal(value, self._first), has(read(self._ambiguous), key))
        doom = (assign(self._doomed, x.TRUE, *client),)
        external: s.Block = (
            s.If(disj(is_ambiguous, x.negation(disj(is_current, in_snapshot))), doom),
            s.If(x.negation(is_current), (assign(self._outdated, x.TRUE, *client),)),
            s.If(x.negation(in_snapshot), (assign(self._skewed, x.TRUE, *client),)),
            add(self._reads, only(key), *client),
        )
        own = read(self._writes, *client, key)
        internal = (s.If(apply(Op.NE, own, value), doom),)
        external = external[:1] if _COMMITTED in self.checks else external
        return s.If(self.any_client(is_pending), doom), s.If(is_some(own), internal, external)

    def _commit(self, client: Client) -> s.Block:
        written = self.fresh(self._keys.type)
        conflicts: x.Expr = written
        if _SNAPSHOT in self.checks:
            conflicts = combine(Op.INTERSECT, written, read(self._changed, *client))
        fits_start = conj(x.negation(read(self._skewed, *client)), is_empty(conflicts))
        fits_nowhere = conj(read(self._outdated, *client), x.negation(fits_start))

        def install(key: x.Expr) -> s.Block:
            return (
                assign(self._current, read(self._writes, *client, key), key),
                *self.for_clients(lambda other: self._notify(other, key)),
            )

        return (
            s.Let(
                written.name,
                self.select(self._keys, lambda key: is_some(read(self._writes, *client, key))),
            ),
            self.alarm_if(disj(read(self._doomed, *client), fits_nowhere)),
            self.for_each(written, install),
        )

    def _notify(self, other: Client, key: x.Expr) -> s.Block:
        """A key has a new version. Versions are in commit order only if its other writers abort."""
        repeats = x.equal(read(self._snapshot, *other, key), read(self._current, key))
        code: s.Block = (
            s.If(is_some(read(self._writes, *other, key)), (assign(self._doomed, x.TRUE, *other),)),
            s.If(has(read(self._reads, *other), key), (assign(self._outdated, x.TRUE, *other),)),
            s.If(repeats, (add(self._shadowed, only(key), *other),)),
        )
        if _SNAPSHOT in self.checks:
            code += (add(self._changed, only(key), *other),)
        return (s.If(read(self._open, *other), code),)


def _level_of(observer: Observer) -> str:
    """The weakest monitored level that implies the guarantee. A serial history has no anomaly."""
    name = SYNONYMS.get(observer.promise.guarantee, observer.promise.guarantee)
    return next((one for one in (_COMMITTED, _SNAPSHOT) if name in (one, *implied(one))), _SERIAL)
