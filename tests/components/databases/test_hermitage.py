"""The component `Database` answers the Hermitage schedules as PostgreSQL does.

`python -m bench postgres FILE` records the server's answers.
"""

import json

import pytest

from bench.real_systems.hermitage import POSTGRESQL, SCHEDULES
from tests.support.common import ROOT
from tests.support.sql_sessions import LEVELS, list_outcomes

_LINES = (ROOT / "tests/data/hermitage/postgresql_15.jsonl").read_text().splitlines()
RECORDED = {(name, level): rest for name, level, *rest in map(json.loads, _LINES)}
#: The guarantee on the database's own history that detects a schedule, or else its anomaly.
GUARANTEES = {
    "G0": "dirty_write",
    "G1a": "aborted_read",
    "G1b": "intermediate_read",
    "G1c": "circular_information_flow",
    "OTV": "read_committed_monotonic",
    "PMP": "phantom",
    "PMP of a delete": "non_repeatable_read",  # an update changes which rows match
    "P4": "lost_update",
    "G-single": "read_skew",
    "G2-item": "write_skew",
    "G2": "phantom",
    "G2 with a reader": "g2",
}
PROVIDED = {
    "read committed": "read_committed_monotonic",
    "repeatable read": "snapshot_isolation",
    "serializable": "serializable",
}


@pytest.mark.not_in_ci(but=["G-single of predicates", "G1a-serializable", "PMP-serializable"])
@pytest.mark.parametrize("level", LEVELS)
@pytest.mark.parametrize("schedule", SCHEDULES, ids=lambda schedule: schedule.name)
def test_anomalies_and_answers_are_those_of_postgresql(schedule, level):
    runs, violations = zip(*list_outcomes(level, schedule.steps), strict=True)
    is_allowed = schedule.anomaly in POSTGRESQL[level]
    assert {schedule.occurred(schedule.steps, run) for run in runs} == {is_allowed}
    answers, rows = RECORDED[schedule.name, level]
    found = [([run.at(step) for step in range(len(answers))], list(run.left)) for run in runs]
    assert (answers, rows) in found
    # Only the moment of a serialization failure is left open.
    assert level == "serializable" or len(found) == 1

    guarantee = GUARANTEES.get(schedule.name) or GUARANTEES[schedule.anomaly]
    for violated in violations:
        assert (guarantee in violated) == is_allowed
        if schedule.name == "G2":  # write skew through a scan
            assert ("write_skew" in violated) == is_allowed
        assert "serializable" in violated or not is_allowed
        assert PROVIDED[level] not in violated
