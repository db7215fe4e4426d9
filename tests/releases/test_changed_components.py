"""The work that other versions saved is used, also with the components whose text has changed since.

Each folder of `tests/data/upgrades` is named after the commit that wrote it, or after its format. Never
regenerate one: those of format 4 show whether the identities and the stored system still mean the same.
"""

import shutil

import pytest

from dsmc import Limits, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.reduce.plan import at_once
from tests.support.checkpoints import OPTIONS
from tests.support.common import ROOT
from tests.support.results import has_note

DATA = ROOT / "tests/data/upgrades"
FOLDERS = sorted(str(path.relative_to(DATA)) for path in DATA.glob("*/*-*"))


@pytest.fixture(autouse=True)
def _in_a_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)


def resume(folder, tmp_path, edit=("", "")):
    spec, kind, end = folder.partition("/")[2].split("-")
    path = tmp_path / f"{spec}.dsm"
    path.write_text((DATA / path.name).read_text().replace(*edit))
    (job,) = load(path.name)  # as it was written: c18204e0 hashed the path into each result
    reductions = Reductions.none() if kind == "plain" else at_once(Reductions())
    options = replace(OPTIONS, reductions=reductions)
    saved = str(shutil.copytree(DATA / folder, tmp_path / "saved"))
    limits = Limits(2 if end == "finished" and not edit[0] else None)
    resumed = check(job, replace(options, checkpoint=saved, resume=True, limits=limits))
    return resumed, check(job, options)


def summarise(report):
    """A release's library has its own assertions, so those count only if they do not hold."""
    results = [
        r for r in report.results if not (r.name.startswith("assert_") and r.word == "holds")
    ]
    return [(r.name, r.word, r.steps) for r in results], report.statistics.states


@pytest.mark.parametrize("folder", FOLDERS)
def test_the_work_is_used(folder, tmp_path):
    resumed, fresh = resume(folder, tmp_path)
    assert resumed.statistics.earlier
    assert summarise(resumed) == summarise(fresh)
    assert resumed.configuration == fresh.configuration
    assert not any(has_note(resumed, text) for text in ("again", "not used", "corrected"))


@pytest.mark.parametrize("folder", [one for one in FOLDERS if "resend" in one])
def test_a_proof_is_not_used_for_an_edited_spec(folder, tmp_path):
    resumed, fresh = resume(folder, tmp_path, ("readings <= 2", "readings <= 1"))
    assert resumed.result("no_repeats").word == "violated"
    assert summarise(resumed) == summarise(fresh)
