"""Commits on PostgreSQL and deliveries from RabbitMQ, recorded and judged by `dsmc history check`."""

import json
from contextlib import ExitStack, closing

import pytest

from bench.real_systems import postgres
from tests.servers.postgres_client import Connection
from tests.servers.rabbitmq_runs import Consumer, connect
from tests.servers.rabbitmq_server import find_server, run_server
from tests.support.recordings import format_rows, make_row

SHARDS = ("left", "right")
#: The amount that each transfer takes from both shards. The second overdraws one of them.
TRANSFERS = {"t1": 1, "t2": 50, "t3": 1}


@pytest.fixture
def check_rows(run_dsmc, tmp_path):
    """Return a function that gives the faulty ids of a recording, by guarantee and anomaly."""

    def check(rows, *options):
        path = tmp_path / "events.jsonl"
        path.write_text(format_rows(rows))
        (report,) = json.loads(run_dsmc("history", "check", path, "--json", *options).stdout)
        assert all(
            found["verdict"] != "unknown" or found["vacuous"] for found in report["guarantees"]
        )
        return {
            (found["guarantee"], anomaly["anomaly"]): anomaly["ids"]
            for found in report["guarantees"]
            for anomaly in found["anomalies"]
        }

    return check


class Shard:
    """A participant with a table of its own. It records what the server did, not what it was asked."""

    def __init__(self, name, connection, balance, rows):
        self._name, self._connection, self._rows = name, connection, rows
        self._table = f"{name}_accounts"
        connection.query(f"drop table if exists {self._table}")
        connection.query(f"create table {self._table} (id text, balance int check (balance >= 0))")
        for id in TRANSFERS:
            connection.query(f"insert into {self._table} values ('{id}', {balance})")
        self._balance = balance

    def prepare(self, id):
        self._connection.query("begin")
        update = f"update {self._table} set balance = balance - {TRANSFERS[id]} where id = '{id}'"
        self._connection.send(update)
        self._connection.receive()
        # After an error, the server answers this with a rollback.
        self._connection.send(f"prepare transaction '{self._name} {id}'")
        is_prepared = self._connection.receive().tag == "PREPARE TRANSACTION"
        self._rows.append(make_row(self._name, "vote", is_prepared, id=id))
        if not is_prepared:
            self._record_decision(id)
        return is_prepared

    def list_in_doubt(self):
        query = f"select gid from pg_prepared_xacts where gid like '{self._name} %'"
        return [gid.split()[1] for (gid,) in self._connection.query(query)]

    def finish(self, id, *, commit):
        self._connection.query(f"{'commit' if commit else 'rollback'} prepared '{self._name} {id}'")
        self._record_decision(id)

    def _record_decision(self, id):
        ((balance,),) = self._connection.query(
            f"select balance from {self._table} where id = '{id}'"
        )
        self._rows.append(make_row(self._name, "decide", int(balance) < self._balance, id=id))


def run_transfers(folder, *, forgets):
    """The coordinator crashes in the last commit. It then presumes an abort unless it has a record.

    Return the lines up to the crash, and all lines.
    """
    rows, log = [], {}
    with ExitStack() as stack:
        left, right = (
            Shard(name, stack.enter_context(closing(Connection(folder))), balance, rows)
            for name, balance in zip(SHARDS, (100, 10), strict=True)
        )
        for id in TRANSFERS:
            votes = [left.prepare(id), right.prepare(id)]
            log[id] = all(votes)
            left.finish(id, commit=log[id])
            if id != "t3" and id in right.list_in_doubt():
                right.finish(id, commit=log[id])
        rows.append(make_row("coordinator", "crash", id="t3"))
        until_crash = list(rows)

        if forgets:
            log.clear()
        for id in right.list_in_doubt():
            right.finish(id, commit=log.get(id, False))
    return until_crash, rows


@pytest.mark.skipif(
    not all(map(postgres.program, postgres.PROGRAMS)), reason="PostgreSQL is not installed"
)
def test_a_coordinator_that_forgets_splits_a_prepared_transaction(check_rows):
    with postgres.server() as folder:
        until_crash, correct = run_transfers(folder, forgets=False)
        _, forgetful = run_transfers(folder, forgets=True)

    assert make_row("right", "vote", False, id="t2") in correct
    assert check_rows(correct, "--complete") == {}
    assert check_rows(until_crash, "--partial") == {}
    assert check_rows(until_crash, "--complete") == {
        ("atomic_commit_ac5", "blocked participant"): ["t3"],
        ("no_blocking", "blocked participant"): ["t3"],
    }
    assert check_rows(forgetful, "--complete") == {
        ("atomicity", "split decision"): ["t3"],
        ("atomic_commit", "split decision"): ["t3"],
    }


def run_jobs(port, queue, *, is_idempotent):
    """A worker handles three jobs. Its acknowledgement of the second is lost with its connection."""
    rows, handled = [], set()
    with connect(port) as connection:
        channel = connection.channel()
        channel.confirm_delivery()
        channel.queue_declare(queue, durable=True)
        for job in (1, 2, 3):
            rows.append(make_row("api", "send", job, id=queue))
            channel.basic_publish("", queue, str(job), mandatory=True)

        worker = Consumer(port, queue)
        for ending in ("ack", "lose_ack", "ack", "ack"):
            job = worker.take()
            if not (is_idempotent and job in handled):
                handled.add(job)
                rows.append(make_row("worker", "deliver", job, id=queue))
            worker.finish(ending)
            postgres.waited(
                lambda: channel.queue_declare(queue, passive=True).method.consumer_count == 0
            )
        worker.disconnect()
    return rows


@pytest.mark.skipif(not find_server(), reason="RabbitMQ is not installed")
@pytest.mark.filterwarnings("ignore:BlockingConnection is deprecated")
def test_a_lost_acknowledgement_causes_a_redelivery(check_rows):
    with run_server() as port:
        plain = run_jobs(port, "plain", is_idempotent=False)
        idempotent = run_jobs(port, "idempotent", is_idempotent=True)

    assert check_rows(idempotent, "--complete") == {}
    assert check_rows(plain, "--complete") == {
        ("no_duplication", "duplicate delivery"): ["plain"],
        ("exactly_once", "duplicate delivery"): ["plain"],
    }
