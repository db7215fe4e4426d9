"""The monitor of `serializable_effects` and `no_lost_effect`.

Their observer, in `effects`, keeps every transaction with its accesses in order, and searches them at each
recovery. This monitor instead builds the possible serial orders as the events occur, and forgets the rest.

At each `begin` it guesses whether the transaction *counts*, that is, takes effect, and where it stands among
the others that count. It drops an order at an access that does not fit:

1. a read must return the last value that is written up to the reader's place;
2. no transaction behind a writer's place may have read or written the key yet.

Example: A and B both read x = 0, and A writes x := 1. If both count, only the order B, A is left. When B
writes x := 2, that order goes too. So if A commits, no guess leaves x = 2, and such a recovery is an alarm.

Each remaining order explains all its reads, and has the versions of each key in the order of their `write`
events. So a guess that leaves the recovered rows is one that the observer accepts. For `no_lost_effect`,
each key has orders of its own, which allows a write skew. "Serial orders" in docs/design/monitors.md has the
argument, and lists the false alarms.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterator, Sequence
from typing import NamedTuple, TypeAlias

from dsmc.histories.declarations.transactions import NO_LOST_EFFECT
from dsmc.histories.model import Value
from dsmc.histories.observing.explanations import Client
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent, ObserverState
from dsmc.histories.observing.recovery import Rows
from dsmc.histories.observing.transacting import ABANDONING, find_decided, reject_out_of_turn

#: The orders grow with the factorial of the running transactions. With more, the monitor gives up.
MOST_RUNNING = 5


class _Place(NamedTuple):
    """A running transaction in a serial order, or several adjacent ones that make no more accesses."""

    #: None if it makes no more accesses.
    client: Client | None
    #: The keys that it has read or written.
    touched: frozenset[Value] = frozenset()
    #: The last value that it has written to each key.
    written: Rows = frozenset()


#: Its first place has no client, and has written every key. It stands for the initial values, and for the
#: transactions that no running one precedes.
_Order: TypeAlias = tuple[_Place, ...]


class _Guess(NamedTuple):
    """One choice of the transactions that count, with the serial orders that fit their accesses."""

    #: The clients whose running or interrupted transaction counts.
    counted: frozenset[Client]
    #: The orders of each group of keys. No set is empty, and the orders in one set leave the same rows.
    orders: tuple[frozenset[_Order], ...]


class _State(NamedTuple):
    guesses: frozenset[_Guess]
    running: frozenset[Client] = frozenset()
    #: The clients whose transaction a crash has left open.
    interrupted: frozenset[Client] = frozenset()


class EffectMonitor:
    """Raises the alarm at a recovery that no serial order of whole transactions explains.

    `keys` are all keys of the history. If it `is_delegated`, a crash ends nothing.
    """

    def __init__(
        self, guarantee: str, keys: Sequence[Value], initial_value: Value, *, is_delegated: bool
    ) -> None:
        self._is_delegated = is_delegated
        # One order must fit the accesses to all keys of a group. A lost update concerns a single key.
        groups = [[key] for key in keys] if guarantee == NO_LOST_EFFECT else [list(keys)]
        self._group_of = {key: number for number, group in enumerate(groups) for key in group}

        orders = []
        for group in groups:
            start = _Place(None, written=frozenset((key, initial_value) for key in group))
            orders.append(frozenset({(start,)}))
        no_transactions = _Guess(frozenset(), tuple(orders))
        self.initial: ObserverState = _State(frozenset({no_transactions}))
        self.undecided_reason = ""

    def step(self, state: ObserverState, event: HistoryEvent) -> ObserverState:
        """Return the state after an event, or `VIOLATED` at a recovery that no guess explains.

        Even without a guess, it waits for that recovery. Until then it rejects misplaced events, as the
        observer does.
        """
        assert isinstance(state, _State)
        if event.method == "recover":
            assert isinstance(event.value, frozenset)
            is_explained = any(event.value <= _list_rows(guess) for guess in state.guesses)
            return state if is_explained else VIOLATED
        if event.kind == "crash":
            node, _ = event.client
            return state if self._is_delegated else _crash(state, node)

        client = event.client
        if event.kind == ABANDONING:  # a `begin` that follows `tx.unknown`
            state = _interrupt(state, client)
        if client not in state.running and (owner := find_decided(event, state.interrupted)):
            client = owner  # after a restart, one thread may end the transaction of another
        else:
            reject_out_of_turn(event, is_open=client in state.running)

        match event.method, event.value:
            case "begin", _:
                return _begin(state, client)
            case "read" | "read_where", (key, value, *_):
                return self._access(state, client, _read, key, value)
            case "write", (key, value):
                return self._access(state, client, _write, key, value)
            case "commit", _:
                return _end(state, client, counts=True)
            case "abort", _:
                return _end(state, client, counts=False)
            case "ready", _:
                return state
        return state._replace(guesses=frozenset())  # no guess explains an event of another kind

    def _access(
        self,
        state: _State,
        client: Client,
        apply: Callable[[_Order, int, Value, Value], _Order | None],
        key: Value,
        value: Value,
    ) -> _State:
        """Apply a read or a write to each guess in which its transaction counts, and keep those that fit."""
        group = self._group_of[key]
        guesses = set()
        for guess in state.guesses:
            if client not in guess.counted:
                guesses.add(guess)
                continue

            fitting = set()
            for order in guess.orders[group]:
                if after := apply(order, _find_position(order, client), key, value):
                    fitting.add(after)
            if fitting:
                orders = list(guess.orders)
                orders[group] = frozenset(fitting)
                guesses.add(guess._replace(orders=tuple(orders)))
        return state._replace(guesses=frozenset(guesses))


def _begin(state: _State, client: Client) -> _State:
    """Split each guess in two: one without the new transaction, and one that has it at any place."""
    running = state.running | {client}
    interrupted = state.interrupted - {client}
    if len(running) > MOST_RUNNING:
        return _State(frozenset(), running, interrupted)

    guesses = set()
    for guess in state.guesses:
        # The client's earlier transaction can get no outcome now. If it counts, its writes stay.
        guesses.add(guess._replace(counted=guess.counted - {client}))
        orders = tuple(frozenset(_insert(client, orders)) for orders in guess.orders)
        guesses.add(_Guess(guess.counted | {client}, orders))
    return _State(frozenset(guesses), running, interrupted)


def _crash(state: _State, node: Value) -> _State:
    """Interrupt the running transactions of a node."""
    for client in state.running:
        owner, _ = client
        if owner == node:
            state = _interrupt(state, client)
    return state


def _interrupt(state: _State, client: Client) -> _State:
    """Record that a transaction makes no more accesses. It may still commit or abort."""
    guesses = set()
    for guess in state.guesses:
        orders = []
        for group_orders in guess.orders:
            orders.append(frozenset(_close(order, client) for order in group_orders))
        guesses.add(guess._replace(orders=tuple(orders)))
    return _State(frozenset(guesses), state.running - {client}, state.interrupted | {client})


def _end(state: _State, client: Client, *, counts: bool) -> _State:
    """End a transaction by a commit, if it `counts`, or by an abort. Keep only the guesses that agree."""
    state = _interrupt(state, client)
    guesses = set()
    for guess in state.guesses:
        if (client in guess.counted) == counts:
            guesses.add(guess._replace(counted=guess.counted - {client}))
    return _State(frozenset(guesses), state.running, state.interrupted - {client})


def _list_rows(guess: _Guess) -> Rows:
    """Return the value of each key after all transactions that count."""
    rows: dict[Value, Value] = {}
    for group_orders in guess.orders:
        any_order = next(iter(group_orders))
        rows |= _apply_writes(any_order)
    return frozenset(rows.items())


# ---------------------------------------------------------------- serial orders


def _insert(client: Client, orders: Collection[_Order]) -> Iterator[_Order]:
    """Yield each order with a new transaction at each position behind the first."""
    for order in orders:
        for position in range(1, len(order) + 1):
            yield (*order[:position], _Place(client), *order[position:])


def _find_position(order: _Order, client: Client) -> int:
    return [place.client for place in order].index(client)


def _apply_writes(places: Sequence[_Place]) -> dict[Value, Value]:
    """Return the last value that some consecutive places write to each key."""
    rows: dict[Value, Value] = {}
    for place in places:
        rows.update(place.written)
    return rows


def _read(order: _Order, position: int, key: Value, value: Value) -> _Order | None:
    """Return the order after a read at a position, or None if the key has another value there."""
    visible = _apply_writes(order[: position + 1])
    if visible[key] != value:
        return None
    reader = order[position]
    reader = reader._replace(touched=reader.touched | {key})
    return (*order[:position], reader, *order[position + 1 :])


def _write(order: _Order, position: int, key: Value, value: Value) -> _Order | None:
    """Return the order after a write at a position, or None if the write comes too late.

    A transaction behind it that has read the key would have missed this version, and one that has written
    the key would have an older version.
    """
    behind = order[position + 1 :]
    if any(key in place.touched for place in behind):
        return None
    writer = order[position]
    written = dict(writer.written) | {key: value}
    writer = _Place(writer.client, writer.touched | {key}, frozenset(written.items()))
    return (*order[:position], writer, *behind)


def _close(order: _Order, client: Client) -> _Order:
    """Merge the place of a transaction that makes no more accesses with its neighbours of that kind.

    So the length of an order is bounded, even if clients run transactions forever.
    """
    places = [order[0]]
    for place in order[1:]:
        previous = places[-1]
        if place.client not in (client, None):
            places.append(place)
        elif previous.client is not None:
            places.append(place._replace(client=None))
        else:
            written = _apply_writes((previous, place))
            places[-1] = _Place(None, previous.touched | place.touched, frozenset(written.items()))

    # No write comes before the first place, so the keys that it has touched are forgotten.
    places[0] = places[0]._replace(touched=frozenset())
    return tuple(places)
