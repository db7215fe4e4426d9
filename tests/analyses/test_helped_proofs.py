"""What `dsmc prove` shows of a proof, and how the user's invariants help it."""

import json
import re
import time
from unittest.mock import patch

import pytest

from dsmc.analyses.induction import Inductions
from dsmc.analyses.learning import Tuning
from dsmc.analyses.prove import prove
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.limits import poll
from dsmc.checker.api import check, compile_job, load
from dsmc.checker.strategies.bounded import report_run
from dsmc.search.invariants.api import learn_invariant
from dsmc.search.invariants.task import Attempt
from dsmc.smt.solving import Clock
from tests.support.common import system_of, words
from tests.support.invariants import learn, make_task, sample_briefly
from tests.support.proofs import LOCK
from tests.support.results import get_notes

#: The learner stops guessing at once.
HASTY = Tuning(budget=1e-9)
BANK = """spec s
var balance: map<1..4, 0..24> = [i: 6 for i in 1..4]
var moving: 0..24 = 0
role Mover {
  action take(i in 1..4) when balance[i] > 0 { balance[i] -= 1; moving += 1 }
  timeout give(i in 1..4) when moving > 0 { moving -= 1; balance[i] += 1 }
}
invariant conserved { sum(balance[i] for i in 1..4) + moving == 24 }
quiescent all_there { sum(balance[i] for i in 1..4) == 24 }
"""
PING = "network fifo\nmessage Ping\nrole P { on start { send Ping to self }\non Ping { skip } }\n"
FEED = """spec s
message Item(n: 0..1)
history feed: broadcast<0..1>
role Source { var n: 0..2 = 0
  action publish when n < 2 { feed.send(n); send Item(n) to Sink; n += 1 } }
role Sink { on Item(n) { feed.deliver(n) } }
guarantee no_duplication(feed)
"""


@pytest.fixture(autouse=True)
def _few_samples():
    with sample_briefly():
        yield


@pytest.fixture
def _no_candidates(monkeypatch):
    monkeypatch.setattr("dsmc.analyses.induction.Inductions.try_candidates", lambda *_: None)


@pytest.mark.parametrize("more", ["", PING])
def test_a_sum_is_assumed(spec, more):
    proof = prove(*load(spec(BANK + more)))
    assert set(words(proof).values()) == {"holds"}
    assert proof.lemmas <= 3


def test_the_learner_fills_in_what_a_sum_leaves_open():
    text = """spec s
    message Pay(amount: 1..2)
    message Paid
    role Bank[2] { var balance: 0..20 = 10
      var waiting: bool = false
      action pay(n in 1..2) when not waiting and balance >= n {
        balance -= n; waiting := true; broadcast Pay(n) to others }
      on Pay(n) { balance += n; reply Paid }
      on Paid { waiting := false } }
    fun held(): 0..40 = sum(b.balance for b in Bank)
    invariant settled { (forall b in Bank: not b.waiting) implies held() == 20 }
    invariant conserved { held() + sum(match m { Pay(n) => n, else => 0 } for m in network) == 20 }
    """
    learnt = learn(system_of(text), explains=True)
    assert not learnt.reasons
    assert "Pay(1) in network(from: Bank.1, to: Bank.2) implies Bank.1.waiting" in {
        one.text for one in learnt.lemmas
    }


def test_k_induction_assumes_what_the_learner_has_proved(spec):
    text = "spec s\nvar n: 0..9 = 0\nvar m: 0..9 = 0\naction a { m := n }\naction b when n == 3 { n := 7 }\n"
    (job,) = load(spec(text + "invariant first { n != 7 }\ninvariant second { m != 7 }"))
    inductions = Inductions(job, compile_job(job), Clock())
    inductions.try_plain()
    assert 1 not in inductions.proved
    inductions.assume({0})
    inductions.try_plain()
    assert 1 in inductions.proved


@pytest.mark.usefixtures("_no_candidates")
def test_a_failed_proof_shows_one_small_step(spec):
    follows = "transition few { count(c for c in Client if old(c.inside)) <= 1 }"
    proof = prove(*load(spec(LOCK + follows)), tuning=HASTY)
    trace = proof.results[0].trace
    assert trace.headline.endswith("it fails 1 step after a state that may be unreachable")
    inside, grant, _ = trace.steps[0].said
    assert inside.endswith(".inside = true")
    assert grant == "in flight: Server → Client.1: Grant"
    assert "sends" not in trace.render() + trace.render("svg")
    assert get_notes(proof)["few"] == "not proved: it holds if `exclusive` can be proved"


def test_a_blocked_witness_is_not_said_to_hold(spec):
    system = compile_job(*load(spec(LOCK + "reachable crowded { forall c in Client: c.inside }")))
    attempt = Attempt(system, make_task(system))
    attempt.blocked["crowded"] = frozenset({"exclusive"})
    assert attempt.explain("crowded", "") == "it is unreachable if `exclusive` can be proved"


@pytest.mark.not_in_ci("assertion", "bound", "transition")
@pytest.mark.usefixtures("_no_candidates")
@pytest.mark.parametrize(
    ("text", "name", "length"),
    [
        (FEED, "no_duplication", 1),
        (LOCK + "network fifo", "no_range_error", 1),
        (LOCK + "quiescent q { Server.holder == none or exists c in Client: c.inside }", "q", 0),
        (LOCK + "transition t { forall c in Client: c.inside implies old(c.asked) }", "t", 1),
        (LOCK.replace("on Grant { ", "on Grant { assert asked; "), "assert_line_14", 1),
    ],
    ids=["guarantee", "bound", "quiescent", "transition", "assertion"],
)
def test_each_kind_of_property_has_a_breaking_step(spec, text, name, length):
    (result,) = (r for r in prove(*load(spec(text)), tuning=HASTY).results if r.name == name)
    assert (result.word, result.trace.length) == ("unknown", length)
    assert all("may be unreachable" in result.trace.render(one) for one in ("text", "json"))
    assert "<svg" in result.trace.render("svg")


@pytest.mark.parametrize(
    "wrong",
    [
        "invariant wrong { not (Client.3.inside and Client.1.asked and Client.2.asked) }",
        "transition wrong { old(Client.3.inside) implies Client.3.inside }",
        "quiescent wrong { not Client.3.inside }",
        "action test { assert not Client.3.inside }",
    ],
)
def test_a_false_property_gets_the_run_of_a_sample(spec, wrong):
    """Without first samples, the learner finds the run piece by piece, through renamed states."""
    with (
        patch("dsmc.search.invariants.rounds.FIRST_STEPS", 0),
        patch("dsmc.search.invariants.learner.NEARBY_STEPS", 0),
        patch("dsmc.search.invariants.lemmas._PROBING_STEPS", 0),
    ):
        (job,) = load(spec(LOCK + wrong))
        system = compile_job(job)
        ((number, found),) = learn_invariant(system, make_task(system)).runs.items()
    assert report_run(job, PythonMachine(system), number, found).word == "violated"


def test_a_violated_guarantee_leaves_the_others(spec):
    text = FEED + "guarantee fifo_order(feed)"
    assert words(prove(*load(spec(text)))) == {
        "no_duplication": "holds", "fifo_order": "violated", "no_range_error": "holds",
    }  # fmt: skip
    (reason,) = learn(system_of(text)).reasons.values()
    assert reason == "a random run raises the alarm of its monitor, which may be too coarse"


@pytest.mark.parametrize("is_learnt", [False, True])
def test_the_lemmas_are_invariants_of_the_spec(spec, request, is_learnt):
    if is_learnt:
        request.getfixturevalue("_no_candidates")
    text = LOCK.replace("[3]", "[2]")
    proof = prove(*load(spec(text)))
    assert (proof.lemmas is not None) == is_learnt
    assert max(one.instances for one in proof.lemma_texts) == 2
    texts = [one.text for one in proof.lemma_texts if not one.obstacle]
    text += "".join(f"invariant lemma_{n} {{ {one} }}\n" for n, one in enumerate(texts))
    assert len(texts) > 3
    assert {result.verdict.value for result in check(*load(spec(text))).results} == {"holds"}


@pytest.mark.usefixtures("_no_candidates")
def test_the_options(run_dsmc, spec):
    path = str(spec(LOCK.replace("[3]", "[5]")))
    (first,), (second,) = (
        json.loads(run_dsmc("prove", path, "--json", "--seed", n).stdout) for n in "01"
    )
    assert first["proof"]["sample"] != second["proof"]["sample"]
    assert len(first["lemmas"]) == first["proof"]["lemmas"]
    printed = run_dsmc("prove", path, "--lemmas").stdout
    assert all(one["proved"] and one["text"] in printed for one in first["lemmas"])
    assert run_dsmc("prove", path, "--budget", "nan").exit_code == 2


@pytest.mark.usefixtures("_no_candidates")
def test_an_invariant_that_only_lacks_the_range_errors_is_proved_beside_a_history(spec):
    text = """spec s
    history h: register<0..1> = 0
    role C { process { begin h.write(1); end h.write } }
    var n: 0..9 = 0
    var m: 0..1 = 0
    action up when n < 4 { n += 2 }
    action bad when n == 7 { m -= 1 }
    invariant zero { m == 0 }
    guarantee linearizable(h)
    """
    assert words(prove(*load(spec(text)), ("zero", "linearizable"))) == {
        "zero": "holds", "linearizable": "unknown", "no_range_error": "unknown",
    }  # fmt: skip


@pytest.mark.usefixtures("_no_candidates")
def test_a_breaking_step_names_the_invariants_that_its_state_violates(spec):
    text = LOCK + "invariant idle { forall c in Client: not c.inside }"
    start = prove(*load(spec(text)), tuning=HASTY).results[0].trace.steps[0]
    assert start.title == "a state that satisfies the lemmas so far, but not `idle`"


def test_a_proof_without_lemmas_claims_no_learnt_invariant(run_dsmc, spec):
    text = "var n: 0..1 = 0\nrole A { timeout t when n == 0 { n := 1 } }\nquiescent q { n == 1 }\n"
    output = run_dsmc("prove", spec(text), "--lemmas").output
    assert "and induction without lemmas" in output
    assert "no lemmas" in output


def test_pasted_lemmas_are_not_vacuous(run_dsmc, spec):
    text = """var owners: partial_map<0..1, 1..2> = {}
    var busy: bool = false
    var started: 0..2 = 0
    var logged: 0..2 = 0
    var alarm: bool = false
    action take when started < 2 and logged < 2 {
      owners[started] := started + 1; started += 1; logged += 1; busy := true
    }
    action audit when started != logged { alarm := true }
    invariant calm { not alarm }
    """
    (proof,) = json.loads(run_dsmc("prove", spec(text), "--json").stdout)
    lemmas = [lemma["text"] for lemma in proof["lemmas"] if not lemma["cannot_paste"]]
    assert any("implies" in lemma for lemma in lemmas)
    text += "".join(f"invariant lemma_{n} {{ {lemma} }}\n" for n, lemma in enumerate(lemmas))
    result = run_dsmc("check", spec(text), "--no-strict")
    assert result.exit_code == 0, result.output


def test_a_proof_says_how_to_decide_stuck_states(spec):
    text = "var done: bool = false\nfair action finish { done := true }\nnever stuck ends { done }"
    assert "`expect ends unknown`" in get_notes(prove(*load(spec(text))))["ends"]


def test_a_limit_that_a_later_stage_reaches_keeps_the_report(run_dsmc, spec, monkeypatch):
    def exhaust_memory(*_, **__):
        monkeypatch.setattr("dsmc.base.limits.resident_bytes", lambda: 1 << 50)
        deadline = time.monotonic() + 30
        while time.monotonic() < deadline:
            poll()

    monkeypatch.setattr("dsmc.analyses.learning.find_invariant", exhaust_memory)
    monkeypatch.setattr("dsmc.base.limits._REPEAT", 0)
    result = run_dsmc("prove", spec(BANK), "--max-memory", "4G")
    assert result.exit_code == 3
    assert re.search(r"all_there +unknown .*limit", result.stdout), result.output


def test_induction_gives_up_a_step_whose_formula_is_too_large(spec, monkeypatch):
    monkeypatch.setattr("dsmc.smt.runs._MOST_STEP_WORK", 0)
    (job,) = load(spec(BANK))
    inductions = Inductions(job, compile_job(job), Clock())
    inductions.try_plain()
    assert inductions.stopped == "the encoding of the steps is too large"
