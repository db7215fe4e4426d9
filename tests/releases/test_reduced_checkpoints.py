"""A checkpoint of every reduction resumes, and a finished proof is used unless it may be wrong.

The folder `reductions` of an archive has the specs, and checkpoints that were written with `OPTIONS`.
Those in `stopped` reached a limit of states, as did the unreduced ones in `plain`. Those in `finished`
hold results.
"""

import pytest

from dsmc import Limits, Options, Reductions, check, load
from dsmc.base.frozen import replace
from dsmc.reduce.plan import SWITCHES, at_once
from tests.support.checkpoints import OPTIONS, restore_monotonic_reads
from tests.support.common import words
from tests.support.results import has_note

FIRST, SECOND = "0.3.0.dev0-1", "0.3.0.dev0-2"
RELEASED = at_once(Reductions(partial_order=False))
BOTH = (FIRST, SECOND)
#: The reductions that a spec's checkpoints stand for, and the versions that wrote one.
SAVED = {
    "ballots": ("rejections", BOTH),
    "calls": ("local_steps unobserved_faults", (SECOND,)),
    "counting": ("tallies", BOTH),
    "ending": ("quiescence", BOTH),
    "jobs": ("subsystems", BOTH),
    "lasso": ("slices", BOTH),
    "leases": ("safe_states slices", (FIRST, "unreleased")),
    "letters": ("partial_order", ("unreleased",)),
    "locks": ("nonblocking", (SECOND,)),
    "looping": ("any_order", BOTH),
    "polling": ("saturation", (SECOND,)),
    "sessions": ("monitors dead_values", BOTH),
    "terms": ("rounds", BOTH),
    "timeouts": ("abandoned_requests", ("unreleased",)),
    "voting": ("symmetry dead_messages quorums late", BOTH),
    "witnesses": ("early_byzantine", BOTH),
}


@pytest.fixture
def resume(unpack_release):
    def run(version, kind, spec, reductions=RELEASED, states=None):
        data = unpack_release(version) / "reductions"
        options = replace(OPTIONS, reductions=reductions, limits=Limits(states))
        options = replace(options, minimise=spec == "metrics")  # as it was written
        job = load(data / f"{spec}.dsm")[0]
        return check(job, replace(options, checkpoint=str(data / kind), resume=True))

    return run


def assert_same_as_afresh(report):
    options = Options(reductions=Reductions.none(), minimise=False)
    assert words(report) == words(check(load(report.job.path)[0], options))


def test_every_reduction_has_a_checkpoint():
    assert {switch for some, _ in SAVED.values() for switch in some.split()} == SWITCHES.keys()


@pytest.mark.parametrize(
    ("spec", "version"), [(spec, one) for spec, (_, versions) in SAVED.items() for one in versions]
)
def test_a_reduced_search_resumes(resume, spec, version, monkeypatch):
    restore_monotonic_reads(monkeypatch)
    reductions = at_once(Reductions(pays=1.0)) if version == "unreleased" else RELEASED
    report = resume(version, "stopped", spec, reductions)
    assert has_note(report, "resumed from the checkpoint") or has_note(report, "the saved states")
    assert not has_note(report, "the search started again")
    searches = (entry.statistics for entry in report.attempts if entry.statistics)
    assert {*SAVED[spec][0].split()} <= {
        one for s in (*searches, report.statistics) for one in s.applied
    }
    assert_same_as_afresh(report)


def test_the_old_reductions_outlast_a_further_stop(resume):
    stopped = resume(FIRST, "stopped", "terms", states=30)
    assert has_note(stopped, "continues with the reductions of the version that wrote it")
    report = resume(FIRST, "stopped", "terms")
    assert report.statistics.earlier > stopped.statistics.earlier
    assert_same_as_afresh(report)


@pytest.mark.parametrize("version", BOTH)
def test_states_with_observers_are_loaded(resume, version, monkeypatch):
    restore_monotonic_reads(monkeypatch)
    report = resume(version, "plain", "observed", Reductions.none())
    assert has_note(report, "resumed from the checkpoint")
    assert_same_as_afresh(report)


@pytest.mark.parametrize(
    ("version", "spec", "reductions", "verdict"),
    [
        (FIRST, "metrics", at_once(Reductions()), "exclusive holds"),  # with its partial order
        (FIRST, "leases", Reductions.none(), "rare violated"),
        (SECOND, "voting", RELEASED, "informed holds"),
    ],
)
def test_a_finished_proof_is_used(resume, version, spec, reductions, verdict):
    report = resume(version, "finished", spec, reductions, states=2)
    assert tuple(verdict.split()) in words(report).items()
    assert not report.statistics.stopped
    assert not has_note(report, "not used")


@pytest.mark.parametrize(
    ("version", "kind", "spec", "reductions", "note"),
    [
        (FIRST, "stopped", "calls", RELEASED, "the postponement of a crash"),
        (SECOND, "plain", "observed", Reductions.none(), "the order in which a session wrote"),
        (SECOND, "stopped", "crashing", RELEASED, "the order in which a session wrote"),
        (FIRST, "finished", "voting", RELEASED, "could hide range errors"),
        # The next two are false proofs.
        (SECOND, "finished", "capture", RELEASED, "could capture a name"),
        (SECOND, "finished", "saga", Reductions.none(), "compensation after success"),
        (SECOND, "finished", "jump", RELEASED, "was not used"),
        (SECOND, "plain", "jump", Reductions.none(), "the search started again"),
    ],
)
def test_work_that_may_be_wrong_is_discarded_with_a_note(
    resume, version, kind, spec, reductions, note
):
    report = resume(version, kind, spec, reductions)
    assert not report.statistics.earlier
    assert has_note(report, note)
    assert_same_as_afresh(report)


def test_the_states_of_a_corrected_observer_are_not_loaded(resume):
    report = resume(SECOND, "plain", "saga", Reductions.none())
    assert not report.statistics.earlier
    assert words(report)["all_or_compensated"] == "violated"


def test_an_unreduced_search_is_not_ignored_silently(resume):
    assert has_note(resume(SECOND, "plain", "observed"), "was reduced differently (none)")
