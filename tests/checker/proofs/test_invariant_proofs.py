"""A check whose search looks hopeless tries a proof by a learnt invariant, once."""

import subprocess
import sys

import click
import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.base.frozen import replace
from dsmc.base.limits import poll
from dsmc.checker.api import check
from dsmc.checker.run.incidents import STRICT
from dsmc.reduce.plan import Reductions
from dsmc.reports.commands.check import report_text
from dsmc.traces.formats import Detail
from tests.support.common import ROOT
from tests.support.invariants import exhaust_memory_share, prove_at_once
from tests.support.proofs import LOCK

REDUCED = Options(engine="c", compiler="tcc", threads=1, reductions=Reductions(after=0))
LARGE = LOCK.replace("Client[3]", "Client[6]")
NOTE = "Z3 confirmed an inductive invariant of"


def check_text(spec, text, options=REDUCED):
    (job,) = load(spec(text))
    with prove_at_once():
        return check(job, options, on_smaller=None)


def list_proofs(report):
    return [entry.outcome for entry in report.attempts if entry.reason == "invariant"]


def test_the_proof_ends_the_search(spec):
    report = check_text(spec, LARGE)
    assert "exclusive  holds (proved)" in click.unstyle(report_text(report))
    assert f"holds ({NOTE}" in click.unstyle(report_text(report, detail=Detail.FULL))
    assert list_proofs(report) == ["proved exclusive, no_range_error"]
    assert (report.statistics.complete, report.statistics.stopped) == (False, "")


def test_a_proof_leaves_time_for_the_search(spec, monkeypatch):
    def never_finish(*_):
        while True:
            poll()

    monkeypatch.setattr("dsmc.checker.run.runner.PROOF_TIME_SHARE", 1e-5)
    monkeypatch.setattr("dsmc.checker.run.invariants.run_proof", never_finish)
    report = check_text(spec, LOCK, replace(REDUCED, limits=Limits(seconds=600)))
    assert list_proofs(report) == ["not proved within its share of the time"]
    assert report.result("exclusive").word == "holds"


def test_the_search_goes_on_for_what_is_not_proved(spec):
    served = (
        "invariant busy { exists c in Client: not c.asked or Server.holder != none or c.inside }"
    )
    report = check_text(spec, f"{LARGE}{served}\nreachable all {{ forall c in Client: c.asked }}\n")
    words = {result.name: (result.word, result.steps) for result in report.results}
    assert words == {"exclusive": ("holds", None), "busy": ("violated", 6), "all": ("reachable", 6)}
    assert NOTE in report.result("exclusive").note
    assert len(list_proofs(report)) == 1


def test_the_search_decides_what_the_learner_declines(spec):
    text = LARGE.replace("  var asked", "  var wide: 0..999 = 0\n  var asked")
    report = check_text(spec, text.replace("asked := true", "asked := true; wide := 999"))
    assert (report.result("exclusive").word, report.result("exclusive").note) == ("holds", "")
    assert list_proofs(report) == [
        "not proved: `Client.wide` has an integer with more than 256 values"
    ]


def test_the_search_goes_on_when_the_learner_exceeds_its_share_of_memory(spec):
    with exhaust_memory_share():
        report = check_text(spec, LARGE)
    assert (report.result("exclusive").word, report.statistics.complete) == ("holds", True)
    assert list_proofs(report) == ["not proved: the learner's share of the memory ran out"]


def test_vacuity_is_found(spec):
    text = (
        LARGE
        + "invariant idle { forall c in Client: c.inside and not c.asked implies c.inside == c.asked }\n"
    )
    result = check_text(spec, text).result("idle")
    assert NOTE in result.note
    assert result.vacuity.whole


@pytest.mark.parametrize(
    "change", [{"hunt": False}, {"to_the_end": True}, {"audit_length": 0}, {"first": True}]
)
def test_options_that_rule_it_out(spec, change):
    report = check_text(spec, LOCK, replace(REDUCED, **change))
    assert report.result("exclusive").word == "holds"
    assert not list_proofs(report)


def test_no_proof_is_tried_while_a_full_history_is_searched():
    (job, *_) = load(ROOT / "specs/chain_replication.dsm")
    with prove_at_once():
        report = check(job, REDUCED, on_smaller=None)
    assert report.result("linearizable").word == "holds"
    assert not list_proofs(report)


def test_a_proof_that_fails_its_audit_is_discarded(spec, monkeypatch):
    monkeypatch.delenv(STRICT, raising=False)
    monkeypatch.setattr("dsmc.checker.run.invariants.audit_invariant", lambda *_: "it is wrong")
    report = check_text(spec, LARGE)
    assert [warning.code for warning in report.warnings] == ["D825"]
    assert report.statistics.complete
    assert report.result("exclusive").note == ""


def test_the_audit_finds_a_wrong_lemma(spec, monkeypatch):
    def claim_all(learner):
        return frozenset(learner._properties), [(1,), (-1,)]

    monkeypatch.delenv(STRICT, raising=False)
    monkeypatch.setattr("dsmc.search.invariants.learner.Learner.find_invariant", claim_all)
    monkeypatch.setattr("dsmc.search.invariants.rounds.confirm", lambda *_: None)
    assert list_proofs(check_text(spec, LARGE)) == ["failed: a random run violates a lemma"]


def test_ctrl_c_during_the_proof_ends_the_check(spec, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.search.invariants.rounds.confirm", interrupt)
    report = check_text(spec, LARGE)
    assert report.interrupted
    assert (report.result("exclusive").word, list_proofs(report)) == ("unknown", ["interrupted"])


def test_a_short_check_does_not_import_the_learner():
    code = """import sys, dsmc
(job, *_) = dsmc.load("specs/paxos.dsm", dsmc.Overrides(("PROPOSERS=3",)))
assert dsmc.check(job).statistics.applied
sys.exit("dsmc.search.invariants" in sys.modules)"""
    assert subprocess.run([sys.executable, "-c", code], cwd=ROOT, check=False).returncode == 0


def test_a_default_check_proves_a_large_instance():
    (job, *_) = load(ROOT / "specs/redlock.dsm", Overrides(("NODES=7", "TTL=4")))
    options = Options(limits=Limits(states=3_000_000))
    assert NOTE in check(job, options, on_smaller=None).result("exclusive").note
