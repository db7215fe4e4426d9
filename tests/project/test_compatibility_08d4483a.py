"""Programs and stored data from release 08d4483a keep working.

`tests/data/release_08d4483a` holds client programs written against that release, files that it
wrote, and the commands that use them. Never regenerate them with a later version.
"""

import os
import re
import shutil
import subprocess
import sysconfig

import pytest

from tests.support.common import ROOT

RELEASE = ROOT / "tests/data/release_08d4483a"
CASES = [line.split("\t") for line in (RELEASE / "cases.tsv").read_text().splitlines()[1:]]
#: These start many processes or compile C.
SLOW = {"flags", "report_keys", "analysis_keys", "checkpoint_roles"}


@pytest.mark.parametrize(
    ("command", "code", "pattern"),
    [
        pytest.param(*row, id=name, marks=[pytest.mark.slow] * (name in SLOW))
        for name, *row in CASES
    ],
)
def test_command(command, code, pattern, tmp_path):
    path = os.pathsep.join([sysconfig.get_path("scripts"), os.environ["PATH"]])
    done = subprocess.run(
        ["bash", "-c", command],
        cwd=shutil.copytree(RELEASE, tmp_path / "release"),
        env=os.environ | {"PATH": path, "DSMC_CACHE": str(tmp_path / "cache")},
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == int(code), done.stdout
    assert re.search(pattern, done.stdout), done.stdout
