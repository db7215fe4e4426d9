"""A checkpoint whose states cannot be loaded still opens, and the search starts again beside it."""

from functools import partial
from pathlib import Path

import pytest

GRID = ("grid.dsm", "-D", "N=5")


@pytest.fixture(autouse=True)
def _in_a_copy(unpack_release, monkeypatch):
    monkeypatch.chdir(unpack_release("0.1.0"))


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def resume(run, *args):
    return run("check", *args, "--threads", "1", "--checkpoint", "checkpoint", "--resume")


def read_checkpoints():
    return {path: path.read_bytes() for path in Path("checkpoint").glob("*/*") if path.is_file()}


@pytest.mark.parametrize(
    ("args", "counts"),
    [
        (GRID, "100,000 states, 450,000 transitions"),
        (("bags.dsm", "--all"), "942 states, 3,278 transitions"),
        (("queues.dsm", "--all"), "262 states, 734 transitions"),
        (("quorums.dsm", "--all"), "126 states, 288 transitions"),
        (("histories.dsm", "--all", "-p", "small"), "710 states, 1,821 transitions"),
    ],
)
def test_checkpoints_open_and_start_again(run, args, counts):
    result = resume(run, *args, "--detail", "full")
    assert result.exit_code == 0, result.output
    assert "the search started again" in result.stdout
    assert "resumed" not in result.stdout
    assert counts in result.stdout


def test_a_search_that_used_partial_order_starts_again(run, unpack_release, monkeypatch):
    monkeypatch.chdir(unpack_release("0.3.0.dev0-1"))
    original = {path: path.read_bytes() for path in Path("checkpoint").glob("counters/*/*")}
    result = resume(run, "counters.dsm", "--always-reduce", "--without", "partial-order")
    assert result.exit_code == 0, result.output
    assert "was reduced differently (partial order" in result.stdout
    assert "625 states" in result.stdout
    assert len(original) == 4
    assert {path: path.read_bytes() for path in original} == original


def test_an_interrupted_restart_continues_and_keeps_the_original(run):
    original = read_checkpoints()
    assert "started again" in resume(run, *GRID, "--max-states", "500").stdout
    second = resume(run, *GRID, "--max-states", "9000").stdout
    assert "resumed from" in second
    assert "started again" not in second
    third = resume(run, *GRID).stdout
    assert "100,000 states" in third
    assert read_checkpoints() == original


@pytest.mark.parametrize(
    ("old", "new", "code", "expected"),
    [
        ("1000 + m[1]", "2", 1, "violated in 1 step"),  # only among the stored states
        ("m[i] += 1", "assert m[i] + m[1] + m[2] > 0; m[i] += 1", 1, "violated in 1 step"),
        ("m[i] < 9", "m[i] < 8", 0, "59,049 states"),
        ("m[i] < 9", "m[i] < 1", 0, "32 states"),
    ],
)
def test_a_checkpoint_of_another_model_changes_no_result(run, old, new, code, expected):
    spec = Path("grid.dsm")
    spec.write_text(spec.read_text().replace(old, new))
    result = resume(run, *GRID)
    assert (result.exit_code, expected in result.output) == (code, True), result.output
