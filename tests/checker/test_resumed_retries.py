"""The saved work on an abstraction of unbounded channels survives an upgrade.

Release 0.9.0, which had no rule for backlogs, wrote the checkpoints in `DATA`. Never regenerate them.
"""

import shutil

import pytest

from dsmc import Options, check, load
from dsmc.checker.checkpoints.checkpointing import CheckFolder
from tests.support.common import ROOT, words
from tests.support.results import has_note

DATA = ROOT / "tests/data/checkpoint_under_retries"


def resume(path, folder):
    (job,) = load(path)
    return check(job, Options(checkpoint=str(folder), resume=True, threads=1, hunt=False))


@pytest.mark.parametrize("folder", ["finished", "stopped"])
def test_the_saved_work_is_used(tmp_path, folder):
    shutil.copytree(DATA, tmp_path, dirs_exist_ok=True)
    report = resume(tmp_path / "counter.dsm", tmp_path / folder)
    assert words(report) == {"ends": "holds"}
    assert report.statistics.earlier > 0
    assert not has_note(report, "migrated")
    assert not has_note(report, "not used")


def test_the_rule_still_corrects_a_false_proof(tmp_path, monkeypatch):
    monkeypatch.setattr(CheckFolder, "predates_backlogs", lambda _: True)
    report = resume(ROOT / "tests/data/retries/shared_backlog.dsm", tmp_path)
    assert "violated" in words(report).values()
