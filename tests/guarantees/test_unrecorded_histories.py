"""A guarantee may be stated before any code records its history. Its observer then has no variable."""

import pytest

from dsmc import Options, Reductions, load
from dsmc.analyses.prove import prove
from dsmc.checker.api import check
from tests.support.common import words

DRAFT = """role P[2] {
  var done: bool = false
  action finish when not done { done := true }
}
history k: commit<P>
history chat: broadcast<P>
guarantee atomic_commit(k, ac5)
guarantee reliable(chat)
"""


@pytest.mark.parametrize(
    "reductions", [Reductions.none(), Reductions(after=0)], ids=["plain", "reduced"]
)
@pytest.mark.parametrize("engine", ["python", "c", "symbolic"])
def test_every_engine_judges_the_empty_history(spec, engine, reductions):
    (job,) = load(spec(DRAFT))
    report = check(job, Options(engine=engine, reductions=reductions))
    assert words(report)["atomic_commit_ac5"] == "violated"
    assert words(report)["reliable"] == "holds"
    assert "never decides" in report.results[0].trace.render()


def test_a_proof_declines_the_guarantee_without_failing_its_audit(spec):
    (job,) = load(spec(DRAFT))
    proof = prove(job)
    assert words(proof)["atomic_commit_ac5"] == "unknown"
    assert not any("audit" in result.note for result in proof.results)
