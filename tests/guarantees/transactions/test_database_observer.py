"""The finite observer of a `Database` agrees with the checkers that see the whole history."""

from collections import Counter
from random import Random

import pytest

from dsmc.histories.declarations import Family, Subject, list_declarations
from dsmc.histories.observing.database import ANTI, RULES, DatabaseEvent, DatabaseObserver
from dsmc.histories.observing.observers import VIOLATED, HistoryEvent
from tests.reference.databases import COMMITS, check_log


def generate_log(rng):
    """Return the events of a store that locks the rows it writes, and prevents nothing else."""
    rows = "xyz"[: rng.choice([1, 2, 2, 3, 3])]
    existing = {row: rng.random() < 0.7 for row in rows}
    methods = ["read", "write", "commit", "search", "wait", "abort"]
    weights = [rng.choice([4, 8]), 3, 2, rng.choice([0, 3]), rng.choice([0, 1]), 0.2]
    snapshot_share, autocommit_share = rng.choice([0, 0.5, 1]), rng.choice([0, 0.4])
    connections = range(rng.randint(2, 4))
    log, pending = [], {}
    for _ in range(30):
        connection, row = rng.choice(connections), rng.choice(rows)
        plan = rng.choices(methods, weights)
        if connection not in pending:
            pending[connection] = {}
            if rng.random() < autocommit_share:
                plan = [rng.choice(["read", "write", "write"]), "autocommit"]
            else:
                plan = ["begin", "snapshot"] if rng.random() < snapshot_share else ["begin"]
        holders = {other for other, writes in pending.items() if row in writes}
        for method in plan:
            if method == "write":
                if holders <= {connection}:
                    exists = pending[connection][row] = rng.random() < 0.7
                    log.append((connection, method, frozenset(row), existing[row], exists))
            elif method in ("read", "search", "wait"):
                log.append((connection, method, frozenset(row)))
            else:
                log.append((connection, method, frozenset()))
            if method in COMMITS:
                existing |= pending.pop(connection)
            elif method == "abort":
                del pending[connection]
    return tuple(log)


def list_states(log, guarantee):
    """Return the observer's state after each event, up to a violation."""
    observer = DatabaseObserver(guarantee)
    state, states = observer.initial, []
    for connection, method, *access in log:
        event = DatabaseEvent(method, connection, *access)
        state = observer.step(state, HistoryEvent("database", (connection, 0), value=event))
        states.append(state)
        if state is VIOLATED:
            break
    return states


def compare(log):
    """Return the violated guarantees. Each must be reported at the very commit that violates it."""
    violated = []
    for guarantee in RULES:
        states = list_states(log, guarantee)
        end = len(states)
        assert check_log(log[: end - 1], guarantee), (guarantee, log[:end])
        assert check_log(log[:end], guarantee) == (VIOLATED not in states), (guarantee, log[:end])
        if VIOLATED in states:
            violated.append(guarantee)
    return violated


def parse_log(text):
    """Read entries such as `A read x`. Each write is an update."""
    entries = [[*entry.split(), ""] for entry in text.split(",")]
    return tuple((client, verb, frozenset(row), True, True) for client, verb, row, *_ in entries)


def generate_readers(rng):
    """Return a log in which two readers span short writers, as long forks and real time need."""
    entries = [f"{reader} read {rng.choice('xyz')}" for reader in "AB"]
    for writer in rng.choices("CDE", k=rng.randint(2, 4)):
        entries += [
            f"{rng.choice(['A', 'B', writer])} read {row}" for row in "xyz" if rng.random() < 0.1
        ]
        entries += [f"{writer} write {rng.choice('xyz')}", f"{writer} commit"]
    for reader in "AB":
        entries += [f"{reader} read {rng.choice('xyz')}", f"{reader} commit"]
    return parse_log(", ".join(entries))


def test_every_level_and_anomaly_has_a_rule():
    declared = list_declarations(Subject.TRANSACTIONS, Family.ISOLATION, Family.ANOMALY)
    assert {one.name for one in declared if not one.is_for_recordings} == set(RULES)


def test_random_histories():
    rng = Random(1)
    logs = [generate(rng) for generate in (generate_log, generate_readers) for _ in range(100)]
    counts = Counter(guarantee for log in logs for guarantee in compare(log))
    breakable = {name for name, rule in RULES.items() if rule.kinds & ANTI}
    assert set(counts) == breakable
    assert len(logs) > counts["strict_serializable"] > counts["serializable"] > counts["pl_3"]


@pytest.mark.parametrize(("extra", "is_fork"), [("", True), ("A read x,", False)])
def test_a_reader_with_a_read_skew_is_no_part_of_a_long_fork(extra, is_fork):
    writes = "C write x, C commit, D write y, D commit"
    for ends in ("A commit, B commit", "B commit, A commit"):
        log = parse_log(f"A read x, B read y, {writes}, A read y, B read x, {extra} {ends}")
        assert ("long_fork" in compare(log)) == is_fork


@pytest.mark.parametrize("guarantee", RULES)
def test_the_state_stops_growing_while_a_transaction_stays_open(guarantee):
    increment = parse_log("B read x, B write x, B commit")
    states = list_states(parse_log("A snapshot, A read x") + increment * 5, guarantee)
    assert states[-1] == states[-1 - len(increment)]
