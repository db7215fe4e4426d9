"""Saved work is used unless a correction since then invalidates it.

The third release of 0.3.0.dev0 wrote each folder `corrected/SPEC-LIMIT` with `OPTIONS` and that limit
of states.
"""

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.checkpoints.format3 import corrections
from dsmc.checker.checkpoints.format3.corrections import Scope, list_corrections
from dsmc.reduce.plan import Generation
from tests.support.common import system_of, words
from tests.support.results import has_note

OPTIONS = Options(
    engine="c",
    compiler="tcc",
    threads=1,
    hunt=False,
    minimise=False,
    reductions=Reductions.none(),
)


@pytest.fixture
def resume(unpack_release):
    """Resume a copy of a folder. A check without a limit must agree with a fresh one."""
    data = unpack_release("0.3.0.dev0-3") / "corrected"

    def run(folder, states=None):
        spec = folder.partition("-")[0]
        (job,) = load(data / f"{spec}.dsm")
        options = replace(OPTIONS, properties=("no_deadlock",) if spec == "selected" else ())
        saved = replace(options, checkpoint=str(data / folder), resume=True)
        resumed = check(job, replace(saved, limits=Limits(states)))
        if states is None:
            fresh = check(job, options)
            assert words(resumed) == words(fresh)
            assert resumed.statistics.states == fresh.statistics.states
        return resumed

    return run


@pytest.mark.parametrize(
    ("folder", "verdict", "correction"),
    [
        ("hidden_skew-finished", "no_read_skew violated", "could hide an isolation anomaly"),
        ("hidden_skew-21", "no_read_skew violated", "could hide an isolation anomaly"),
        ("recurring-finished", "serializable holds", "a false isolation anomaly"),
        ("repeated-finished", "total_order holds", "a repeated delivery"),
        ("repeated-21", "total_order holds", "a repeated delivery"),
        ("own_cause-finished", "causal_order holds", "its own cause"),
        ("veto-42", "small holds", "the no vote of a non-member"),
        ("keys-finished", "monotonic_writes holds", "unknown for several keys"),
        ("selected-3", "no_deadlock holds", "the search started again"),  # its system differs
    ],
)
def test_invalid_work_is_discarded_and_the_correction_is_named(resume, folder, verdict, correction):
    report = resume(folder)
    assert tuple(verdict.split()) in words(report).items()
    assert not report.statistics.earlier
    assert has_note(report, correction)


@pytest.mark.parametrize("folder", ["recurring-9", "repeated-12"])
def test_states_from_before_a_false_violation_are_loaded(resume, folder):
    report = resume(folder)
    assert has_note(report, "resumed from the checkpoint")
    assert not has_note(report, "corrected since then")


def test_a_discarded_checkpoint_outlasts_a_further_stop(resume):
    assert resume("repeated-21", states=26).statistics.stopped
    assert has_note(resume("repeated-21"), "resumed from the checkpoint")


@pytest.mark.parametrize("folder", ["hidden_skew-14", "hidden_skew-21"])
def test_a_log_that_the_observers_contradict_is_not_loaded(resume, folder, monkeypatch):
    others = tuple(one for one in corrections._CORRECTIONS if one.scope is not Scope.OBSERVER)
    monkeypatch.setattr(corrections, "_CORRECTIONS", others)
    report = resume(folder)
    assert not report.statistics.earlier
    assert has_note(report, "from another version of dsmc")


@pytest.mark.parametrize(
    ("guarantee", "is_affected"),
    [("no lost_update", True), ("no g_single", True), ("no dirty_read", False), ("ser", False)],
)
def test_proofs_of_isolation_are_discarded_only_for_some_anomalies(guarantee, is_affected):
    system = system_of(f"""spec s
    history h: transactions<bool, bool> = false
    role A {{ on start {{ h.begin; h.commit }} }}
    guarantee {guarantee}(h)""")
    assert bool(list_corrections(Generation.RELEASE_C78C0539, Scope.RESULTS, system)) == is_affected
