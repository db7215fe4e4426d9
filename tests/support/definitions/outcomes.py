"""The rule that each transaction has one outcome, by trying every growing series of sets of transactions.

Events are as in `recovery`, where a client is a node and a thread. Further events are (client, "read", key,
value), (client, "crash"), and (client, "interrupt") for a crash that other nodes' events may follow.
(client, "abandon") precedes the `begin` that follows an unknown outcome.
"""

from functools import cache
from itertools import product
from typing import NamedTuple

from tests.support.definitions import recovery


def find_owners(events):
    """Return the transaction of each event, as the position of its `begin`."""
    owners, current = [], {}
    for position, (client, method, *_) in enumerate(events):
        if method == "begin":
            current[client] = position
        owners.append(None if method == "recover" else current[client])
    return owners


def list_doubtful_reads(events, initial):
    """Yield each reader with its possible sources, if only unfinished transactions had written the value."""
    owners = find_owners(events)
    for position, (_, method, *row) in enumerate(events):
        if method in ("read", "read_where") and row[1] != initial:
            past = recovery.Past(events[:position], initial)
            sources = {w.transaction for w in past.writes if [w.key, w.value] == row[:2]}
            if sources and sources.isdisjoint({owners[position], *past.committed, *past.aborted}):
                yield [(position, owners[position], source) for source in sources]


class World(NamedTuple):
    #: The transactions that a recovery has shown, and those that never count.
    counted: frozenset = frozenset()
    never: frozenset = frozenset()
    #: The first value of each (transaction, key) that was recovered while the transaction counted.
    seen: frozenset = frozenset()
    required: frozenset = frozenset()

    def add_sources(self, past, reads):
        """Require the transactions that count, and all from which they have read, unless those abort."""
        required = (self.required | self.counted | past.committed) - past.aborted
        for _ in reads:
            required |= {source for reader, source in reads if reader in required} - past.aborted
        return self._replace(required=required)


@cache
def list_worlds(events, initial, exempt=None):
    """Return each choice of outcomes that explains all events. The commit of `exempt` need not count."""
    choices = product(*list_doubtful_reads(events, initial))
    return {world for choice in choices for world in _explain(events, initial, choice, exempt)}


def _explain(events, initial, reads_from, exempt):
    owners = find_owners(events)
    worlds, stopped = {World()}, {}
    for position, (client, method, *arguments) in enumerate(events):
        tx = owners[position]
        past = recovery.Past(events[: position + 1], initial)
        reads = [(reader, source) for time, reader, source in reads_from if time <= position]
        if method in ("crash", "interrupt", "abandon"):
            stopped[tx] = method
        elif stopped.pop(tx, None) == "interrupt":
            worlds = {world._replace(never=world.never - {tx}) for world in worlds}

        if method == "recover":
            own = {other for other in stopped if events[other][0][0] == client[0]}
            rows = dict(arguments[0])
            worlds = {new for old in worlds for new in _recover(old, past, rows, reads, own)}
        elif method == "write":
            key, value = arguments
            worlds = {world for world in worlds if dict(world.seen).get((tx, key), value) == value}
        worlds = {world.add_sources(past, reads) for world in worlds}
        worlds = {
            w for w in worlds if not (w.counted & past.aborted or w.never & w.required - {exempt})
        }
    return worlds


def _list_visible(world, past, key):
    """Return the transactions whose write of a key is not known to count or to be overwritten."""
    visible = set()
    for write in past.writes:
        if write.key == key:
            counts = write.transaction in world.counted | past.committed
            visible = set() if counts else visible | {write.transaction}
    return visible - past.aborted - world.never


def _recover(world, past, rows, reads, own):
    visible = {tx for key in rows for tx in _list_visible(world, past, key)}
    for chosen in past.list_explanations(rows):
        after = world._replace(counted=world.counted | (chosen & visible)).add_sources(past, reads)
        if after.required <= chosen and not chosen & world.never:
            seen = {(tx, key): value for tx in after.counted for key, value in rows.items()}
            seen |= dict(world.seen)
            never = world.never | (own & visible - chosen)
            yield after._replace(never=never, seen=frozenset(seen.items()))


def _list_current_rows(events, initial):
    """Return the rows that stores have last recovered, where no write can have changed them."""
    latest = {}
    for position, ((store, _), method, *arguments) in enumerate(events):
        if method == "write":
            latest = {place: value for place, value in latest.items() if place[1] != arguments[0]}
        if method != "recover":
            continue
        past = recovery.Past(events[:position], initial)
        worlds = list_worlds(events[: position + 1], initial) or list_worlds(
            events[:position], initial
        )
        for key, value in arguments[0]:
            latest = {p: v for p, v in latest.items() if p[1] != key or store not in (p[0], None)}
            if worlds and not any(_list_visible(world, past, key) for world in worlds):
                latest[store, key] = value
    return {(key, value) for (_, key), value in latest.items()}


def _is_atomic(events, initial, has_shards):
    """Return whether the last event, which no outcomes explain, shows only that transactions were lost."""
    _, method, *arguments = events[-1]
    before = list_worlds(events[:-1], initial)
    if method == "commit":
        return not before or bool(list_worlds(events, initial, find_owners(events)[-1]))
    if method != "recover":
        return not before

    rows = {*arguments[0], *(_list_current_rows(events, initial) if has_shards else ())}
    if len(dict(rows)) < len(rows):
        return False
    rolled_back = frozenset.intersection(*(world.never for world in before)) if before else set()
    explanations = recovery.Past(events, initial).list_explanations(dict(rows))
    return any(chosen.isdisjoint(rolled_back) for chosen in explanations)


def omit_lagging(events, initial, mirrors):
    """Return the events without the recoveries in which a mirror merely lags behind another store."""
    kept = ()
    for position, event in enumerate(events):
        (node, _), method, *_ = event
        if method == "recover" and node in mirrors and not list_worlds((*kept, event), initial):
            own = tuple(e for e in events[: position + 1] if e[1] != "recover" or e[0][0] == node)
            last = {
                client: name for client, name, *_ in own if name != "recover" and client[0] == node
            }
            decides = {"crash", "interrupt"} & {*last.values()}
            is_whole = _is_atomic((*kept, event), initial, has_shards=False)
            if list_worlds(own, initial) and is_whole and not decides:
                continue
        kept += (event,)
    return kept


def is_stale(events, initial, mirrors, mirror):
    """Return whether a mirror's last recovery lagged, and its rows at rest, the last event, still do."""
    before, at_rest = events[:-1], events[-1]
    own = [place for place, event in enumerate(before) if event[:2] == ((mirror, 0), "recover")]
    if not own:
        return False
    earlier = omit_lagging(before[: own[-1]], initial, mirrors)
    has_lagged = omit_lagging(before[: own[-1] + 1], initial, mirrors) == earlier
    kept = omit_lagging(before, initial, mirrors)
    return has_lagged and list_worlds(kept, initial) and not list_worlds((*kept, at_rest), initial)


def holds(guarantee, events, initial, *, has_shards=True):
    """Return whether some events satisfy atomicity or durability."""
    if not recovery.holds(guarantee, events, initial):
        return False
    if list_worlds(events, initial):
        return True
    prefixes = [events[: position + 1] for position in range(len(events))]
    unexplained = [prefix for prefix in prefixes if not list_worlds(prefix, initial)]
    if guarantee == "atomicity":
        return all(_is_atomic(prefix, initial, has_shards) for prefix in unexplained)
    return not _is_atomic(unexplained[0], initial, has_shards)
