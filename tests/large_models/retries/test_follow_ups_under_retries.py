"""Whatever follows a verdict also works where a node retries forever, so that no exact search ends."""

from random import Random

import pytest

from dsmc import Options, load
from dsmc.checker.api import check, check_alone
from tests.support.generator.shapes.retries import write_endless_retries
from tests.support.laws.law import AGREES
from tests.support.laws.subject import Spec, open_subject
from tests.support.laws.views import check_probe_against_reachable, check_probes

#: The last chunk arrives long after the messages have begun to pile up.
UPLOAD = """spec upload
message Put(n: 0..5)
message Ack(n: 0..5)
message Bye
message Nack
role Client {
  var pos: 0..5 = 0
  var closed: bool = false
  timeout retry when pos < 5 { send Put(pos) to Server }
  on Ack(n) { if n == pos { pos += 1 } }
  timeout close when pos == 5 and not closed { closed := true; send Bye to Server }
}
role Server {
  stable got: 0..5 = 0
  var byes: 0..2 = 0
  on Put(n) { if n == got { got += 1 }; reply Ack(n) }
  on Bye when byes < 2 { byes += 1; if got < 5 { reply Nack } }
  # more
}
"""
COMPLETE = "invariant complete { Client.closed implies Server.got == 5 }\n"
DEAD = "on Put(n) when n > got { got := 0 }"


@pytest.fixture
def run(spec):
    def check_upload(declarations, member="", **options):
        (job,) = load(spec(UPLOAD.replace("# more", member) + declarations))
        return check(job, Options(threads=1, hunt=False, **options))

    return check_upload


@pytest.mark.not_in_ci(but=["faults { lose Bye }"])
@pytest.mark.parametrize("faults", ["", "faults { lose Bye }", "faults { lose Bye at most 1 }"])
def test_a_late_antecedent_and_late_code_are_confirmed(run, faults):
    assert run(COMPLETE + faults, strict=True).surprises == ()


def test_a_dead_handler_is_certain(spec):
    (job,) = load(spec(UPLOAD.replace("# more", DEAD) + COMPLETE))
    unused = check_alone(job, Options(threads=1, hunt=False)).unused_handlers
    doubts = {dead.point.name: dead.doubt for dead in unused}
    assert doubts == {"Server.Put_2": "", "Client.Nack": ""}


def test_expect_covered_fails_on_a_dead_handler(run):
    (surprise,) = run(COMPLETE + "model m { expect covered }", DEAD).surprises
    assert not surprise.unknown


def test_coverage_is_complete_without_counts(run):
    coverage = run(COMPLETE, DEAD, coverage=True).coverage
    assert coverage.statistics.complete
    assert not coverage.is_counted
    assert [span.text for span in coverage.never_true] == ["n > got"]


def test_only_the_fault_that_cannot_occur_gets_a_warning(run):
    report = run(COMPLETE + "faults { lose Nack at most 1; duplicate Bye at most 1 }")
    (warning,) = [warning for warning in report.warnings if warning.code == "D816"]
    assert "lose Nack" in warning.message


def test_a_late_violation_has_the_faults_that_it_needs(run):
    forgets = "invariant kept { Server.left implies Server.byes > 0 }"
    member = "stable left: bool = false\ntimeout leave when byes > 0 { left := true }"
    report = run("faults { restart Server at most 1 }\n" + forgets, member)
    assert [need.verdict for need in report.results[0].trace.needs] == ["holds"]


def test_further_counterexamples_are_found_and_complete(run):
    guess = "timeout guess when got == 5 { byes := 1 }"
    (result,) = run("invariant open { Server.byes == 0 }", guess, counterexamples=3).results
    assert len(result.counterexamples) == 2
    assert result.has_more_kinds is False


@pytest.mark.not_in_ci("check_probes")
@pytest.mark.parametrize("law", [check_probes, check_probe_against_reachable])
def test_probes_of_generated_retries(law):
    outcomes = []
    for rng in map(Random, range(4)):
        with open_subject(Spec("generated", write_endless_retries(rng))) as subject:
            outcomes += law(subject, rng)
    assert AGREES in outcomes
    assert not any(outcome.differences for outcome in outcomes)
