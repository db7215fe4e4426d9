"""The test that each planted fault names fails when the fault is planted."""

import os
import subprocess
import sys

import pytest

from bench.planted import verified
from bench.planted.edits import Fault, Skip, StaleFault
from bench.planted.faults import FAULTS, SAMPLE
from bench.planted.planting import edit_source
from tests.support.common import ROOT

needs_fork = pytest.mark.skipif(not hasattr(os, "fork"), reason="each fault needs a forked process")
FOLDERS = sorted({fault.test.split("/")[1] for fault in FAULTS.values()})

MISNAMED = """
from bench.planted.faults import FAULTS
from bench.planted.named import list_caught
right = "loss as delay: nothing inspects the channel"
unrelated = "symmetry: the order of a loop"
missing = "symmetry: no jump leaves a loop"
FAULTS[unrelated].test = FAULTS[right].test
FAULTS[missing].test = FAULTS[right].test + "_that_is_gone"
assert list_caught([right, unrelated, missing]) == [right]
"""

RELEASED_OR_CHANGED = """
from bench.planted.faults import RELEASED
from bench.planted.named import list_caught
from bench.planted.verified import list_unverified
names = {*RELEASED, *list_unverified()}
missed = names.difference(list_caught(sorted(names)))
assert not missed, missed
"""


def run_python(*arguments):
    command = [sys.executable, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 0, done.stderr + done.stdout


@needs_fork
@pytest.mark.before_release
@pytest.mark.parametrize("folder", FOLDERS)
def test_the_named_tests_fail_with_their_faults(folder, tmp_path):
    page = tmp_path / "page.md"
    run_python("-m", "bench.planted.named", "--only", f"^tests/{folder}/", "--output", page)
    assert "The named tests caught" in page.read_text()


@needs_fork
@pytest.mark.slow
def test_an_unrelated_or_missing_test_catches_nothing():
    run_python("-c", MISNAMED)


@needs_fork
@pytest.mark.required
def test_each_released_or_changed_fault_fails_its_named_test():
    run_python("-c", RELEASED_OR_CHANGED)


def test_a_fault_is_planted_again_after_it_or_its_test_changes(tmp_path, monkeypatch):
    (tmp_path / "tests").mkdir()
    test_file = tmp_path / "tests/test_it.py"
    test_file.write_text("def test_it(): ...")
    faults = {name: Fault("test_it.py::test_it", Skip("module", name)) for name in ("a", "b")}
    monkeypatch.setattr(verified, "FAULTS", faults)
    monkeypatch.setattr(verified, "_ROOT", tmp_path)
    monkeypatch.setattr(verified, "PATH", tmp_path / "verified.txt")
    verified.PATH.touch()

    verified.record(caught=["a"], missed=["b"])
    assert verified.list_unverified() == ["b"]
    verified.record(caught=["b"], missed=[])
    assert verified.list_unverified() == []
    faults["a"].edits = (Skip("module", "a", "False"),)
    assert verified.list_unverified() == ["a"]
    test_file.write_text("def test_it(): pass")
    assert verified.list_unverified() == ["a", "b"]


@pytest.mark.required
def test_no_fault_names_code_or_a_test_that_is_gone():
    """A test that was renamed would no longer run for every commit."""
    for name, fault in FAULTS.items():
        file, _, function = fault.test.partition("[")[0].partition("::")
        assert f"def {function}(" in (ROOT / file).read_text(encoding="utf-8"), name
        for module in {edit.module for edit in fault.edits}:
            edit_source(module, [edit for edit in fault.edits if edit.module == module])


def test_a_skipped_method_returns_at_once():
    source = "class Door:\n    def is_open(self):\n        return False\n"
    edited = Skip("doors", "Door.is_open").apply(source)
    assert edited.splitlines()[2:] == ["        return True", "        return False"]
    with pytest.raises(StaleFault):
        Skip("doors", "is_open").apply(source)


@pytest.mark.slow
def test_the_faults_of_the_sample_can_be_planted_together():
    """The benchmark does that, so no two of them may edit the same text."""
    edits = [edit for fault in SAMPLE.values() for edit in fault.edits]
    for module in {edit.module for edit in edits}:
        _, source, edited = edit_source(module, [edit for edit in edits if edit.module == module])
        assert edited != source
