"""The rule that each transaction has one outcome, by trying every growing series of sets of transactions.

Events are as in `recovery`, where a client is a node and a thread. Further events are (client, "read", key,
value), (client, "crash"), and (client, "interrupt") for a crash that other nodes' events may follow.
"""

from functools import cache
from itertools import product

from tests.support.definitions import recovery


def _find_owners(events):
    """Return the transaction of each event, as the position of its `begin`."""
    owners, current = [], {}
    for position, (client, method, *_) in enumerate(events):
        if method == "begin":
            current[client] = position
        owners.append(None if method == "recover" else current[client])
    return owners


def _list_doubtful_reads(events, initial):
    """Yield each reader with its possible sources, if only unfinished transactions had written the value."""
    owners = _find_owners(events)
    for position, (_, method, *row) in enumerate(events):
        if method in ("read", "read_where") and row[1] != initial:
            past = recovery.Past(events[:position], initial)
            sources = {w.transaction for w in past.writes if [w.key, w.value] == row[:2]}
            if sources and sources.isdisjoint({owners[position], *past.committed, *past.aborted}):
                yield [(owners[position], source) for source in sources]


def has_outcomes(events, initial):
    """Return whether the transactions that count can be chosen so that they explain all events."""
    choices = product(*_list_doubtful_reads(events, initial))
    return any(_explains(events, initial, reads_from) for reads_from in choices)


def _explains(events, initial, reads_from):
    owners = _find_owners(events)
    # A world has the transactions that a recovery has shown, those that never count, and the rows shown.
    worlds = {(frozenset(), frozenset(), frozenset())}
    stopped = {}
    for position, (client, method, *arguments) in enumerate(events):
        tx = owners[position]
        past = recovery.Past(events[: position + 1], initial)
        required = {source for reader, source in reads_from if reader in past.committed}
        required = past.committed | (required - past.aborted)
        if method in ("crash", "interrupt"):
            stopped[tx] = method
        elif stopped.pop(tx, None) == "interrupt":
            worlds = {(counted, never - {tx}, seen) for counted, never, seen in worlds}

        if method == "recover":
            own = {other for other in stopped if events[other][0][0] == client[0]}
            rows = dict(arguments[0])
            worlds = {new for old in worlds for new in _recover(old, past, rows, required, own)}
        elif method == "write":
            key, value = arguments
            worlds = {world for world in worlds if dict(world[2]).get((tx, key), value) == value}
        worlds = {w for w in worlds if not (w[0] & past.aborted or w[1] & required)}
    return bool(worlds)


def _recover(world, past, rows, required, own):
    counted, never, seen = world
    # A recovery says nothing of a transaction whose writes of its keys are known to be overwritten.
    visible = set()
    for key in rows:
        for write in reversed([write for write in past.writes if write.key == key]):
            if write.transaction in counted | past.committed:
                break
            visible.add(write.transaction)

    for chosen in past.list_explanations(rows):
        if counted | required <= chosen and not chosen & never:
            now = counted | (chosen & visible)
            shown = {(tx, key): value for tx in now for key, value in rows.items()} | dict(seen)
            yield now, never | (own & visible - chosen), frozenset(shown.items())


@cache
def decide(guarantee, events, initial):
    """Return whether a guarantee holds, or None if this definition cannot tell which of the two fails."""
    if not recovery.holds(guarantee, events, initial):
        return False
    if has_outcomes(events, initial):
        return True
    # If one recovery already violates the other guarantee, there is nothing to compare it with.
    recoveries = [event for event in events if event[1] == "recover"]
    is_fine_alone = all(recovery.holds(name, events, initial) for name in recovery.DEFINITIONS)
    return True if len(recoveries) == 1 and not is_fine_alone else None
