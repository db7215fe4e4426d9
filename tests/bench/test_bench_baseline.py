"""The baseline notices a lost verdict and more work."""

import pytest

from bench.baseline.records import FILE, Record, find_regression, read_records, write_records
from bench.baseline.rows import list_rows, measure_row

RECORD = Record(10.0, "static reductions, c", {"p": "holds", "available(h, majority)": "violated"})


@pytest.mark.parametrize(
    ("changes", "regression"),
    [
        ({"work": 14.9, "technique": "saturation, c"}, ""),
        ({"work": 15.0}, "its work rose from 10 to 15"),
        ({"work": None}, "it reached the time limit"),
        ({"verdicts": {}}, "p was holds, and is unknown"),
        ({"verdicts": {"p": "violated"}}, "p was holds, and is violated"),
    ],
)
def test_regressions(changes, regression):
    assert find_regression(RECORD, RECORD._replace(**changes)) == regression


def test_records_are_read_as_they_were_written(tmp_path):
    records = {"decided": RECORD, "unfinished": Record(None, "", {})}
    write_records(tmp_path / "work.tsv", records)
    assert read_records(tmp_path / "work.tsv") == records


@pytest.mark.slow
def test_every_row_is_recorded():
    assert sorted(case.name for case in list_rows()) == list(read_records(FILE))


@pytest.mark.slow
@pytest.mark.parametrize(
    "name", ["protocol raft", "wide approval_threshold bug", "prove two_phase"]
)
def test_work_is_repeatable_and_within_the_baseline(name):
    (case,) = (case for case in list_rows() if case.name == name)
    first, second = (measure_row(case, 120).record for _ in range(2))
    assert first == second
    assert first.work > 0
    assert not find_regression(read_records(FILE)[name], first)


@pytest.mark.slow
def test_the_deciding_search_is_a_part_of_the_check():
    (case,) = (case for case in list_rows() if case.name == "wide approval_threshold bug")
    record, share = measure_row(case, 120)
    assert record.technique == "first attempt, symbolic"
    assert 0 < share < 1
