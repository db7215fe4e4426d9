"""If the clock of a Jepsen log steps back, the order of its lines decides."""

import json

import pytest
from click.testing import CliRunner

from dsmc.cli import main

NOTE = "the log's clock steps back by line {}, so the order of the lines is used"


@pytest.fixture
def check(tmp_path):
    def check_log(seconds, *flags, worker=0, process=0, read="1"):
        """Check a write by worker 0, and then a read."""
        events = [
            "0] jepsen.util: 0 :invoke :write 1",
            "0] jepsen.util: 0 :ok :write 1",
            f"{worker}] jepsen.util: {process} :invoke :read nil",
            f"{worker}] jepsen.util: {process} :ok :read {read}",
        ]
        path = tmp_path / "jepsen.log"
        with path.open("w") as file:
            for second, event in zip(seconds, events, strict=True):
                file.write(f"2024-01-01 10:00:0{second},000 INFO [jepsen worker {event}\n")
        return CliRunner().invoke(main, ["history", "check", str(path), "-glinearizable", *flags])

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


def test_the_joined_logs_of_two_workers_stay_ambiguous(check):
    result = check("5612", worker=1, process=1)
    assert result.exit_code == 2
    assert "ambiguous" in result.stderr
