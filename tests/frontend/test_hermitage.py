"""The component `Database` answers the Hermitage schedules as PostgreSQL does.

`python -m bench.postgres FILE` records the server's answers.
"""

import json

import pytest

from bench.hermitage import POSTGRESQL, SCHEDULES
from tests.support.common import ROOT
from tests.support.sql_sessions import LEVELS, list_answers

_LINES = (ROOT / "tests/data/hermitage/postgresql_15.jsonl").read_text().splitlines()
RECORDED = {(name, level): rest for name, level, *rest in map(json.loads, _LINES)}


@pytest.mark.slow
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda schedule: schedule.name)
def test_anomalies_and_answers_are_those_of_postgresql(schedule, level):
    runs = list_answers(level, schedule.steps)
    is_allowed = schedule.anomaly in POSTGRESQL[level]
    assert {schedule.occurred(schedule.steps, run) for run in runs} == {is_allowed}
    answers, rows = RECORDED[schedule.name, level]
    found = [([run.at(step) for step in range(len(answers))], list(run.left)) for run in runs]
    assert (answers, rows) in found
    # Only the moment of a serialization failure is left open.
    assert level == "serializable" or len(found) == 1
