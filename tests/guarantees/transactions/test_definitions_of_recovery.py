"""The observers of atomicity and durability agree with the definitions, on random histories."""

from collections import Counter
from itertools import product
from random import Random

import pytest

from dsmc.histories.model import Status
from dsmc.histories.naming import recovery as naming
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from dsmc.histories.observing.recovery import Atomicity, Durability
from tests.support.definitions import recovery as definitions

#: Two of the clients are threads of one node, so one crash leaves two transactions unfinished.
CLIENTS = (("a", 0), ("a", 1), ("b", 0))
KEYS, VALUES, INITIAL = "xyz", (0, 1, 2), 0
OBSERVERS = {"atomicity": Atomicity(INITIAL), "durability": Durability(INITIAL)}
NAMERS = {"atomicity": naming.name_atomicity_breach, "durability": naming.name_durability_breach}


def draw_history(rng):
    events, running = [], set()
    for _ in range(rng.randint(2, 22)):
        client = rng.choice(CLIENTS)
        (method,) = rng.choices(("write", "commit", "abort", "crash"), weights=(12, 4, 2, 1))
        if client not in running:
            running.add(client)
            events.append((client, "begin"))
        elif method == "write":
            events.append((client, method, rng.choice(KEYS), rng.choice(VALUES)))
        else:
            running.remove(client)
            if method == "crash":
                running = {other for other in running if other[0] != client[0]}
            events.append((client, method))
    return events


def list_recoveries():
    """Yield every map of some keys to values."""
    for values in product((None, *VALUES), repeat=len(KEYS)):
        yield {key: value for key, value in zip(KEYS, values, strict=True) if value is not None}


def follow(observer, events):
    state = observer.initial
    for client, method, *arguments in events:
        kind = "crash" if method == "crash" else "does"
        state = observer.step(state, HistoryEvent(kind, client, None, method, tuple(arguments)))
    return state


def accepts(observer, state, rows):
    event = HistoryEvent("does", ("store", 0), None, "recover", frozenset(rows.items()))
    after = observer.step(state, event)
    assert after in (state, VIOLATED)  # so a later recovery is judged as if it were the first
    return after is not VIOLATED


def name_breach(guarantee, past, rows):
    statuses = dict.fromkeys(past.committed, Status.OK) | dict.fromkeys(past.aborted, Status.FAIL)
    writes = [
        naming.RecordedWrite(position, f"T{tx}", statuses.get(tx, Status.INFO), key, value)
        for position, (tx, key, value) in enumerate(past.writes)
    ]
    return NAMERS[guarantee](naming.Recovery("store", rows, writes, INITIAL))


def assert_evidence(breach, past, rows):
    match breach.name, [past.writes[position] for position in breach.cited]:
        case "torn transaction", [kept, lost]:
            assert kept.transaction == lost.transaction
            assert rows[kept.key] == kept.value
            assert rows[lost.key] != lost.value
        case "aborted write", [kept]:
            assert kept.transaction in past.aborted
            assert rows[kept.key] == kept.value
        case "lost commit", [lost]:
            assert lost.transaction in past.committed
            assert rows[lost.key] != lost.value
        case _:
            unwritten = rows.items() - {(write.key, write.value) for write in past.writes}
            assert any(value != INITIAL for _, value in unwritten)


@pytest.mark.parametrize("count", [30, 150, pytest.param(1000, marks=pytest.mark.not_in_ci)])
def test_observers_agree_with_the_definitions(count):
    rng, names = Random(count), Counter()
    for _ in range(count):
        events = draw_history(rng)
        past = definitions.Past(events, INITIAL)
        states = {name: follow(observer, events) for name, observer in OBSERVERS.items()}
        for rows in list_recoveries():
            verdicts = {name: accepts(OBSERVERS[name], states[name], rows) for name in OBSERVERS}
            assert all(verdicts.values()) == definitions.is_atomic_and_durable(past, rows)
            for guarantee, verdict in verdicts.items():
                assert verdict == definitions.DEFINITIONS[guarantee](past, rows), (events, rows)
                if not verdict:
                    breach = name_breach(guarantee, past, rows)
                    assert_evidence(breach, past, rows)
                    names[breach.name] += 1
    assert set(names) == {"torn transaction", "aborted write", "unwritten value", "lost commit"}
