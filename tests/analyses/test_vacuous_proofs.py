"""`prove` reports vacuity as `check` does, or says that it is unknown."""

import pytest

from dsmc import Options
from dsmc.analyses.prove import prove
from dsmc.checker.api import check
from dsmc.reports.commands.prove import build_proof_document
from dsmc.reports.json import proof_data
from dsmc.reports.text import render_text
from tests.support.generator import load_text

COUNTER = "var n: 0..9 = 0\nvar m: 0..9 = 0\nfair action up when n < 3 { n += 1; m := n }\n"
SILENT = """history log: broadcast<0..1>
role P[2] {
  var ready: bool = false
  action speak when ready { log.deliver(0); ready := false }
}
guarantee no_duplication(log)
"""


@pytest.mark.not_in_ci("at rest", "events", "invariant", "quiescent", "wide")
@pytest.mark.parametrize(
    ("text", "is_whole"),
    [
        (COUNTER + "invariant p { n == 2 implies m == 2 }", None),
        (COUNTER + "invariant p { n == 7 implies m == 2 }", True),
        (COUNTER + "invariant p { (n == 7 implies m == 2) and n == m }", False),
        (COUNTER + "transition p { n < old(n) implies m == 0 }", True),
        (COUNTER + "quiescent p { n == 3 implies m == 3 }", None),
        (COUNTER + "quiescent p { n == 2 implies m == 0 }", True),
        (COUNTER.replace("0..9", "0..999") + "invariant p { n == 7 implies m == 2 }", True),
        (SILENT, True),
    ],
    ids=["reached", "invariant", "in part", "transition", "at rest", "quiescent", "wide", "events"],
)
def test_prove_agrees_with_check(text, is_whole):
    job = load_text(text)
    proof = prove(job)
    result = proof.results[0]
    assert (result.word, proof.notes) == ("holds", ())
    assert (result.vacuity and result.vacuity.whole) == is_whole
    assert result.vacuity == check(job, Options(threads=1)).result(result.name).vacuity


def test_a_distant_antecedent_is_unknown():
    text = COUNTER.replace("0..9", "0..999999").replace("n < 3", "n < 999999")
    proof = prove(load_text(text + "invariant p { n == 500000 implies m > 0 }"))
    assert (proof.results[0].word, proof.results[0].vacuity) == ("holds", None)
    (note,) = proof_data(proof)["notes"]
    assert note.startswith("it is unknown whether p holds vacuously")
    assert note in render_text(build_proof_document(proof))


def test_ctrl_c_keeps_the_proofs(monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.analyses.vacuous_proofs.probed", interrupt)
    proof = prove(load_text(COUNTER + "invariant p { n == m }"))
    assert (proof.results[0].word, proof.interrupted) == ("holds", True)
    assert proof.notes == ("the tests for vacuity are incomplete: interrupted",)
