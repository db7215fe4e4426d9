"""Which tests run for a command line, and in CI."""

import os
import re
import subprocess
import sys

import pytest

from tests.support.common import ROOT

CONFTEST = """
from tests.support.tiers import pytest_addoption, pytest_collection_modifyitems, pytest_configure
from tests.support.tiers import pytest_ignore_collect
"""
TESTS = """
import pytest

def test_plain(): pass

@pytest.mark.quick
@pytest.mark.parametrize(
    "n", [1, pytest.param(2, marks=pytest.mark.slow), pytest.param(3, marks=pytest.mark.not_in_ci)]
)
def test_quick(n): pass

@pytest.mark.not_in_ci("crash")
@pytest.mark.parametrize("case", ["fifo-crash", "crashes"])
def test_named(case): pass

@pytest.mark.not_in_ci(but=["lose"])
@pytest.mark.parametrize("case", ["lose-fifo", "close"])
def test_others(case): pass
"""
IN_CI = {"plain", "quick[1]", "quick[2]", "named[crashes]", "others[lose-fifo]"}
ALL = IN_CI | {"quick[3]", "named[fifo-crash]", "others[close]"}


def run_pytest(folder, tests, *options):
    (folder / "conftest.py").write_text(CONFTEST)
    (folder / "test_it.py").write_text(tests)
    command = [sys.executable, "-m", "pytest", "-rp", *options]
    environment = os.environ | {"PYTHONPATH": str(ROOT), "PYTEST_DISABLE_PLUGIN_AUTOLOAD": "1"}
    return subprocess.run(
        command, cwd=folder, env=environment, capture_output=True, text=True, check=False
    )


@pytest.mark.not_in_ci(but=["all", "ci"])
@pytest.mark.parametrize(
    ("options", "expected"),
    [
        pytest.param([], {"quick[1]"}, id="quick"),
        pytest.param(["--tier", "ci"], IN_CI, id="ci"),
        pytest.param(["--tier", "all"], ALL, id="all"),
        pytest.param(["test_it.py"], ALL, id="file"),
        pytest.param(["-k", "others"], {"others[lose-fifo]", "others[close]"}, id="keyword"),
    ],
)
def test_pytest_runs_the_named_tests_or_else_the_quick_ones(tmp_path, options, expected):
    done = run_pytest(tmp_path, TESTS, *options)
    assert done.returncode == 0, done.stdout + done.stderr
    assert set(re.findall(r"PASSED \S+::test_(\S+)", done.stdout)) == expected


def test_ci_refuses_to_leave_out_a_whole_function(tmp_path):
    done = run_pytest(tmp_path, TESTS.replace("lose-fifo", "drop-fifo"), "--tier", "ci")
    assert done.returncode == pytest.ExitCode.USAGE_ERROR
    assert "leaves no case of test_it.py::test_others" in done.stderr
