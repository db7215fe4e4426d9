"""The test that each planted fault names fails when the fault is planted."""

import os
import re
import subprocess
import sys
from collections import defaultdict

import pytest

from tests.planted.edits import Skip, StaleFault
from tests.planted.faults import FAULTS, RELEASED, SAMPLE
from tests.planted.planting import edit_source, plant
from tests.support.common import ROOT

needs_fork = pytest.mark.skipif(not hasattr(os, "fork"), reason="each fault needs a forked process")

MISNAMED = """
from tests.planted.faults import FAULTS
from tests.planted.named import list_caught
right = "loss as delay: nothing inspects the channel"
unrelated = "symmetry: the order of a loop"
missing = "symmetry: no jump leaves a loop"
FAULTS[unrelated].test = FAULTS[right].test
FAULTS[missing].test = FAULTS[right].test + "_that_is_gone"
assert list_caught([right, unrelated, missing]) == [right]
"""

PLANT = """
import sys
from tests.planted.named import list_caught
names = sys.argv[1:]
missed = set(names).difference(list_caught(names))
assert not missed, missed
"""


def list_groups():
    """Yield the faults that undo a released correction, and then the others by their test's folder."""
    yield pytest.param(sorted(RELEASED), id="released")

    by_folder = defaultdict(list)
    for name in sorted(FAULTS.keys() - RELEASED.keys()):
        by_folder[FAULTS[name].test.split("/")[1]].append(name)
    for folder, names in sorted(by_folder.items()):
        yield pytest.param(names, id=folder)


def run_python(*arguments):
    command = [sys.executable, *arguments]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    assert done.returncode == 0, done.stderr + done.stdout


@needs_fork
@pytest.mark.not_in_ci(but=["released"])
@pytest.mark.parametrize("names", list(list_groups()))
def test_the_named_tests_fail_with_their_faults(names):
    run_python("-c", PLANT, *names)


@needs_fork
def test_an_unrelated_or_missing_test_catches_nothing():
    run_python("-c", MISNAMED)


@needs_fork
def test_the_benchmark_counts_the_caught_faults(tmp_path):
    page = tmp_path / "page.md"
    run_python(
        "-m", "tests.planted.named", "--only", "nothing inspects the channel", "--output", page
    )
    assert "The named tests caught 1 of 1 faults" in page.read_text()


def test_the_benchmark_counts_what_generated_specs_catch(tmp_path):
    page = tmp_path / "page.md"
    selection = ("--only", "a merged send", "--seed", "4", "--specs", "1")
    run_python("-m", "tests.planted", *selection, "--output", page)
    assert re.search(r"1 generated specs caught \d of 1 ", page.read_text())


@pytest.mark.quick
def test_each_section_of_the_results_says_how_it_was_measured():
    text = (ROOT / "tests/planted/RESULTS.md").read_text(encoding="utf-8")
    method = r"\* `python -m ([\w.]+).*\n\* [\d-]+\n\* .* of memory\n\* dsmc \d+\.\d+"
    assert re.findall(method, text) == ["tests.planted"] * len(re.findall(r"(?m)^# ", text))


def test_no_fault_names_code_or_a_test_that_is_gone():
    """Otherwise only the planting of that fault would notice, which CI may leave out."""
    for name, fault in FAULTS.items():
        file, _, function = fault.test.partition("[")[0].partition("::")
        assert f"def {function}(" in (ROOT / file).read_text(encoding="utf-8"), name
        for module in {edit.module for edit in fault.edits}:
            edit_source(module, [edit for edit in fault.edits if edit.module == module])


def test_no_text_of_a_c_fault_is_gone_or_repeated_in_the_joined_files():
    """The C files are edited after they are joined, so a text must be unique among them all."""
    for fault in FAULTS.values():
        with plant(edit for edit in fault.edits if edit.module.startswith("backends.c.runtime.")):
            pass


def test_a_skipped_method_returns_at_once():
    source = "class Door:\n    def is_open(self):\n        return False\n"
    edited = Skip("doors", "Door.is_open").apply(source)
    assert edited.splitlines()[2:] == ["        return True", "        return False"]
    with pytest.raises(StaleFault):
        Skip("doors", "is_open").apply(source)


def test_the_faults_of_the_sample_can_be_planted_together():
    """The benchmark does that, so no two of them may edit the same text."""
    edits = [edit for fault in SAMPLE.values() for edit in fault.edits]
    for module in {edit.module for edit in edits}:
        _, source, edited = edit_source(module, [edit for edit in edits if edit.module == module])
        assert edited != source
