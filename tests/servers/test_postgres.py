"""Every run of PostgreSQL is a run of the component `Database`.

`python -m tests.servers.postgres --programs 15 --aimed 40 --record FILE` renews a recording.
"""

import json

import pytest

from bench import postgres
from tests.servers.database_model import ERRORS, explain_missing
from tests.servers.postgres import collect_runs, generate_programs, list_features
from tests.servers.postgres_runs import Database
from tests.servers.sql_programs import AIMED, ARGUMENTS, ENDS, LEVELS
from tests.support.common import ROOT

RECORDED = [
    json.loads(line)
    for path in sorted((ROOT / "tests/data/servers").glob("postgresql_*.jsonl"))
    for line in path.read_text().splitlines()
]
EVERYTHING = {*ARGUMENTS, *LEVELS, *ENDS, "lost"}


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


@pytest.mark.skipif(
    not all(map(postgres.program, postgres.PROGRAMS)), reason="PostgreSQL is not installed"
)
def test_a_real_server():
    with postgres.server() as folder, Database(folder) as database:
        runs = [
            *collect_runs(database, AIMED.values(), seed=7, schedules=8),
            *collect_runs(database, generate_programs(seed=7, count=80), seed=7, schedules=3),
        ]
    assert set().union(*map(list_features, runs)) >= EVERYTHING
    assert_none_missing(runs)
