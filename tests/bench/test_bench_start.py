"""The benchmark of small designs."""

import re
import sys

import pytest

from bench.designs.start import DESIGNS, list_commands, measure
from tests.support.readme import README


def test_the_designs_are_those_of_the_readme():
    shown = re.findall(r"[^!]\[[^]]*\]\(docs/(\w+)\.svg\)", README.read_text(encoding="utf-8"))
    assert list(DESIGNS) == shown


def test_only_the_second_run_finds_a_used_cache(tmp_path):
    log = tmp_path / "log"
    script = (
        "import os, pathlib, sys\n"
        "entry = pathlib.Path(os.environ['DSMC_CACHE'], 'entry')\n"
        "with open(sys.argv[1], 'a') as log: print(entry.exists(), file=log)\n"
        "entry.touch()"
    )
    measure([sys.executable, "-c", script, str(log)])
    assert log.read_text().split() == ["False", "True"] * 3


def test_an_unexpected_verdict_ends_the_benchmark():
    command = [*list_commands()["redo_log, fixed"], "--max-states", "1"]
    with pytest.raises(SystemExit, match="unknown"):
        measure(command)
