"""The programs of the benchmark of planted bugs."""

import shutil

import pytest

from bench.drive_bugs.__main__ import find_bugs


@pytest.mark.slow
@pytest.mark.skipif(not shutil.which("node"), reason="Node.js is not installed")
@pytest.mark.parametrize("program", ["orders", "fees", "quorum"])
def test_a_program_without_a_bug_conforms(program):
    assert find_bugs(program, [""], seed=0) == {}
