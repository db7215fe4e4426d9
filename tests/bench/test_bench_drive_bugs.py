"""The programs of the benchmark of planted bugs."""

import shutil
import tomllib

import pytest

from bench.real_systems.drive_bugs import _DEFAULTS, FOLDER, find_bugs


@pytest.mark.not_in_ci("orders", "quorum")
@pytest.mark.skipif(not shutil.which("node"), reason="Node.js is not installed")
@pytest.mark.parametrize("program", ["orders", "fees", "quorum"])
def test_a_program_without_a_bug_conforms(program, monkeypatch):
    monkeypatch.setitem(_DEFAULTS, "runs", 12)
    assert find_bugs(program, [], seed=0).runs == {}


def test_each_bug_of_the_wallet_changes_its_source():
    source = (FOLDER / "wallet/service.py").read_text()
    bugs = tomllib.loads((FOLDER / "wallet/bugs.toml").read_text())
    assert [name for name, edits in bugs.items() for old, _ in edits if old not in source] == []
