"""Which tests run for a command line, for a change, and in CI."""

import os
import re
import subprocess
import sys
from typing import NamedTuple

import pytest

from tests.support.common import ROOT
from tests.support.selection import packages, repository, rotation, times

CONFTEST = """
from pathlib import Path
from hypothesis import settings
from bench.planted.edits import Fault
from bench.planted.faults import FAULTS

FAULTS["named by function"] = Fault("ir/test_it.py::test_planted")
FAULTS["named with parameters"] = Fault("ir/test_it.py::test_other[30]")

from tests.support import tiers
from tests.support.selection import rotation, times
from tests.support.tiers import pytest_addoption, pytest_collection_modifyitems, pytest_configure
from tests.support.tiers import pytest_ignore_collect

settings.register_profile("dsmc")
rotation.BUDGET = 2_400
tiers.ROOT = Path.cwd()
times.PATH = Path("times.xz")
"""
FILE = "tests/ir/test_it.py"
TESTS = """
import pytest
@pytest.mark.parametrize("n", range(31))
def test_other(n): pass
@pytest.mark.required
def test_required(): pass
@pytest.mark.parametrize("n", [0])
def test_planted(n): pass
@pytest.mark.quick
def test_quick(): pass
def test_cheap(): pass
@pytest.mark.quick
@pytest.mark.slow
def test_new(): pass
def test_skipped(): pytest.skip()
def test_costly(): pass
@pytest.mark.parametrize("n", [0, 1])
def test_pair(n): pass
"""
ROTATING = {f"other[{n}]" for n in range(30)} | {"pair[0]"}
ALWAYS_RUN = {"required", "planted[0]", "other[30]", "cheap", "new", "costly", "pair[1]"}
SECONDS = {
    **dict.fromkeys([*ROTATING, "planted[0]", "other[30]"], 100),
    "required": 600,
    "quick": 1,
    "cheap": 0.02,
    "skipped": 0.03,
    "costly": 400,
    "pair[1]": 99,
    "deleted": 1,
}


class Run(NamedTuple):
    passed: set[str]
    output: str


def git(root, *arguments):
    identity = ["-c", "user.name=test", "-c", "user.email=test@example.org"]
    subprocess.run(["git", *identity, *arguments], cwd=root, check=True, capture_output=True)


def commit(root):
    git(root, "add", "--all")
    git(root, "commit", "--no-gpg-sign", "--allow-empty", "--message", "step")


@pytest.fixture
def project(tmp_path, monkeypatch):
    """A repository with one file of tests, and their recorded times."""
    (tmp_path / FILE).parent.mkdir(parents=True)
    (tmp_path / FILE).write_text(TESTS)
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / ".gitignore").write_text("__pycache__\nout\n")
    monkeypatch.setattr(times, "PATH", tmp_path / "times.xz")
    times.write_times({f"{FILE}::test_{name}": seconds for name, seconds in SECONDS.items()})
    git(tmp_path, "init")
    return tmp_path


def run_pytest(root, *options):
    command = [sys.executable, "-m", "pytest", "-rp", "-p", "xdist.plugin", *options]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        command, cwd=root, env=environment, capture_output=True, text=True, check=False
    )
    assert done.returncode == 0, done.stdout + done.stderr
    return Run(set(re.findall(r"PASSED \S+::test_(\S+)", done.stdout)), done.stdout)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        ([], {"quick"}),
        (["-n", "1"], {"quick"}),
        (["--tier", "slow"], {*ROTATING, *ALWAYS_RUN}),
        ([FILE], {"quick", *ROTATING, *ALWAYS_RUN}),
        ([f"{FILE}::test_new"], {"new"}),
        (["-k", "cheap"], {"cheap"}),
    ],
)
def test_pytest_runs_the_named_tests_or_else_the_quick_ones(project, options, expected):
    assert run_pytest(project, *options).passed == expected


@pytest.mark.slow
def test_every_function_runs_and_consecutive_commits_run_each_share(project):
    seen = []
    for share, options in enumerate([(), ("-n", "1"), ()], 1):
        commit(project)
        run = run_pytest(project, "--tier", "ci", *options)
        assert run.passed - ROTATING == ALWAYS_RUN

        listing = (project / "out/tests-left-out.txt").read_text()
        left_out = set(re.findall(r"::test_(\S+)", listing))
        assert left_out == ROTATING - run.passed
        assert f"{len(left_out)} tests left out" in run.output
        assert f"share {share} of 3" in run.output
        seen += ROTATING & run.passed
    assert sorted(seen) == sorted(ROTATING)


def test_a_shallow_clone_rotates_too(tmp_path):
    numbers = set()
    origin = tmp_path / "origin"
    git(tmp_path, "init", "origin")
    for name in ("first", "second"):
        commit(origin)
        git(tmp_path, "clone", "--depth", "1", origin.as_uri(), name)
        numbers.add(repository.number_commit(tmp_path / name))
    assert len(numbers) == 2


@pytest.mark.parametrize(
    ("required", "other", "count"), [(0, 0, 1), (900, 1000, 1), (900, 1001, 2), (9000, 6000, 10)]
)
def test_there_are_as_many_shares_as_the_budget_needs(monkeypatch, required, other, count):
    monkeypatch.setattr(rotation, "BUDGET", 1_900)
    monkeypatch.setattr(rotation, "_SMALLEST_SHARE", 600)
    always = rotation.Case("test[0]", seconds=required, is_required=True, group="")
    further = rotation.Case("test[1]", seconds=other, is_required=False, group="")
    assert rotation.count_shares([always, further], [further]) == count


@pytest.mark.parametrize(
    ("path", "expected"),
    [
        ("dsmc/reduce/dead.py", "namesake cheap"),
        ("dsmc/reports/text.py", "command"),
        ("tests/reduce/test_dead.py", "namesake"),
        ("tests/support/common.py", "cheap namesake command manual"),
        ("specs/raft.dsm", "model manual"),
        ("README.md", "manual"),
    ],
)
def test_a_change_selects_the_tests_of_its_package(path, expected):
    recorded = {
        "tests/reduce/test_paths.py::cheap": 2,
        "tests/reduce/test_dead.py::namesake": 3,
        "tests/cli/test_check.py::command": 4,
        "tests/project/test_docs.py::manual": 5,
        "models/raft.dsm::model": 6,
    }
    selected = packages.select_by_package(recorded, [path])
    assert [test.partition("::")[2] for test in selected] == expected.split()


@pytest.mark.slow
def test_a_change_runs_quick_and_new_tests_and_its_package_within_the_budget(project):
    commit(project)
    (project / "README.md").touch()
    assert run_pytest(project, "--tier", "changed").passed == {"quick", "new"}

    (project / "dsmc/ir").mkdir(parents=True)
    (project / "dsmc/ir/types.py").touch()
    run = run_pytest(project, "--tier", "changed")
    assert run.passed - ROTATING == {"quick", "new", "cheap", "pair[1]"}
    assert len(run.passed & ROTATING) == 5
    assert "30 tests left out" in run.output


@pytest.mark.slow
def test_only_a_recording_of_all_tests_forgets_the_deleted_ones(project):
    before = times.read_times()
    run_pytest(project, "--record-times", "-k", "test_new", "-n", "1")
    after = times.read_times()
    del after[f"{FILE}::test_new"]
    assert after == before

    run_pytest(project, "--record-times", "--tier", "all")
    after = times.read_times()
    assert before.keys() - after.keys() == {f"{FILE}::test_deleted"}
    assert after[f"{FILE}::test_required"] != SECONDS["required"]
    assert after[f"{FILE}::test_skipped"] == SECONDS["skipped"]
