"""The baseline notices a lost verdict and more work."""

import pytest

from bench.mechanisms.baseline import small
from bench.mechanisms.baseline.costs import Costs, find_growth
from bench.mechanisms.baseline.records import (
    FILE,
    Record,
    find_regression,
    read_records,
    write_records,
)
from bench.mechanisms.baseline.rows import list_rows, measure_row

COSTS = Costs(modules=600, programs=2, nodes=1000, code_bytes=5000)
VERDICTS = {"p": "holds", "available(h, majority)": "violated"}
RECORD = Record(10.0, "static reductions, c", VERDICTS, COSTS)


@pytest.mark.parametrize(
    ("changes", "regression"),
    [
        ({"work": 14.9, "technique": "saturation, c"}, ""),
        ({"work": 15.0}, "its work rose from 10 to 15"),
        ({"work": None}, "it reached the time limit"),
        ({"verdicts": {}}, "p was holds, and is unknown"),
        ({"verdicts": {"p": "violated"}}, "p was holds, and is violated"),
        ({"costs": COSTS._replace(nodes=1499)}, ""),
        ({"costs": COSTS._replace(programs=3)}, "its count of programs rose from 2 to 3"),
    ],
)
def test_regressions(changes, regression):
    assert find_regression(RECORD, RECORD._replace(**changes)) == regression


def test_records_are_read_as_they_were_written(tmp_path):
    records = {"decided": RECORD, "unfinished": Record(None, "", {})}
    write_records(tmp_path / "work.tsv", records)
    assert read_records(tmp_path / "work.tsv") == records


def test_a_file_without_costs_is_compared_by_work(tmp_path):
    (tmp_path / "work.tsv").write_text("row\twork\ttechnique\tverdicts\nold\t10\tc\tp=holds\n")
    recorded = read_records(tmp_path / "work.tsv")["old"]
    assert recorded.costs is None
    assert not find_regression(recorded, RECORD)


@pytest.mark.parametrize("name", small.CHECKS)
def test_a_small_check_imports_and_translates_no_more_than_recorded(name):
    """If the growth is intended, run `python -m bench small_baseline`."""
    costs = small.measure_check(name)
    assert all(costs)
    assert not find_growth(small.read_costs()[name], costs, small.TOLERANCE)


def test_every_row_is_recorded():
    assert sorted(case.name for case in list_rows()) == list(read_records(FILE))


@pytest.mark.not_in_ci("protocol raft", "prove two_phase")
@pytest.mark.parametrize(
    "name", ["protocol raft", "wide approval_threshold bug", "prove two_phase"]
)
def test_work_is_repeatable_and_within_the_baseline(name):
    (case,) = (case for case in list_rows() if case.name == name)
    first, second = (measure_row(case, 120).record for _ in range(2))
    assert first == second
    assert first.work > 0
    assert not find_regression(read_records(FILE)[name], first)


def test_the_deciding_search_is_a_part_of_the_check():
    (case,) = (case for case in list_rows() if case.name == "wide approval_threshold bug")
    record, share = measure_row(case, 120)
    assert record.technique == "first attempt, symbolic"
    assert 0 < share < 1
