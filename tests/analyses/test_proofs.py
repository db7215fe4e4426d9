"""Proofs: what is proved is what an exhaustive search says; what is not proved is not said to be wrong."""

from __future__ import annotations

import json
import subprocess
import sys
from collections.abc import Callable
from pathlib import Path
from unittest.mock import patch

import pytest
from click.testing import CliRunner, Result

from dsmc.analyses.induction import guess_candidates, sample_states
from dsmc.analyses.prove import Proof, prove
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import LimitReached
from dsmc.checker.api import compile_job, load
from dsmc.checker.strategies.bounded import asked
from dsmc.cli import main
from dsmc.frontend.project import Job
from dsmc.ir.system import System
from dsmc.smt.proving import Prover
from dsmc.smt.solving import Clock
from dsmc.traces.render.text import render
from tests.support import oracle, random_systems
from tests.support.common import ROOT, small_jobs
from tests.support.encoding import CountedClock, compile_without_observers, limit_solver
from tests.support.invariants import exhaust_memory_share
from tests.support.results import get_notes as notes
from tests.support.skips import NotCompared, make_counted_test, skip_only


def words(proof: Proof) -> dict[str, str]:
    return {result.name: result.word for result in proof.results}


def proof_of(path: Path, model: str = "", most: int = 3) -> Proof:
    (job,) = (job for job in load(path) if job.name == model)
    return prove(job, most=most, seconds=30)


# ---------------------------------------------------------------- against exhaustive search


def assert_true(system: System, decided: dict[str, int], guess: bool = True) -> None:
    """No run violates a proved property, and a counterexample is as long as an exhaustive search's."""
    machine = PythonMachine(system)
    guesses, _ = guess_candidates(machine, sample_states(machine)[:20]) if guess else ([], 0)
    with (
        patch("dsmc.smt.proving.Solver", limit_solver),
        patch("dsmc.smt.proving.Solver", limit_solver),
    ):
        prover = Prover(system, asked(system), guesses, CountedClock())
        prover.prove(2)
    for number in prover.proved:
        assert system.properties[number].name not in decided
    for number, found in prover.base.found.items():
        steps = max(0, len(found.states) - 1 + found.in_step)
        assert decided[system.properties[number].name] == steps
    if not prover.proved and not prover.base.found:
        raise NotCompared(prover.stopped or "nothing was decided")


#: The models of which nothing is decided, for lack of an encoding or of budget.
SKIPPED = (
    "causal_broadcast",
    "causal_broadcast_ends",
    "causal_broadcast_guarantees",
    "collaborative_document",
    "hlc_database",
    "saga_pivot-keeps_log",
)


@pytest.mark.not_in_ci(but=["consensus", "heartbeat", "peterson", "saga", "write_skew"])
@pytest.mark.parametrize("job", small_jobs(25))
def test_models(job: Job) -> None:
    """With candidates of a sample of few states, so that many of them are wrong."""
    system = compile_without_observers(job)
    with skip_only(job, SKIPPED):
        assert_true(system, oracle.explore(system).decided)


def _of_random(system: System) -> None:
    decided = oracle.explore(system, 400).decided
    if "no_range_error" in decided:
        raise NotCompared("after a range error, the reference leaves out steps")
    assert_true(system, decided)


test_random_systems = make_counted_test(
    _of_random, random_systems.all_kinds(), max_skipped=0.7, slow=3
)


# ---------------------------------------------------------------- what is proved, and how


@pytest.mark.parametrize(
    ("name", "how"),
    [
        ("tcommit", "proved, k = 1"),
        ("two_phase", "proved, k = 1, with "),
    ],
)
def test_commit(name: str, how: str) -> None:
    proof = proof_of(ROOT / f"specs/{name}.dsm")
    assert words(proof)["consistent"] == "holds"
    assert notes(proof)["consistent"].startswith(how)


STEPS = """spec s
var n: 0..1000000000 = 0
var m: 0..1000000000 = 0
action up when n < 999999999 { n += 2; m := n }
action down when n > 1 { n -= 2; m := n }
invariant same { n == m }
invariant odd { n mod 2 == 0 }
transition by_two { n == old(n) + 2 or n == old(n) - 2 }
reachable one { n == 1 }
action checked { assert n mod 2 == m mod 2 }
"""


def test_without_exploring(spec: Callable[[str], Path]) -> None:
    """Half a milliard states, invariants, witnesses that are none, assertions, range errors."""
    proof = proof_of(spec(STEPS.replace("action checked { ", "action checked when n < 7 { ")))
    assert words(proof) == {
        "same": "holds", "odd": "holds", "by_two": "violated", "one": "unreachable",
        "no_range_error": "holds", "assert_line_10": "holds",
    }  # fmt: skip
    assert notes(proof)["same"] == "proved, k = 1"


def test_k_is_needed(spec: Callable[[str], Path]) -> None:
    """From 3 a bad state is reached in two steps; but 3 is not, from 0."""
    text = """spec s
var n: 0..9 = 0
action up when n < 2 { n += 1 }
action back when n == 2 { n := 0 }
action away when n == 7 { n := 8 }
action bad when n == 8 { n := 9 }
invariant fine { n != 9 }
"""
    (job,) = load(spec(text))
    system = compile_job(job)
    prover = Prover(system, asked(system), [], Clock(30))
    prover.prove(1)
    assert set(prover.proved) == {1}
    prover.prove(3)
    assert prover.proved[0].k == 3
    assert notes(prove(job))["fine"].startswith("proved, k = 1, with")


COPIES = """var epoch: 0..100 = 0
var flushed: 0..100 = 0
var copied: 0..100 = 0
var lag: 0..100 = 0
fair action bump when epoch < 100 { epoch += 1 }
fair action flush when flushed < epoch { flushed += 1 }
fair action copy when copied < flushed { copied += 1 }
fair action measure when copied == flushed { lag := epoch - copied }
invariant behind { copied <= epoch }
"""


@pytest.mark.parametrize("witness", ["", "reachable far { copied == 3 }"])
def test_no_lemma_is_learnt_where_candidates_are_quick(spec, monkeypatch, witness) -> None:
    monkeypatch.delattr("dsmc.search.invariants.learner.Learner.learn")
    proof = prove(*load(spec(COPIES + witness)))
    assert notes(proof)["behind"].startswith("proved, k = 1, with")
    assert not proof.surprises


def test_the_learner_follows_when_the_candidates_use_up_their_budget(spec, monkeypatch) -> None:
    monkeypatch.setattr("dsmc.analyses.induction._CANDIDATE_WORK", 10)
    proof = prove(*load(spec(COPIES.replace("100", "3"))))
    assert notes(proof)["behind"].startswith("proved: Z3 confirmed")


@pytest.mark.parametrize("is_sudden", [False, True])
def test_candidates_follow_when_the_learner_runs_out_of_memory(
    spec, monkeypatch, is_sudden
) -> None:
    monkeypatch.setattr("dsmc.analyses.induction._CANDIDATE_WORK", 10)
    sudden = patch("dsmc.search.invariants.rounds.Encoding", side_effect=LimitReached("memory", 1))
    with sudden if is_sudden else exhaust_memory_share():
        proof = prove(*load(spec(COPIES + "quiescent done { copied == 100 }")))
    assert notes(proof)["behind"].startswith("proved, k = 1, with")
    assert "memory" in notes(proof)["done"]


def test_candidates_prove_what_the_learner_declines(spec: Callable[[str], Path]) -> None:
    text = """spec s
var n: 0..1000 = 0
var wide: 0..1000 = 0
action up when n < 2 { n += 1; wide := 1000 }
action bad when n == 8 { n := 9 }
invariant fine { n != 9 }
"""
    proof = proof_of(spec(text), most=1)
    assert notes(proof)["fine"].startswith("proved, k = 1, with")
    assert proof.lemmas is None


def test_rest_and_guarantees() -> None:
    """Only the learnt invariant covers them. Its samples lead to the witnesses."""
    proof = proof_of(ROOT / "specs/polling_commit.dsm")
    assert words(proof)["atomic_commit_ac1"] == words(proof)["no_range_error"] == "holds"
    assert words(proof)["decided"] == "unknown"
    proof = proof_of(ROOT / "specs/lease.dsm")
    assert (words(proof)["no_deadlock"], words(proof)["late"]) == ("holds", "reachable")
    assert f"of {proof.lemmas} lemmas" in notes(proof)["no_deadlock"]


HARD = """spec s
var n: 0..1000 = 0
var m: 0..1000 = 0
action up when n < 500 { n += 1; m := (m * 7 + n) mod 1000 }
action home when n == 500 { n := 0; m := 0 }
invariant hard { not (n == 499 and m == 3) }
"""


def test_what_is_not_proved_is_not_violated(spec: Callable[[str], Path]) -> None:
    """The counterexample to induction begins in a state that nobody may get to, and says so."""
    proof = proof_of(spec(HARD), most=1)
    (hard,) = (r for r in proof.results if r.name == "hard")
    assert hard.word == "unknown"
    assert hard.note == (
        "not proved: not k-inductive up to k = 1; no invariant was learnt, because `m` has an integer"
        " with more than 256 values"
    )
    assert hard.trace is not None
    assert hard.trace.verdict == "not proved"
    assert hard.trace.steps[0].title == "an arbitrary state, possibly unreachable"
    assert [(s["n"], s["m"]) for s in hard.trace.states[1:]] == [(499, 3)]
    assert "n = 498" in hard.trace.steps[0].said
    assert render(hard.trace).count("n = 498") == 1


def test_a_base_that_fails_is_a_run(spec: Callable[[str], Path]) -> None:
    """It takes two steps: the base case needs k = 3. Below that, only the audit finds the run."""
    text = """spec s
var n: 0..999 = 0
action up when n < 999 { n += 1 }
invariant few { n < 2 }
"""
    audited = proof_of(spec(text), most=2)
    assert (words(audited)["few"], audited.results[0].shortest) == ("violated", False)
    assert not audited.warnings
    (result, _) = proof_of(spec(text), most=3).results
    assert (result.word, result.steps, result.shortest) == ("violated", 2, True)
    assert result.trace is not None
    assert result.trace.verdict == "violated"


def test_a_range_error_leaves_the_rest_unknown(spec: Callable[[str], Path]) -> None:
    text = "spec s\nvar n: 0..9 = 0\naction up { n += 1 }\ninvariant fine { n < 10 }\n"
    proof = proof_of(spec(text))
    assert notes(proof)["fine"] == "proved, but only for runs without a range error"
    assert words(proof) == {"fine": "unknown", "no_range_error": "violated"}


def test_an_unreachable_state_is_not_called_proved(spec: Callable[[str], Path]) -> None:
    text = "var n: 0..9 = 0\naction up { n += 1 }\nreachable large { n >= 10 }\n"
    assert notes(proof_of(spec(text)))["large"] == "no run without a range error reaches it"


def test_within_a_bound(spec: Callable[[str], Path]) -> None:
    """States beyond the bound are looked at, and no step goes on from them."""
    text = """spec s
var n: 0..9 = 0
action up when n < 9 { n += 1 }
invariant small { n <= 4 }
invariant smaller { n <= 3 }
model m { explore while n <= 3 }
"""
    assert words(proof_of(spec(text), "m", most=5)) == {
        "small": "holds", "smaller": "violated", "no_range_error": "holds",
    }  # fmt: skip


# ---------------------------------------------------------------- refusals, and the command


def test_refusals_are_by_name(spec: Callable[[str], Path]) -> None:
    histories = prove(load(ROOT / "models/linearizable_register.dsm")[0])
    assert words(histories)["linearizable"] == words(histories)["no_range_error"] == "unknown"
    assert notes(histories)["linearizable"] == "not proved: no monitor follows its history"
    queue = "spec s\nvar q: seq<0..3> = []\naction a { q := q + [1] }\ninvariant i { true }\n"
    (note,) = {*notes(proof_of(spec(queue))).values()}
    assert note.startswith("not proved: the SMT encoding does not support any value of seq<0..3>")
    assert note.endswith(
        "; no invariant was learnt, because a sequence in `q` grows beyond 12 elements"
    )


def test_no_time(spec: Callable[[str], Path]) -> None:
    (job,) = load(spec(STEPS))
    found = prove(job, seconds=1e-6)
    assert set(notes(found).values()) == {"not proved: the limit of 1e-06 seconds"}


def run(*args: str) -> Result:
    return CliRunner().invoke(main, ["prove", *args])


def test_exit_codes(spec: Callable[[str], Path]) -> None:
    good = run(str(ROOT / "specs/two_phase.dsm"))
    assert good.exit_code == 0
    assert "holds (proved, k = 1, with" in good.output
    bad = "spec s\nvar n: 0..9 = 0\naction up when n < 9 { n += 1 }\ninvariant few { n == 0 }\n"
    assert run(str(spec(bad))).exit_code == 1
    assert run(str(spec(HARD)), "-k", "1").exit_code == 3
    assert run(str(spec("spec s\nvar n: 0..9 = true\n"))).exit_code == 2


def test_as_data(spec: Callable[[str], Path], tmp_path: Path) -> None:
    told = run(str(spec(HARD)), "-p", "hard", "-k", "1", "--json", "--out", str(tmp_path / "out"))
    (data,) = json.loads(told.stdout)
    assert data["format"] == "dsmc-proof-1"
    assert data["proof"]["k"] == 1
    assert data["proof"]["candidates"] > data["proof"]["left_out"] == 0
    assert {p["name"] for p in data["properties"]} == {"hard", "no_range_error"}
    names = {path.name for path in tmp_path.rglob("hard.*")}
    assert {"hard.svg", "hard.txt", "hard.json"} <= names


def test_one_candidate(spec: Callable[[str], Path]) -> None:
    text = (
        "spec s\nvar n: 0..999 = 0\naction up when n < 9 { n += 1 }\ninvariant not_7 { n != 7 }\n"
    )
    told = run(str(spec(text))).output
    assert "  1 candidate for auxiliary invariants, from 20 states\n" in told


def test_the_start_does_without_z3() -> None:
    code = "import sys, dsmc.cli; sys.exit('z3' in sys.modules)"
    assert subprocess.run([sys.executable, "-c", code], check=False).returncode == 0


def test_a_run_that_only_the_learner_samples_is_shown(spec: Callable[[str], Path]) -> None:
    """Uniform random runs do not guess 24 choices in a row."""
    text = """spec s
var g: 0..24 = 0
action turn(x in 0..3) when g < 24 { if x == (g * 3 + 1) mod 4 { g += 1 } else { g := 0 } }
invariant shut { g < 24 }
"""
    (shut, _) = proof_of(spec(text)).results
    assert (shut.word, shut.steps, shut.shortest) == ("violated", 24, True)


@pytest.mark.parametrize(
    ("events", "word"), [("s.step(1)", "holds"), ("s.compensate(1); s.step(1)", "violated")]
)
def test_the_safety_of_a_saga_is_proved_without_its_end(spec, events, word):
    text = f"""history s: saga<1..1>
        role Shop {{ var done: bool; action go when not done {{ done := true; s.begin; {events}; s.end }} }}
        guarantee all_or_compensated(s)"""
    verdicts = {result.name: result.word for result in prove(*load(spec(text))).results}
    assert verdicts["all_or_compensated"] == word
    assert verdicts["all_or_compensated_at_rest"] != "holds"
