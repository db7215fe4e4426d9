"""Finds out whether the runs of a real system give a guarantee anything to judge.

Example: no recording can violate `fifo_order` unless some node delivers two messages of one sender. That
is one of the `needs` in the guarantee's declaration. If a need is not met, the verdict is unknown.
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from itertools import combinations

from dsmc.base.limits import poll, polled
from dsmc.histories.declarations import Need, Relation
from dsmc.histories.model import (
    Append,
    Operation,
    Operations,
    Read,
    ReadList,
    ReadWhere,
    Status,
    Transaction,
    Transactions,
    Value,
    Write,
)
from dsmc.histories.observing.observers import HistoryEvent

#: Returns the events of each run in order, anew at every call. A recording may be too long to copy.
Runs = Callable[[], Iterable[Iterable[HistoryEvent]]]

_READS = ("read", "get", "contains")
#: The operations that succeed in every state, so that their success shows nothing.
_BLIND_UPDATES = ("write", "put", "append", "add", "remove", "enqueue", "transfer")
_ACCESS_METHODS = {
    Read: "read",
    ReadList: "read",
    ReadWhere: "read_where",
    Write: "write",
    Append: "write",
}


def explain_vacuity(needs: Iterable[Need], runs: Runs) -> str:
    """Return why a guarantee with some needs judges nothing, or the empty string if all are met."""
    for need in needs:
        if not _is_met(need, runs):
            return f"it is vacuous, since {need.missing}"
    return ""


def _is_met(need: Need, runs: Runs) -> bool:
    if need.after and not _is_met(need.after, runs):
        return True  # another need reports the missing event, if the guarantee depends on it
    if need.relation is None:
        return any(_has_event(need, run) for run in runs())
    parts = (part for run in runs() for part in _split(run, per_key=need.per_key))
    return any(_has_relation(need.relation, part) for part in parts)


def _has_event(need: Need, run: Iterable[HistoryEvent]) -> bool:
    preceded = set()
    for event in polled(run):
        session = event.client if need.in_session else None
        argument = event.value if need.matches else None
        if _is_instance(event, need) and (not need.after or (session, argument) in preceded):
            return True
        if need.after and _is_instance(event, need.after):
            preceded.add((session, argument))
    return False


def _is_instance(event: HistoryEvent, need: Need) -> bool:
    return event.kind == need.kind and (not need.methods or event.method in need.methods)


def _split(run: Iterable[HistoryEvent], *, per_key: bool) -> Iterable[Sequence[HistoryEvent]]:
    by_key: dict[Value, list[HistoryEvent]] = {}
    for event in polled(run):
        by_key.setdefault(event.object if per_key else None, []).append(event)
    return by_key.values()


def _has_relation(relation: Relation, events: Sequence[HistoryEvent]) -> bool:
    delivered: dict[Value, set[Value]] = {}
    for event in events:
        if event.method == "deliver":
            node, _ = event.client
            delivered.setdefault(node, set()).add(event.value)
    with_pairs = [messages for messages in delivered.values() if len(messages) > 1]

    match relation:
        case Relation.SAME_SENDER:
            return any(_has_cause(messages, events, ("send",)) for messages in with_pairs)
        case Relation.CAUSE_AND_EFFECT:
            return any(_has_cause(messages, events, ("send", "deliver")) for messages in with_pairs)
        case Relation.PAIR_AT_ONE_NODE:
            return bool(with_pairs)
        case Relation.PAIR_AT_TWO_NODES:
            pairs = polled(combinations(with_pairs, 2))
            return any(len(ours & theirs) > 1 for ours, theirs in pairs)
        case Relation.MESSAGE_AT_TWO_NODES:
            return sum(map(len, delivered.values())) > len(set().union(*delivered.values()))
        case _:
            assert relation is Relation.TWO_MESSAGES
            return len({event.value for event in events}) > 1


def _has_cause(
    messages: Collection[Value], events: Iterable[HistoryEvent], methods: Collection[str]
) -> bool:
    """Return whether one of some messages precedes another, by a chain of events with the `methods`."""
    poll()
    informed = set()
    effects = set(messages)
    for event in events:
        node, _ = event.client
        if event.method == "send" and node in informed:
            if event.value in messages:
                return True
            effects.add(event.value)
        if event.method in methods and event.value in effects:
            informed.add(node)
    return False


def observe_operations(history: Operations) -> Iterator[Iterable[HistoryEvent]]:
    """Yield the one run of some operations. Each update counts as a write, and each result as a read."""
    yield (event for operation in history.operations for event in _observe_operation(operation))


def _observe_operation(operation: Operation) -> Iterator[HistoryEvent]:
    methods = [operation.f]
    if operation.f == "txn" and isinstance(operation.arg, tuple):
        methods = ["read" if access[0] in ("r", "read") else "write" for access in operation.arg]

    session = (operation.session, 0)
    is_update = any(method not in _READS for method in methods)
    yield HistoryEvent("begin", session, None, "write" if is_update else "read")
    has_result = any(method not in _BLIND_UPDATES for method in methods)
    if has_result and operation.status is Status.OK:
        yield HistoryEvent("end", session, None, "read")


def observe_transactions(history: Transactions) -> Iterator[Iterable[HistoryEvent]]:
    """Yield each transaction as a run. Only one that has committed tells what it read."""
    return map(_observe_transaction, history.transactions)


def _observe_transaction(transaction: Transaction) -> Iterator[HistoryEvent]:
    methods = [_ACCESS_METHODS[type(access)] for access in transaction.accesses]
    if transaction.status is Status.OK:
        methods.append("commit")
    else:
        methods = [method for method in methods if method == "write"]
    return (HistoryEvent("does", (transaction.session, 0), None, method) for method in methods)
