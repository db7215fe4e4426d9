"""Isolation levels and anomalies agree with their definitions: as recordings, observers and monitors."""

import random
from typing import NamedTuple

import pytest

from dsmc.histories.formats.registers import apply_initial
from dsmc.histories.model import Read, Status, Transaction, Transactions, Write
from tests.support.common import is_many_profile
from tests.support.definitions.driving import Driver, Tally, decide, read_verdict
from tests.support.definitions.transactions import (
    ANOMALIES,
    BRACKETS,
    LEVELS,
    OF_MODELS,
    Step,
    Tx,
    find_violated,
)

HISTORIES = 2_000 if is_many_profile() else 60
#: Compiling monitors is slow, and the other guarantees share those of these.
MONITORED = {"strict_serializable", "snapshot_isolation", "read_committed", "lost_update"}
PREDICATE = frozenset({1, 2})
STATEMENTS = {
    "b": "h.begin",
    "r": "h.read(k, v)",
    "w": "h.write(k, v)",
    "c": "h.commit",
    "a": "h.abort",
}
#: Sessions a, b and c read, write, commit and abort. Every key starts as 0.
TEXTBOOK = {
    "dirty_write": "a wx1, b wx2, b wy2, a wy1, a c, b c",
    "aborted_read": "a wx1, b rx1, a a, b c",
    "intermediate_read": "a wx1, b rx1, a wx2, a c, b c",
    "circular_information_flow": "a wx1, b wy1, a ry1, b rx1, a c, b c",
    "non_repeatable_read": "a rx0, b wx1, b c, a rx1, a c",
    "lost_update": "a rx0, b rx0, a wx1, a c, b wx2, b c",
    "read_skew": "a rx0, b wx1, b wy1, b c, a ry1, a c",
    "write_skew": "a rx0, b ry0, a wy1, b wx1, a c, b c",
    "long_fork": "a wx1, a c, b wy1, b c, c rx1, c ry0, c c, a ry1, a rx0, a c",
}
#: Each key returns to its initial value, so that later reads of it are ambiguous.
RECURRENCE = "c wx3, c wy3, c c, c wx0, c wy0, c c, "
SERIAL = (
    "a wx1, a wy1, a c, a wx0, a c, b rx0, b ry0, b c",
    "a wx0, a a, a rx0, a c",
    "a wx1, a c, b wx1, c rx1, b a, c c",
    "a wx1, a c, a wx2, a c, b wx1, b rx1, b c",
    "a wx1, b wx1, a rx1, b a, a c",
)
#: The reader has written the key, and gets another value.
OWN_WRITE_MISSED = (
    "a wx1, a rx0, a c",
    "a wx1, a wx2, a rx1, a c",
    "a wx1, b wx2, a rx2, a c, b a",
    "a wx1, b wx2, a rx2, b wx3, b c, a c",
    "a wx1, b wx2, b c, a rx2, a c",
    "c wx2, c c, a wx1, b wx2, a rx2, b a, a c",
)
PHANTOM = "a px0, b py0, a wy1, b wx1, a c, b c"


class Event(NamedTuple):
    """`kind` is a key of `STATEMENTS`, `p` for a predicate read, or `restart`."""

    node: int
    kind: str
    key: int = 0
    value: int = 0


def add_beginnings(events):
    found, active = [], set()
    for event in events:
        if event.node not in active:
            found.append(Event(event.node, "b"))
        found.append(event)
        active = active | {event.node} if event.kind in ("r", "w", "p") else active - {event.node}
    return found


def parse(text):
    events = []
    for session, (kind, *access) in map(str.split, text.split(",")):
        operands = ("xy".index(access[0]), int(access[1])) if access else ()
        events.append(Event("abc".index(session), kind, *operands))
    return add_beginnings(events)


def draw_events(rng, reads):
    """Draw a run of a few short transactions, whose reads return their own write or some earlier one."""
    scripts, written = [[], [], []], [[0], [0]]
    for _ in range(rng.randint(2, 4)):
        kinds = rng.choices((*reads, "w"), k=rng.choice((1, 2, 2, 3)))
        rng.choice(scripts).extend([*kinds, *rng.choices(("c", "a", "restart"), (12, 2, 1))])
    events, own = [], [{}, {}, {}]
    while any(scripts) and rng.random() < 0.99:
        node = rng.choice([node for node, script in enumerate(scripts) if script])
        kind, key, value = scripts[node].pop(0), rng.randrange(2), 0
        if kind == "w":
            value = own[node][key] = rng.choice((0, 1, 1, 2, 3))
            written[key].append(value)
        elif kind in ("r", "p"):
            is_own = key in own[node] and rng.random() < 0.97
            value = own[node][key] if is_own else rng.choice(written[key])
        else:
            own[node] = {}
        events.append(Event(node, kind, key, value))
    return add_beginnings(events)


def list_transactions(events):
    txs, current = [], {}
    for time, (node, kind, key, value) in enumerate(events):
        if kind == "b":
            current[node] = len(txs)
            txs.append(Tx(node, time))
        number = current[node]
        if kind in ("c", "a"):
            txs[number] = txs[number]._replace(status="ok" if kind == "c" else "fail", end=time)
        elif kind in ("r", "w", "p"):
            method, predicate = (
                "write" if kind == "w" else "read",
                PREDICATE if kind == "p" else None,
            )
            step = Step(number, time, method, key, value, predicate)
            txs[number] = txs[number]._replace(steps=(*txs[number].steps, step))
    return txs


def record(txs, zero=None):
    """Return the history as clients see it: without version orders, and with `zero` for the value 0."""
    recorded = []
    for number, tx in enumerate(txs):
        accesses = tuple(
            (Read if s.method == "read" else Write)(s.key, s.value or zero) for s in tx.steps
        )
        recorded.append(
            Transaction(number, tx.session, accesses, Status(tx.status), tx.start, tx.end)
        )
    return Transactions(tuple(recorded))


def list_runs(reads):
    rng = random.Random(reads)
    known = [*TEXTBOOK.values(), *SERIAL, *OWN_WRITE_MISSED, *([PHANTOM] if "p" in reads else [])]
    return [*map(parse, known), *(draw_events(rng, reads) for _ in range(HISTORIES))]


def build_driver(names, statements):
    lines = [f"no {name}(h)" if name in ANOMALIES else f"guarantee {name}(h)" for name in names]
    return Driver("history h: transactions<0..1, 0..3> = 0", statements.values(), lines)


def translate(events, statements):
    return [(e.node, statements.get(e.kind, "restart"), {"k": e.key, "v": e.value}) for e in events]


def test_recordings():
    names = [*LEVELS, *ANOMALIES]
    tally = Tally(names)
    for txs in map(list_transactions, list_runs("r")):
        history, violated = record(txs), find_violated(txs, 0, names, is_model=False)
        verdicts = {name: read_verdict(decide(history, name)) for name in names}
        tally.compare(verdicts, violated, txs)
        for name, (weaker, stronger) in BRACKETS.items():
            if None not in (verdicts[weaker], verdicts[stronger]):
                expected = verdicts[weaker] if verdicts[weaker] == verdicts[stronger] else None
                assert read_verdict(decide(history, name)) == expected, (name, txs)
    tally.require_both_verdicts(unviolated=("phantom", "dirty_write"))


@pytest.mark.parametrize("initial", [0, None])
def test_recordings_with_a_stated_initial_value(initial):
    """Transactions also write that value, and may then abort."""
    names = [*LEVELS, *ANOMALIES]
    tally = Tally(names)
    for txs in map(list_transactions, list_runs("r")):
        history = apply_initial(record(txs, initial), initial)
        verdicts = {name: read_verdict(decide(history, name)) for name in names}
        tally.compare(verdicts, find_violated(txs, 0, names, is_model=False), txs)
    tally.require_both_verdicts(unviolated=("phantom", "dirty_write"))


@pytest.mark.not_in_ci("every monitor")
@pytest.mark.parametrize("monitors", ["shared monitors", "every monitor"])
@pytest.mark.parametrize("reads", ["r", "rp"])
def test_observers_and_monitors(reads, monitors):
    """A model's guarantee is violated once a prefix of its history violates the definition."""
    names, statements = [*OF_MODELS, *ANOMALIES], STATEMENTS
    if "p" in reads:
        names = ["pl_3", "repeatable_read", "read_committed", *ANOMALIES]
        statements = {**STATEMENTS, "p": "h.read_where(k, v, 1..2)"}
    monitored = MONITORED if monitors == "shared monitors" else {*names}
    driver, tally = build_driver(names, statements), Tally(names)
    for events in list_runs(reads):
        violated = set()
        for length in (n for n, one in enumerate(events, 1) if one.kind in ("c", "a")):
            txs = list_transactions(events[:length])
            violated |= find_violated(txs, 0, {*names} - violated, is_model=True)
        script = translate(events, statements)
        tally.compare(driver.observe(script), violated, events)
        assert not driver.list_silent_monitors(script, violated & monitored), events
    tally.require_both_verdicts(unviolated=() if "p" in reads else ("phantom",))


def test_a_recurring_value_neither_causes_nor_hides_an_anomaly():
    driver = build_driver(["pl_3", *ANOMALIES], STATEMENTS)
    for text in SERIAL:
        assert all(driver.observe(translate(parse(text), STATEMENTS)).values()), text
        assert read_verdict(decide(record(list_transactions(parse(text))), "pl_3")), text
    for name, text in TEXTBOOK.items():
        plain, later = (
            driver.observe(translate(parse(one + text), STATEMENTS)) for one in ("", RECURRENCE)
        )
        assert plain[name] is False
        assert later == plain, name


@pytest.mark.parametrize(("outcome", "verdict"), [("commit", "holds"), ("abort", "violated")])
def test_a_server_decides_whether_the_write_of_a_crashed_client_was_dirty(
    checked, outcome, verdict
):
    text = f"""history h: transactions<0..0, 0..1> = 0
var cell: 0..1 = 0
role Writer {{ on start {{ h.begin; h.write(0, 1); cell := 1 }} }}
role Reader {{ process {{ atomic {{ h.begin; h.read(0, cell); h.commit }} }} }}
detector perfect
role Server {{ process {{ await cell == 1 and suspects(Writer.1); h[Writer.1].{outcome} }} }}
faults {{ crash Writer at most 1 between steps }}
guarantee read_committed(h)"""
    assert checked(text).result("read_committed").word == verdict
