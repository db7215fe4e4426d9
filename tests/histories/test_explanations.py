"""A violation in a recorded history has an anomaly, lines, and the keys that fail."""

import json

import pytest

from dsmc.histories import judging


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
