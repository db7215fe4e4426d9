"""The component `Database` does not match the server by allowing everything."""

import itertools
import random
from typing import NamedTuple

import pytest

from dsmc.ir.history import BROKEN
from tests.servers.database_model import ERRORS, build_model
from tests.servers.sql_programs import (
    AIMED,
    ARGUMENTS,
    Script,
    generate_program,
    parse_program,
    parse_statement,
)

#: PostgreSQL itself does not serialise the rows that a statement skips.
_SERIALIZABLE = tuple(name for name in ARGUMENTS if name not in ("claim", "insert_if_absent"))


class Walk(NamedTuple):
    committed: list
    failures: int
    rows: dict
    #: Whether the database's own history has a dependency cycle.
    has_cycle: bool


def walk(text, rng):
    """Run a program on the model at random."""
    model, (rows, clients) = build_model(False, 0, "recorded_clients.dsm"), parse_program(text)
    graph, scripts = model.graph, [Script(statements) for statements in clients]
    state = graph.observe(graph.initial, model.load(rows))
    running, logs, committed, failures = {}, [[] for _ in clients], [], 0
    while running or any(script.remaining for script in scripts):
        ready = [c for c, script in enumerate(scripts) if script.remaining and c not in running]
        successors = graph.list_successors(state)
        if ready and (not successors or rng.random() < 0.1):
            client = rng.choice(ready)
            running[client] = scripts[client].take()
            state = graph.observe(state, model.call(client, running[client]))
        else:
            state = rng.choice(successors)
        values = graph.machine.decode(state)
        for client in [c for c in running if model.get_answer(values, c) != "pending"]:
            statement, answer = running.pop(client), model.get_answer(values, client)
            state = graph.observe(state, model.clear(client))
            logs[client].append((statement, answer))
            if answer in ERRORS:
                scripts[client].skip_transaction()
                failures += 1
            elif statement == "commit":
                committed.append(logs[client][1:-1])
            if answer in ERRORS or statement in ("commit", "rollback"):
                logs[client] = []
    final = {key: row[1] for key, row in enumerate(values["db.rows"]) if row[0]}
    return Walk(committed, failures, final, has_cycle=values["db.pl_3"] == BROKEN)


def run_alone(statement, table):
    """Apply a statement to a dictionary, and return its answer."""
    name, (key, *values) = parse_statement(statement)
    if name == "scan" or name.startswith("read"):
        return [[k, table[k]] for k in sorted(table) if k in (key if name == "scan" else {key})]
    if name == "delete":
        return table.pop(key, None) is not None
    if name in ("write", "insert"):
        answer = "duplicate_key" if name == "insert" and key in table else "done"
    else:
        answer = key in table and (name == "update" or table[key] == values[0])
    if answer:
        table[key] = values[-1]
    return answer


def is_serializable(text, run):
    """Does some serial order give the same answers and rows?"""
    for order in itertools.permutations(run.committed):
        table = dict(parse_program(text)[0])
        if (
            all(run_alone(s, table) == answer for log in order for s, answer in log)
            and table == run.rows
        ):
            return True
    return False


def test_serializable_transactions_have_a_serial_order():
    rng = random.Random(1)
    aimed = (
        "write skew",
        "read-only anomaly",
        "chain of conflicts",
        "skew through a delete and an insert",
    )
    programs = [AIMED[name] for name in aimed] * 30
    programs += [generate_program(rng, ("ser",), _SERIALIZABLE) for _ in range(150)]
    runs = [(text, walk(text, rng)) for text in programs]
    assert [text for text, run in runs if run.has_cycle or not is_serializable(text, run)] == []


def test_the_history_has_a_cycle_whenever_no_serial_order_explains_the_answers():
    rng = random.Random(1)
    programs = [generate_program(rng, ("rc", "si"), _SERIALIZABLE) for _ in range(400)]
    runs = [(text, walk(text, rng)) for text in programs]
    anomalous = [(text, run) for text, run in runs if not is_serializable(text, run)]
    assert len(anomalous) >= 5
    assert [text for text, run in anomalous if not run.has_cycle] == []


@pytest.mark.parametrize("name", ["write skew", "read-only anomaly"])
def test_snapshot_isolation_has_none(name):
    rng = random.Random(1)
    text = AIMED[name].replace("ser,", "si,")
    assert not all(is_serializable(text, walk(text, rng)) for _ in range(1000))


@pytest.mark.parametrize(
    "text",
    [
        AIMED["separate rows"],
        "0=0 1=0 | ser, read 0, update 1 1, commit | ser, update 0 1, commit",
        "0=0 1=0 | rc, update 0 1, update 1 1, commit | rc, update 0 2, update 1 2, commit | update 0 0",
    ],
)
def test_nothing_fails_without_a_reason(text):
    rng = random.Random(1)
    assert not any(walk(text, rng).failures for _ in range(40))
