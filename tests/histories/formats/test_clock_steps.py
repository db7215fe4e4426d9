"""If the clock of a Jepsen log steps back, the order of its lines decides."""

import json

import pytest

NOTE = "the log's clock steps back by line {}, so the order of the lines is used"


@pytest.fixture
def check(run_dsmc, tmp_path):
    def check_log(seconds, *flags, worker=0, process=0, read="1"):
        """Check a write by worker 0, a read, and another write if there are times for it."""
        events = [
            "0] jepsen.util: 0 :invoke :write 1",
            "0] jepsen.util: 0 :ok :write 1",
            f"{worker}] jepsen.util: {process} :invoke :read nil",
            f"{worker}] jepsen.util: {process} :ok :read {read}",
            "0] jepsen.util: 0 :invoke :write 2",
            "0] jepsen.util: 0 :ok :write 2",
        ]
        path = tmp_path / "jepsen.log"
        with path.open("w") as file:
            for second, event in zip(seconds, events, strict=False):
                file.write(f"2024-01-01 10:00:0{second},000 INFO [jepsen worker {event}\n")
        return run_dsmc("history", "check", path, "-glinearizable", *flags)

    return check_log


@pytest.mark.parametrize(("read", "code"), [("1", 0), ("nil", 1)])
@pytest.mark.parametrize(
    ("seconds", "process", "line"),
    [("5671", 0, 4), ("5612", 0, 3), ("5612", 5, 3)],
    ids=["in an operation", "between operations", "between the processes of a worker"],
)
def test_the_lines_decide(check, seconds, process, line, read, code):
    result = check(seconds, process=process, read=read)
    assert result.exit_code == code
    assert NOTE.format(line) in result.stdout


@pytest.mark.parametrize(("seconds", "notes"), [("5671", [NOTE.format(4)]), ("1122", [])])
def test_json_has_the_note(check, seconds, notes):
    (report,) = json.loads(check(seconds, "--json").stdout)
    assert report["notes"] == notes


@pytest.mark.parametrize(("seconds", "read"), [("5612", "1"), ("1423", "nil")])
def test_the_joined_logs_of_two_workers_stay_ambiguous(check, seconds, read):
    result = check(seconds, worker=1, process=1, read=read)
    assert result.exit_code == 2
    assert "ambiguous" in result.stderr
    assert "remove the timestamps" in result.stderr


def test_a_step_between_workers_hides_no_stale_read(check):
    result = check("5612", worker=1, process=1, read="nil")
    assert result.exit_code == 1
    assert NOTE.format(3) in result.stdout


@pytest.mark.parametrize(("read", "code", "other"), [("1", 0, "be violated"), ("nil", 1, "hold")])
def test_a_worker_on_both_sides_of_the_step_shows_a_single_log(check, read, code, other):
    result = check("561278", worker=1, process=1, read=read)
    assert result.exit_code == code
    assert NOTE.format(3) in result.stdout
    assert f"in the order of the timestamps, linearizable would {other}" in result.stdout
