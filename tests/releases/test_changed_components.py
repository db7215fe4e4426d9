"""The work that other versions saved is used, also with the components whose text has changed since.

The commit c18204e0 came shortly before 0.4.0. The checkpoints in `format_4` show whether the identities
and the stored system of that format still mean the same.
"""

import pytest

from dsmc import Limits, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.reduce.plan import at_once
from tests.support.checkpoints import OPTIONS
from tests.support.results import has_note

#: An archive, and in it a checkpoint named `SPEC-KIND-END`, which lies beside its spec.
FOLDERS = [
    "0.3.0.dev0-2/upgrades/booking-plain-stopped",
    "0.3.0.dev0-2/upgrades/booking-reduced-stopped",
    "0.3.0.dev0-2/upgrades/resend-plain-finished",
    "0.3.0.dev0-2/upgrades/spool-plain-finished",
    "0.3.0.dev0-3/upgrades/booking-reduced-finished",
    "0.3.0.dev0-3/upgrades/resend-plain-finished",
    "0.3.0.dev0-3/upgrades/spool-plain-stopped",
    "unreleased/c18204e0/booking-reduced-stopped",
    "unreleased/c18204e0/reg-plain-finished",
    "unreleased/c18204e0/reg-plain-stopped",
    "unreleased/c18204e0/resend-reduced-finished",
    "unreleased/c18204e0/spool-plain-finished",
    "unreleased/format_4/booking-reduced-stopped",
    "unreleased/format_4/reg-plain-stopped",
    "unreleased/format_4/resend-plain-finished",
]


@pytest.fixture
def resume(unpack_release, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def run(folder, edit=("", "")):
        version, _, inside = folder.partition("/")
        stored = unpack_release(version) / inside
        spec, kind, end = stored.name.split("-")
        path = tmp_path / f"{spec}.dsm"
        path.write_text(stored.with_name(path.name).read_text().replace(*edit))
        (job,) = load(path.name)  # as it was written: c18204e0 hashed the path into each result
        reductions = Reductions.none() if kind == "plain" else at_once(Reductions())
        options = replace(OPTIONS, reductions=reductions)
        saved = str(stored.rename(tmp_path / "saved"))
        limits = Limits(2 if end == "finished" and not edit[0] else None)
        resumed = check(job, replace(options, checkpoint=saved, resume=True, limits=limits))
        return resumed, check(job, options)

    return run


def summarise(report):
    """A release's library has its own assertions, so those count only if they do not hold."""
    results = [
        r for r in report.results if not (r.name.startswith("assert_") and r.word == "holds")
    ]
    return [(r.name, r.word, r.steps) for r in results], report.statistics.states


@pytest.mark.parametrize("folder", FOLDERS)
def test_the_work_is_used(resume, folder):
    resumed, fresh = resume(folder)
    assert resumed.statistics.earlier
    assert summarise(resumed) == summarise(fresh)
    assert resumed.configuration == fresh.configuration
    assert not any(has_note(resumed, text) for text in ("again", "not used", "corrected"))


@pytest.mark.parametrize("folder", [one for one in FOLDERS if "resend" in one])
def test_a_proof_is_not_used_for_an_edited_spec(resume, folder):
    resumed, fresh = resume(folder, ("readings <= 2", "readings <= 1"))
    assert resumed.result("no_repeats").word == "violated"
    assert summarise(resumed) == summarise(fresh)
