"""Builds histories of transactions with crashes and recoveries, and feeds them to an observer."""

from dsmc.histories.observing.observers import UNDECIDED, VIOLATED, HistoryEvent
from tests.support.definitions import recovery

CLIENTS = (("a", 0), ("b", 0))
STORES = (("a", 0), ("store", 0))
METHODS = ("read", "recover")
#: The keys.
X, Y = 10, 11


def make_event(client, method, *arguments):
    kind = "crash" if method in ("crash", "interrupt") else "does"
    has_set = arguments and method in ("recover", "ready")
    value = frozenset(arguments[0]) if has_set else arguments or None
    return HistoryEvent(kind, client, None, method, value)


def follow(observer, events, state=None):
    state = state or observer.initial
    for event in events:
        state = observer.step(state, make_event(*event))
        if state in (VIOLATED, UNDECIDED):
            break
    return state


def draw_recovery(rng, events):
    """Return a recovery that is right if it is judged alone."""
    past = recovery.Past(events, 0)
    chosen = past.committed | {tx for tx in past.begun - past.aborted if rng.random() < 0.5}
    contents = {w.key: w.value for w in past.writes if w.transaction in chosen}
    rows = tuple((key, contents.get(key, 0)) for key in rng.choice(([X], [Y], [X, Y])))
    return rng.choice(STORES), "recover", rows


def draw_event(rng, events, crash):
    client = rng.choice(CLIENTS)
    own = [event[1] for event in events if event[0] == client and event[1] != "recover"]
    if not own or own[-1] in ("commit", "abort"):
        return client, "begin"
    if rng.random() < 0.25:
        return draw_recovery(rng, events)
    if own[-1] == "crash":
        return client, rng.choice(("begin", "begin", "commit", "abort"))
    (method,) = rng.choices(("write", "read", "commit", "abort", crash), weights=(8, 4, 3, 1, 4))
    if method in ("write", "read"):
        return client, method, rng.choice((X, Y)), rng.choice((0, 1, 1, 2))
    return client, method


def interrupt(value):
    """Return a transaction of a remote client that crashes."""
    return [(("b", 0), "begin"), (("b", 0), "write", X, value), (("b", 0), "crash")]


def recover(value, node="store"):
    return [((node, 0), "recover", [(X, value)])]
