"""An explanation cites the operation at fault, and says how a doubtful line should be recorded."""

import json

import pytest

from dsmc.histories import words

FAILURE_HINT = 'line 1 timed out or lost its connection, give it the status "info"'
OMISSION_HINT = "leaves out the operations that raise an error"
RESULT_HINT = 'Line 2 has no "result"'


@pytest.fixture
def explain(run_dsmc, tmp_path):
    """Check operations that follow one another, and return the report on one line."""

    def check(rows, *options):
        path = tmp_path / "history.jsonl"
        timed = (
            {"session": "a", "object": "x", "invoked": 2 * n, "returned": 2 * n + 1} | row
            for n, row in enumerate(rows)
        )
        path.write_text("".join(json.dumps(row) + "\n" for row in timed))
        result = run_dsmc("history", "check", str(path), *options)
        assert result.exit_code == 1, result.output
        return " ".join(result.stdout.split())

    return check


def write(value, **more):
    return {"f": "write", "arg": value, **more}


def read(result, **more):
    return {"f": "read", "result": result, **more}


def test_a_stale_read_of_own_writes_is_cited_and_drawn(explain, tmp_path):
    rows = [write(1), write(2), write(3), read(1)]
    report = explain(rows, "-g", "read_your_writes", "--out", str(tmp_path / "out"))
    assert "line 4 #3 `read → 1`" in report
    (picture,) = (tmp_path / "out").glob("*.svg")
    assert "read → 1" in picture.read_text()


def test_a_read_that_goes_back_is_cited(explain):
    rows = [write(1), write(2), read(2, session="b"), read(1, session="b")]
    assert "line 4 #3 `read → 1`" in explain(rows, "-g", "monotonic_reads")


def test_the_default_explanation_is_one_with_a_sentence(explain):
    adds = [{"f": "add", "arg": n} for n in range(8, 12)]
    rows = [*adds, read([8, 9, 10, 11], session="b"), read([8], session="b")]
    report = explain(rows)
    assert "linearizable is violated: not linearizable (stale read) Stale read:" in report
    assert "lacks {9 10 11}" in report


def test_a_long_set_shows_its_least_and_greatest_elements():
    text = words.value(frozenset(range(39, 117)))
    assert text.startswith("{39 40 ")
    assert text.endswith(" 115 116}")


@pytest.mark.parametrize(
    ("rows", "hint"),
    [
        ([write(1), {"f": "read"}], RESULT_HINT),
        ([write(1), read(None)], None),
        ([write(1, status="fail"), read(1)], FAILURE_HINT),
        ([{"f": "add", "arg": 5, "status": "fail"}, read([5])], FAILURE_HINT),
        ([write(1, status="fail"), write(1), write(2), read(1)], None),
        ([write(1), read(2)], OMISSION_HINT),
    ],
    ids=["no result", "null", "failed write", "failed add", "failed and repeated", "left out"],
)
@pytest.mark.parametrize("options", [(), ("-g", "linearizable")], ids=["all", "linearizable"])
def test_a_hint_appears_only_for_its_mistake(explain, rows, hint, options):
    report = explain(rows, *options)
    shown = [text for text in (RESULT_HINT, FAILURE_HINT, OMISSION_HINT) if text in report]
    assert shown == ([hint] if hint else [])


def test_a_read_of_a_failed_transaction_gets_the_hint(run_dsmc, tmp_path):
    path = tmp_path / "history.edn"
    path.write_text(
        "{:type :invoke :process 0 :f :txn :value [[:w :x 1]]}\n"
        "{:type :fail :process 0 :f :txn :value [[:w :x 1]]}\n"
        "{:type :invoke :process 1 :f :txn :value [[:r :x nil]]}\n"
        "{:type :ok :process 1 :f :txn :value [[:r :x 1]]}\n"
    )
    result = run_dsmc("history", "check", str(path), "-g", "read_committed")
    assert FAILURE_HINT.replace("line 1", "line 2") in " ".join(result.stdout.split())


def test_a_result_without_a_return_is_reported_as_unused(run_dsmc, tmp_path):
    rows = [
        {"session": "a", "f": "write", "arg": 1, "invoked": 1, "returned": 2},
        {"session": "b", "f": "read", "result": 9, "invoked": 3},
        {"session": "c", "f": "read", "result": None, "invoked": 3},
    ]
    path = tmp_path / "history.jsonl"
    path.write_text("".join(json.dumps(row) + "\n" for row in rows))
    result = run_dsmc("history", "check", path, "-g", "linearizable")
    assert 'skipped line 2: the "result" of an operation without "returned"' in result.stdout
