"""The test that each planted fault names fails when the fault is planted."""

import subprocess
import sys

import pytest

from bench.planted.faults import FAULTS
from tests.support.common import ROOT


def run_with_fault(name, test):
    """Run a test in a process of its own, up to its first failure, and return pytest's summary."""
    command = [sys.executable, "-m", "pytest", "-p", "no:cacheprovider", "--tier", "all", "-x"]
    command += ["-p", "no:pytest-lsp"]  # it is slow to import
    command += ["--tb=line", "-p", "bench.planted.plugin", "--plant", name, test]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    return (done.stdout.strip() or done.stderr).splitlines()[-1]


@pytest.mark.slow
@pytest.mark.parametrize("name", FAULTS)
def test_the_named_test_fails_with_the_fault(name):
    """A stale fault or a missing test gives an error or no test at all, which is no failure."""
    assert run_with_fault(name, FAULTS[name].test).startswith("1 failed")


@pytest.mark.slow
def test_a_test_passes_with_an_unrelated_fault():
    test = FAULTS["loss as delay: nothing inspects the channel"].test
    assert run_with_fault("symmetry: the order of a loop", test).startswith("1 passed")
