"""The explanation of a violation in a recorded history."""

import json

import pytest

from dsmc.histories import judging, words
from dsmc.histories.linearization import linearizable

# ----------------------------------------------------------------
# A violation in a recorded history has an anomaly, lines, and the keys that fail.


@pytest.fixture
def check(run_dsmc, tmp_path):
    """Each call is a key, session, function, value and two times. Returns the text and the data."""

    def check(calls, guarantee="linearizable"):
        rows = (
            {"object": key, "session": session, "f": f, "arg" if f != "read" else "result": value}
            | {"invoked": invoked, "returned": returned}
            for key, session, f, value, invoked, returned in calls
        )
        path = tmp_path / "h.jsonl"
        path.write_text("\n".join(map(json.dumps, rows)), encoding="utf-8")
        data = json.loads(run_dsmc("history", "check", path, "-g", guarantee, "--json").stdout)
        return run_dsmc("history", "check", path, "-g", guarantee).output, data[0]["guarantees"][0]

    return check


def write_and_read(key, result, start):
    return [(key, 0, "write", 1, start, start + 1), (key, 1, "read", result, start + 2, start + 3)]


KEYS = [*write_and_read("x", None, 0), *write_and_read("y", 1, 4), *write_and_read("z", 7, 8)]


def test_all_failing_keys_are_listed(check):
    text, data = check(KEYS)
    assert data["summary"] == (
        "Stale read: process 1 read nil from x after process 0's write of 1 had completed."
    )
    assert (data["failing_keys"], data["undecided_keys"]) == (["x", "z"], [])
    assert (
        "for 2 of 3 keys:\n    key x: stale read, line 2\n    key z: phantom value, line 6" in text
    )


def test_keys_beyond_the_time_limit_are_reported(check, monkeypatch):
    monkeypatch.setattr(judging, "_KEYS_SECONDS", -1.0)
    text, data = check(KEYS)
    assert (data["verdict"], data["failing_keys"]) == ("violated", ["x"])
    assert "Keys without a verdict: y, z." in text


def test_the_culprit_need_not_be_last_and_lines_are_those_of_the_file(check):
    calls = [
        (None, "a", "write", 9, 20, 21),
        (None, "c", "read", 1, 8, 9),
        (None, "a", "write", 1, 0, 3),
        (None, "b", "write", 2, 1, 10),
        (None, "d", "read", 2, 4, 5),
    ]
    text, data = check(calls)
    assert (
        data["summary"] == "Stale read: c read 1 after d had read 2, which had replaced that value."
    )
    assert "line 2  #3 `read → 1` by c" in text
    assert {"id": 0, "line": 3} in data["lines"]


def test_a_code_comes_with_its_name_in_words(check):
    calls = [
        (None, "a", "write", 1, 1, 4),
        (None, "b", "read", 1, 2, 5),
        (None, "b", "read", None, 6, 7),
    ]
    text, data = check(calls, "causal")
    assert "causal is violated: WriteCOInitRead (non-monotonic read)" in text
    assert data["anomaly"] == "WriteCOInitRead"


# ----------------------------------------------------------------
# A summary cites a line only if the failing operation was located.


def summarise(run_dsmc, path):
    output = run_dsmc("history", "check", "--keyed", "-g", "linearizable", path).output
    return [line for line in output.splitlines() if line.strip().startswith("key ")]


def test_a_limit_in_the_search_for_the_culprit_blames_no_line(run_dsmc, tmp_path, monkeypatch):
    path = tmp_path / "history.edn"
    events = [
        f"{{:process 0, :type :{phase}, :f :{method}, :value [{key} {value}]}}"
        for key in (1, 2)
        for method, value in (("write", 1), ("read", 2), ("write", 3))
        for phase in ("invoke", "ok")
    ]
    path.write_text("\n".join(events))
    assert [", line " in line for line in summarise(run_dsmc, path)] == [True, True]

    def run_out(*_):
        raise MemoryError

    monkeypatch.setattr(linearizable, "narrowed", run_out)
    assert [", line " in line for line in summarise(run_dsmc, path)] == [False, False]


# ----------------------------------------------------------------
# An explanation cites the operation at fault, and says how a doubtful line should be recorded.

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
