"""The audit passes correct encodings, and catches faults that are planted in them."""

import json
import random

import pytest

from dsmc.analyses.prove import prove
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.audit import audit_system
from dsmc.checker.audit.effort import Effort
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.run.incidents import STRICT
from dsmc.engine.doubts import ReductionError
from dsmc.ir import types as t
from dsmc.ir.random_values import draw_value
from dsmc.reduce import passes
from dsmc.reduce.plan import Reductions, at_once, only
from dsmc.smt import expressions, folds, laws, operators, proving, steps
from dsmc.smt import scalar as sc
from dsmc.smt import values as v
from dsmc.smt.workspace import new_workspace
from dsmc.traces.runs.validate import validate
from tests.support.common import words

ABSTAIN = """spec abstain
var vote: option<1..2> = some(1)
var seen: set<option<0..2>> = {}
action abstain { vote := none; seen += vote }
invariant nobody_abstains { none not in seen }
"""
RESIGN = """spec resign
message Audit
role Auditor { start { send Audit to Server.1 } }
role Server {
  var leader: option<Server> = some(self)
  var past: set<option<Node>> = {}
  var alarm: bool = false
  action resign { leader := none; past += leader }
  on Audit when none in past { alarm := true }
}
invariant quiet { not Server.1.alarm }
"""
MIXED = """spec mixed
message Put(v: 0..2)
role A[2] {
  var log: seq<0..2, 2> = []
  var sent: 0..2 = 0
  action put when sent < 2 {
    pick v in 0..2 where v != sent
    sent += 1
    either { broadcast Put(v) to A } or { skip }
  }
  on Put(v) when log.len < 2 { log += v }
}
faults { crash A at most 1 }
invariant short { forall a in A: a.log.len <= 2 }
transition grows { forall a in A: a.sent <= 2 }
"""


@pytest.fixture
def widened_none(monkeypatch):
    """Plants a past fault: a constant that is missing from the table of a set's elements is in no set."""
    correct = operators.index_of

    def index_of(of, key):
        is_missing = all(map(sc.known, v.leaves(key))) and key not in v.places(of)
        return [] if is_missing else correct(of, key)

    for module in (operators, steps, folds):
        if hasattr(module, "index_of"):
            monkeypatch.setattr(module, "index_of", index_of)
    with new_workspace():
        yield


def audited(system, effort=3_000):
    machine = PythonMachine(system)
    claims = frozenset(range(len(system.properties)))
    return audit_system(machine, claims, effort, encoded=system)


def test_a_correct_encoding_passes(lowered):
    audit = audited(lowered(MIXED), 20_000)
    assert (audit.runs, audit.mismatch) == ({}, "")
    assert audit.compared > 10


@pytest.mark.parametrize("text", [ABSTAIN, RESIGN], ids=["range", "role"])
def test_the_encoding_adds_a_widened_none_to_a_set(lowered, text):
    with new_workspace():
        audit = audited(lowered(text))
    assert audit.compared
    assert audit.mismatch == ""


@pytest.mark.parametrize(("text", "action"), [(ABSTAIN, "abstain"), (RESIGN, "Server.resign")])
def test_a_step_that_the_encoding_excludes_is_found(lowered, widened_none, text, action):
    assert audited(lowered(text)).mismatch == f"the encoding excludes a step of `{action}`"


@pytest.mark.parametrize(
    ("text", "mismatch"),
    [
        (
            "action a when n == 0 or n == 2 { n += 1 }\naction b when n == 1 { n := 2 }",
            "guard of `a`",
        ),
        ("action a when n < 3 { n += 1 }\nreachable even { n == 0 or n == 2 }", "property `even`"),
    ],
)
def test_a_condition_that_is_encoded_as_true_is_found(lowered, monkeypatch, text, mismatch):
    monkeypatch.setattr(expressions.Encoder, "_lazy", lambda *_: True)
    assert mismatch in audited(lowered(f"var n: 0..3 = 0\n{text}")).mismatch


@pytest.mark.parametrize(
    ("bound", "decided"), [("", {"small", "no_range_error"}), ("explore while n < 4", set())]
)
def test_runs_are_real_and_respect_the_constraint(lowered, bound, decided):
    system = lowered(
        f"var n: 0..9 = 0\naction up {{ n += 1 }}\ninvariant small {{ n < 5 }}\n{bound}"
    )
    runs = audited(system).runs
    assert {system.properties[number].name for number in runs} == decided
    for number, run in runs.items():
        validate(PythonMachine(system), number, run)


def test_the_audit_is_repeatable_and_follows_its_effort(lowered):
    system = lowered(MIXED)
    short, again, long = (audited(system, n) for n in (2_000, 2_000, 8_000))
    assert short == again
    assert long.steps > 2 * short.steps
    assert long.compared > short.compared


def test_a_wrong_proof_becomes_a_counterexample(run_dsmc, spec, widened_none):
    answer = run_dsmc("prove", spec(ABSTAIN), "--json")
    (proof,) = json.loads(answer.stdout)
    assert answer.exit_code == 1
    assert [p["verdict"] for p in proof["properties"]] == ["violated", "unknown"]
    assert [warning["code"] for warning in proof["warnings"]] == ["D825"]


def test_nothing_holds_by_a_wrong_encoding(spec, widened_none):
    (job,) = load(spec(ABSTAIN.replace("none not in seen", "some(0) not in seen")))
    proof = prove(job)
    assert {result.word for result in proof.results} == {"unknown"}
    assert "excludes a step of `abstain`" in proof.warnings[0].message


def test_a_proof_with_too_many_choices_is_audited(spec, monkeypatch):
    def claim_all(prover, most):
        prover.proved = dict.fromkeys(prover.base.open_, proving.Proven(1, 0))

    monkeypatch.setattr(proving.Prover, "prove", claim_all)
    (job,) = load(
        spec("""var n: 0..1000000 = 0
        action put(a in 0..500000, b in 0..500000) { n := a + b }
        invariant small { n < 600000 }
    """)
    )
    assert prove(job).results[0].word == "violated"


def test_a_proved_law_is_audited(spec, monkeypatch):
    monkeypatch.setattr(laws, "refuted", lambda *_: None)
    (job,) = load(
        spec("""
        law wrong(a in 0..99999, b in 0..99999) { a + b < 199990 or a < 99999 }
        law right(a in 0..99999, b in 0..99999 where b > a) { b - a > 0 }
    """)
    )
    report = check(job)
    assert words(report) == {"wrong": "violated", "right": "holds"}
    assert "D825" in report.result("wrong").note


def test_random_values_cover_their_type():
    of = t.Tuple((t.Option(t.Int(-1, 0)), t.Set(t.BOOL), t.Seq(t.BOOL, 1), t.Bag(t.BOOL, 1)))
    source = random.Random(0)
    assert {draw_value(of, source) for _ in range(8_000)} == set(t.values(of))


REDUCED = Options(engine="python", reductions=at_once(Reductions()))


def list_audits(report):
    return [entry.outcome for entry in report.attempts if entry.reason == "audit"]


def test_only_reduced_checks_are_audited(spec):
    (job,) = load(spec(RESIGN.replace("leader := none; ", "")))
    assert not list_audits(check(job))
    (outcome,) = list_audits(check(job, REDUCED))
    assert outcome.startswith("passed")


def test_a_check_continues_without_a_wrong_encoding(spec, widened_none, monkeypatch):
    (job,) = load(spec(RESIGN))
    with pytest.raises(ReductionError, match="a random state refutes"):
        check(job, REDUCED)
    monkeypatch.delenv(STRICT)
    report = check(job, REDUCED)
    assert words(report) == {"quiet": "violated"}
    assert "D820" in [warning.code for warning in report.warnings]


@pytest.mark.parametrize(
    ("walks", "failure"),
    [(True, "contradicts the verdict on `small`"), (False, "reduced system misses")],
)
def test_a_check_continues_without_a_reduction_that_loses_runs(spec, monkeypatch, walks, failure):
    def drop_last_action(system):
        return replace(system, actions=system.actions[:-1])

    if not walks:
        monkeypatch.setattr("dsmc.checker.audit.Effort", lambda _: Effort(0))
    monkeypatch.setattr(passes, "without_losses", drop_last_action)
    monkeypatch.delenv(STRICT)
    (job,) = load(
        spec("""var n: 0..9 = 0
        action reset { n := 0 }
        action up when n < 9 { n += 1 }
        invariant small { n < 5 }
        invariant tame { n * n != 7 }
    """)
    )
    report = check(job, replace(REDUCED, reductions=at_once(only("late"))))
    assert words(report) == {"small": "violated", "tame": "holds"}
    assert report.result("small").steps == 5
    assert failure in report.warnings[0].message


@pytest.mark.parametrize("stop", [KeyboardInterrupt, MemoryError])
@pytest.mark.parametrize("liveness", ["", "eventually full { n == 3 }"])
def test_a_proof_is_no_verdict_until_its_audit_ends(spec, tmp_path, monkeypatch, stop, liveness):
    def give_up(*_):
        raise stop

    (job,) = load(
        spec(f"""var n: 0..3 = 0
        var unread: bool
        fair action up when n < 3 {{ n += 1; unread := not unread }}
        invariant small {{ n < 2 }}
        invariant tame {{ n * n != 7 }}
        {liveness}""")
    )
    cache, announced = Cache(Store(tmp_path / "answers")), []
    with monkeypatch.context() as patch:
        patch.setattr("dsmc.checker.run.runner.run_audit", give_up)
        report = check(job, REDUCED, cache=cache, announce=announced.append)
    assert report.result("small").word == "violated"
    assert "holds" not in {result.word for result in (*report.results, *announced)}
    assert any("not yet a verdict" in note for note in report.notes)
    again = check(job, REDUCED, cache=cache)
    assert (again.cached, again.result("tame").word) == (False, "holds")


def test_iterations_cost_the_same_however_they_are_spread_over_steps():
    at_once, spread = Effort(1_000), Effort(1_000)
    at_once.count_iterations(700)
    at_once.spend(100)
    for _ in range(100):
        spread.count_iterations(7)
        spread.spend(1)
    assert spread.spent == at_once.spent > 100
