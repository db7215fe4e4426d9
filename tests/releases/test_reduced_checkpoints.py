"""A checkpoint of every reduction resumes, and a finished proof is used unless it may be wrong.

The version that a folder in `tests/data/reduced_checkpoints` is named after wrote it, with `OPTIONS` and a
limit of states. Never regenerate one of a release.
"""

import shutil
from pathlib import Path

import pytest

from dsmc import Limits, Options, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.reduce.plan import SWITCHES, at_once
from tests.support.checkpoints import OPTIONS, restore_monotonic_reads
from tests.support.common import ROOT, words
from tests.support.results import has_note

DATA = ROOT / "tests/data/reduced_checkpoints"
RELEASED = at_once(Reductions(partial_order=False))
BOTH = ("246d402c", "cf67bfbe")
#: The reductions that a spec's checkpoints stand for, and the versions that wrote one.
SAVED = {
    "ballots": ("rejections", BOTH),
    "calls": ("local_steps unobserved_faults", ("cf67bfbe",)),
    "counting": ("tallies", BOTH),
    "ending": ("quiescence", BOTH),
    "jobs": ("subsystems", BOTH),
    "lasso": ("slices", BOTH),
    "leases": ("safe_states slices", ("246d402c", "unreleased")),
    "letters": ("partial_order", ("unreleased",)),
    "locks": ("nonblocking", ("cf67bfbe",)),
    "looping": ("any_order", BOTH),
    "polling": ("saturation", ("cf67bfbe",)),
    "sessions": ("monitors dead_values", BOTH),
    "terms": ("rounds", BOTH),
    "timeouts": ("abandoned_requests", ("unreleased",)),
    "voting": ("symmetry dead_messages quorums late", BOTH),
    "witnesses": ("early_byzantine", BOTH),
}


@pytest.fixture
def resume(tmp_path):
    def run(folder, spec, reductions=RELEASED, states=None):
        if not (tmp_path / spec).exists():
            shutil.copytree(DATA / folder / spec, tmp_path / spec)
        options = replace(OPTIONS, reductions=reductions, limits=Limits(states))
        options = replace(options, minimise=spec == "metrics")  # as it was written
        job = load(DATA / f"{spec}.dsm")[0]
        return check(job, replace(options, checkpoint=str(tmp_path), resume=True))

    return run


def check_afresh(spec):
    options = Options(reductions=Reductions.none(), minimise=False)
    return words(check(load(DATA / f"{spec}.dsm")[0], options))


def test_every_reduction_has_a_checkpoint():
    assert {switch for some, _ in SAVED.values() for switch in some.split()} == SWITCHES.keys()


@pytest.mark.parametrize(
    ("spec", "version"), [(spec, one) for spec, (_, versions) in SAVED.items() for one in versions]
)
def test_a_reduced_search_resumes(resume, spec, version, monkeypatch):
    restore_monotonic_reads(monkeypatch)
    reductions = at_once(Reductions(pays=1.0)) if version == "unreleased" else RELEASED
    report = resume(version, spec, reductions)
    assert has_note(report, "resumed from the checkpoint") or has_note(report, "the saved states")
    assert not has_note(report, "the search started again")
    searches = (entry.statistics for entry in report.attempts if entry.statistics)
    assert {*SAVED[spec][0].split()} <= {
        one for s in (*searches, report.statistics) for one in s.applied
    }
    assert words(report) == check_afresh(spec)


def test_the_old_reductions_outlast_a_further_stop(resume):
    stopped = resume("246d402c", "terms", states=30)
    assert has_note(stopped, "continues with the reductions of the version that wrote it")
    report = resume("246d402c", "terms")
    assert report.statistics.earlier > stopped.statistics.earlier
    assert words(report) == check_afresh("terms")


@pytest.mark.parametrize("version", BOTH)
def test_states_with_observers_are_loaded(resume, version, monkeypatch):
    restore_monotonic_reads(monkeypatch)
    report = resume(Path("plain", version), "observed", Reductions.none())
    assert has_note(report, "resumed from the checkpoint")
    assert words(report) == check_afresh("observed")


@pytest.mark.parametrize(
    ("version", "spec", "reductions", "verdict"),
    [
        ("246d402c", "metrics", at_once(Reductions()), "exclusive holds"),  # with its partial order
        ("246d402c", "leases", Reductions.none(), "rare violated"),
        ("cf67bfbe", "voting", RELEASED, "informed holds"),
    ],
)
def test_a_finished_proof_is_used(resume, version, spec, reductions, verdict):
    report = resume(Path("finished", version), spec, reductions, states=2)
    assert tuple(verdict.split()) in words(report).items()
    assert not report.statistics.stopped
    assert not has_note(report, "not used")


@pytest.mark.parametrize(
    ("folder", "spec", "reductions", "note"),
    [
        ("246d402c", "calls", RELEASED, "the postponement of a crash"),
        ("plain/cf67bfbe", "observed", Reductions.none(), "the order in which a session wrote"),
        ("cf67bfbe", "crashing", RELEASED, "the order in which a session wrote"),
        ("finished/246d402c", "voting", RELEASED, "could hide range errors"),
        ("finished/cf67bfbe", "capture", RELEASED, "could capture a name"),  # a false proof
        ("finished/cf67bfbe", "saga", Reductions.none(), "compensation after success"),  # another
        ("finished/cf67bfbe", "jump", RELEASED, "was not used"),
        ("plain/cf67bfbe", "jump", Reductions.none(), "the search started again"),
    ],
)
def test_work_that_may_be_wrong_is_discarded_with_a_note(resume, folder, spec, reductions, note):
    report = resume(folder, spec, reductions)
    assert not report.statistics.earlier
    assert has_note(report, note)
    assert words(report) == check_afresh(spec)


def test_the_states_of_a_corrected_observer_are_not_loaded(resume):
    report = resume("plain/cf67bfbe", "saga", Reductions.none())
    assert not report.statistics.earlier
    assert words(report)["all_or_compensated"] == "violated"


def test_an_unreduced_search_is_not_ignored_silently(resume):
    assert has_note(resume("plain/cf67bfbe", "observed"), "was reduced differently (none)")
