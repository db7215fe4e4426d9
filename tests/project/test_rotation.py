"""CI runs the required and the new tests for every commit, and the others in a few commits."""

import os
import re
import subprocess
import sys

import pytest

from tests.project.test_selection import commit, git
from tests.support.common import ROOT
from tests.support.selection import repository, rotation

CONFTEST = """
from pathlib import Path
from tests.support import tiers
from tests.support.selection import rotation
from tests.support.selection.times import Entry
from tests.support.tiers import pytest_addoption, pytest_collection_modifyitems, pytest_configure

rotation.BUDGET = 1_900
entries = {f"test_it.py::test_other[{n}]": Entry(100, "") for n in range(30)}
entries["test_it.py::test_required"] = Entry(900, "")
entries["test_it.py::test_quick"] = Entry(1, "", is_quick=True)
tiers.ROOT, tiers.read_entries = Path.cwd(), lambda: entries
"""
TESTS = """
import pytest
@pytest.mark.parametrize("n", range(30))
def test_other(n): pass
@pytest.mark.required
def test_required(): pass
def test_quick(): pass
@pytest.mark.slow
def test_new(): pass
"""


def run_ci(root, *options):
    """Return the tests that passed, and the output."""
    command = [
        sys.executable,
        "-m",
        "pytest",
        "--tier",
        "ci",
        "-rp",
        "-p",
        "xdist.plugin",
        *options,
    ]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    done = subprocess.run(
        command, cwd=root, env=environment, capture_output=True, text=True, check=True
    )
    return re.findall(r"PASSED (\S+)", done.stdout), done.stdout


@pytest.mark.slow
def test_consecutive_commits_run_each_share_and_name_the_rest(tmp_path):
    (tmp_path / "conftest.py").write_text(CONFTEST)
    (tmp_path / "test_it.py").write_text(TESTS)
    git(tmp_path, "init")
    others = {f"test_it.py::test_other[{n}]" for n in range(30)}
    seen = []
    for share, options in enumerate([(), ("-n", "1"), ()], 1):
        (tmp_path / "version").write_text(str(share))
        commit(tmp_path)
        passed, output = run_ci(tmp_path, *options)
        assert set(passed) - others == {"test_it.py::test_required", "test_it.py::test_new"}
        left_out = (tmp_path / "out/tests-left-out.txt").read_text().split()
        assert set(left_out) == others - set(passed)
        assert f"{len(left_out)} tests left out" in output
        assert f"share {share} of 3" in output
        seen += others.intersection(passed)
    assert sorted(seen) == sorted(others)


def test_a_shallow_clone_rotates_too(tmp_path):
    origin, numbers = tmp_path / "origin", set()
    git(tmp_path, "init", "origin")
    for name in ("first", "second"):
        (origin / name).touch()
        commit(origin)
        git(tmp_path, "clone", "--depth", "1", origin.as_uri(), name)
        numbers.add(repository.number_commit(tmp_path / name))
    assert len(numbers) == 2


@pytest.mark.parametrize(
    ("required", "other", "count"), [(0, 0, 1), (900, 1000, 1), (900, 1001, 2), (9000, 6000, 10)]
)
def test_there_are_as_many_shares_as_the_budget_needs(monkeypatch, required, other, count):
    monkeypatch.setattr(rotation, "BUDGET", 1_900)
    assert rotation.count_shares(required, other) == count
