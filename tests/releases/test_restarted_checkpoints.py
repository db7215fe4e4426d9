"""Programs and stored data from release 893ff9a7 keep working.

That release wrote the report, flags and checkpoints in `tests/data/release`. Never
regenerate them with a later version.
"""

import json
import shutil
from functools import partial
from pathlib import Path

import click
import pytest

import dsmc
from dsmc.cli import main
from tests.support.common import ROOT

GRID = ("grid.dsm", "-D", "N=5")


@pytest.fixture(autouse=True)
def _in_a_copy(tmp_path, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/data/release", tmp_path / "release"))


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, catch_exceptions=False)


def resume(run, *args):
    return run("check", *args, "--threads", "1", "--checkpoint", "checkpoint", "--resume")


def read_checkpoints():
    return {path: path.read_bytes() for path in Path("checkpoint").glob("*/*") if path.is_file()}


def key_paths(value, path=""):
    if isinstance(value, dict):
        for key, item in value.items():
            yield f"{path}/{key}"
            yield from key_paths(item, f"{path}/{key}")
    elif isinstance(value, list):
        for item in value:
            yield from key_paths(item, path)


def test_python_api():
    from dsmc.histories.formats.reading import read_transactions
    from dsmc.histories.judging import decide

    for name in "Diagnostic Job Mistakes Overrides Result Statistics Trace Verdict".split():
        assert isinstance(getattr(dsmc, name), type)
    (job,) = dsmc.load("forgetful_commit.dsm")
    report = dsmc.check(
        job, dsmc.Options(reductions=dsmc.Reductions(), limits=dsmc.Limits(states=1000))
    )
    assert isinstance(report, dsmc.Report)
    assert ("agreement", "holds") in [(r.name, r.verdict.value) for r in report.results]
    assert len(dsmc.state_graph(job)) == 51
    verdict = decide(read_transactions(Path("transactions.edn")), "read_committed", 60.0)
    assert type(verdict).__name__ == "Holds"


def test_json_keys(run):
    now = run(
        "check", "forgetful_commit.dsm", "--json", "--faults", "restart Coordinator at most 1"
    )
    released = json.loads(Path("report.json").read_text(encoding="utf-8"))
    assert now.exit_code == 1
    assert set(key_paths(released)) <= set(key_paths(json.loads(now.stdout)))


def test_commands_and_flags():
    context = click.Context(main)
    for words, flags in json.loads(Path("flags.json").read_text()).items():
        command = main
        for word in words.split():
            command = command.get_command(context, word)
        known = {flag for p in command.get_params(context) for flag in p.opts + p.secondary_opts}
        assert set(flags) <= known, words


def test_json_lines_history(run):
    result = run("history", "check", "history.jsonl", "-g", "linearizable")
    assert (result.exit_code, "violated" in result.stdout) == (1, True)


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


def test_a_search_that_used_partial_order_starts_again(run, monkeypatch):
    monkeypatch.chdir(shutil.copytree(ROOT / "tests/data/release_246d402c", Path("later")))
    original = {path: path.read_bytes() for path in Path("checkpoint").glob("counters/*/*")}
    counters = Path("counters.dsm")  # the upgrade step for a top-level action that is work
    counters.write_text(counters.read_text().replace("action", "fair action"))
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


@pytest.mark.parametrize("nothing", [{}, "", []])
def test_empty_overrides(nothing):
    (job,) = dsmc.load("forgetful_commit.dsm", dsmc.Overrides(nothing))
    assert dsmc.check(job).statistics.states == 51


def test_no_reductions_in_python():
    assert not dsmc.Reductions.none().any


@pytest.mark.parametrize(
    ("fields", "verdict"),
    [
        ({"rounds": 0, "fault_rounds": -1, "depth": -1}, "holds"),
        ({"rounds": 0, "strategy": "lineage"}, "unknown"),
        ({"rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"fault_rounds": -1, "strategy": "lineage"}, "unknown"),
        ({"depth": -1, "engine": "z3"}, "unknown"),
        *(({"limits": dsmc.Limits(**{of: -1})}, "unknown") for of in ("seconds", "memory")),
        ({"limits": dsmc.Limits(states=-1), "engine": "python"}, "unknown"),
        ({"limits": dsmc.Limits(states=-1), "engine": "c"}, "holds"),
        ({"limits": dsmc.Limits(memory=-1), "engine": "c"}, "unknown"),
    ],
)
def test_numbers_out_of_range_give_the_released_verdict(fields, verdict):
    (job,) = dsmc.load("forgetful_commit.dsm")
    assert dsmc.check(job, dsmc.Options(**fields)).result("agreement").verdict.value == verdict


def test_the_hooks_leave_the_stages_and_the_version_of_pre_commit_to_the_user():
    manifest = (ROOT / ".pre-commit-hooks.yaml").read_text(encoding="utf-8")
    assert manifest.count("- id: ") == 2
    assert "stages:" not in manifest
    assert "minimum_pre_commit_version" not in manifest
