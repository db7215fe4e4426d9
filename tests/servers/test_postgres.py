"""Every run of PostgreSQL is a run of the component `Database`.

`python -m tests.servers.postgres --programs 15 --aimed 40 --record FILE` renews a recording.
"""

import json

import pytest

from bench.real_systems import postgres
from tests.servers.database_model import ERRORS, explain_missing
from tests.servers.postgres import collect_runs, generate_programs, list_features
from tests.servers.postgres_runs import Database, write_sql
from tests.servers.sql_programs import AIMED, ARGUMENTS, ENDS, LEVELS
from tests.support.common import ROOT

RECORDED = [
    json.loads(line)
    for path in sorted((ROOT / "tests/data/servers").glob("postgresql_*.jsonl"))
    for line in path.read_text().splitlines()
]
EVERYTHING = {*ARGUMENTS, *LEVELS, *ENDS, "lost"}
UNIQUE_VIOLATION, FAILED_TRANSACTION = "23505", "25P02"


def assert_none_missing(runs):
    missing = next(filter(None, map(explain_missing, runs)), "")
    assert not missing, f"the model lacks the last line of:\n{missing}"


@pytest.mark.quick
def test_recorded_runs():
    runs = [run for run in RECORDED if not run["table_scans"]]
    assert set().union(*map(list_features, runs)) >= {*EVERYTHING, *ERRORS}
    assert_none_missing(runs)


def test_recorded_runs_with_table_scans():
    runs = [run for run in RECORDED if run["table_scans"]]
    assert_none_missing(runs)
    assert any(explain_missing(run | {"table_scans": False}) for run in runs)


def test_a_lookup_rejects_wrong_answers_and_wrong_orders():
    def explain(*events, table):
        return explain_missing({"rows": [], "table_scans": False, "events": events, "table": table})

    write = ["call", 0, "write 0 1"], ["return", 0, "done"]
    read, nothing = ["call", 1, "read 0"], ["return", 1, []]
    assert not explain(read, *write, nothing, table=[[0, 1]])
    assert explain(*write, read, nothing, table=[[0, 1]]).endswith("return 1 []")
    assert explain(*write, table=[]).endswith("table []")
    assert explain(read, ["return", 1, "lost"], ["lose", 1], table=[]).endswith("lose 1")


@pytest.fixture(scope="module")
def server():
    if not all(map(postgres.program, postgres.PROGRAMS)):
        pytest.skip("PostgreSQL is not installed")
    with postgres.server() as folder:
        yield folder


@pytest.fixture
def database(server):
    with Database(server) as database:
        yield database


def test_a_real_server(database):
    runs = [
        *collect_runs(database, AIMED.values(), seed=7, schedules=8),
        *collect_runs(database, generate_programs(seed=7, count=80), seed=7, schedules=3),
    ]
    assert set().union(*map(list_features, runs)) >= EVERYTHING
    assert_none_missing(runs)


def test_a_real_server_with_default_plans(database):
    programs = [*AIMED.values(), *generate_programs(seed=8, count=15)]
    runs = list(collect_runs(database, programs, seed=8, schedules=2, has_default_plans=True))
    assert_none_missing(runs)


def run_statement(connection, statement):
    connection.send(write_sql(statement))
    return connection.receive()


@pytest.mark.parametrize("statement", ["read 0", "write 1 1", "delete 0", "rc"])
def test_a_failed_transaction_refuses_statements_until_the_rollback(database, statement):
    client = database.connections[0]
    program = ("insert 0 1", "rc", "insert 0 2", statement, "rollback", statement)
    errors = [run_statement(client, step).error for step in program]
    assert errors == ["", "", UNIQUE_VIOLATION, FAILED_TRANSACTION, "", ""]


@pytest.mark.parametrize(("second", "error"), [("insert", UNIQUE_VIOLATION), ("write", "")])
def test_an_update_and_an_insert_are_no_upsert(database, second, error):
    winner, loser, _ = database.connections
    for client in (winner, loser):
        assert run_statement(client, "update 0 1").tag == "UPDATE 0"
    errors = [run_statement(client, f"{second} 0 1").error for client in (winner, loser)]
    assert errors == ["", error]
