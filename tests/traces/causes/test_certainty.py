"""A violation "would not have occurred" only if no later choice brings it back."""

import pytest

from dsmc.backends.symbolic.sampled import SampledMachine
from dsmc.base.frozen import replace
from dsmc.base.work import add_work
from dsmc.checker.api import Options, check
from dsmc.traces.explanation import certainty
from dsmc.traces.minimal import SOLVING, Budget, Spent
from dsmc.traces.record import findings
from dsmc.traces.wording.causes import state_causes
from tests.support.explanations import list_differences
from tests.support.generator import load_text

WOULD, COULD = "this violation would not have occurred", "the run could have avoided this violation"
#: In each spec, the code in place of `LATER` runs only after the change.
SPECS = {
    findings.Failure: """import "std/rpc.dsm"
        use rpc: RemoteCall<Shop, Bank, bool, bool>
        var bad: bool
        role Shop { process { if rpc.call(Bank, true) == none { bad := true } else { LATER } } }
        role Bank { on rpc.serve(client, order) { return true } }
        invariant p { not bad }""",
    findings.Missed: """message Stop
        var bad: bool
        var sent: bool
        role A { on start { send Stop to B; sent := true } }
        role B {
          var stopped: bool
          var stage: 0..3
          on Stop { stopped := true }
          action work when sent and not stopped { bad := true }
          timeout clean when stopped and stage < 3 { stage += 1; if stage == 3 { LATER } }
        }
        invariant p { not bad }""",
    findings.Race: """var bad: bool
        var ready: bool
        role A {
          process {
            let found = ready
            await ready
            if found { LATER } else { bad := true }
          }
        }
        role B { process { ready := true } }
        invariant p { not bad }""",
    findings.Reversal: """const SAFE = false
        var bad: bool
        role A {
          var stage: 0..2
          action begin when stage == 0 { if SAFE { stage := 1 } else { bad := true } }
          timeout go when stage == 1 { stage := 2; LATER }
        }
        invariant p { not bad }""",
    findings.Unfinished: """var bad: bool
        role A {
          var load: 0..2
          var served: 0..2
          var stage: 0..2
          action admit when served < 2 { load += 1; served += 1; bad := load == 2 }
          timeout finish when load > 0 { load -= 1; stage += 1; if stage == 2 { LATER } }
        }
        invariant p { not bad }""",
    findings.Neglect: """var bad: bool
        role A {
          timer lease: 0..2 = 2
          var holds: bool = true
          process { holds := false; await lease == 0; LATER }
        }
        invariant p { not (bad or A.holds and A.lease == 0) }""",
}
HARMLESS, RISKY = "skip", "either { skip } or { bad := true }"


def explain(kind, later):
    job = load_text(f"spec s\n{SPECS[kind].replace('LATER', later)}")
    trace = check(job, Options(("p",), engine="python", threads=1)).result("p").trace
    (finding,) = [one for one in trace.findings if isinstance(one, kind)]
    return job, state_causes(replace(trace, findings=(finding,), causes=()))


def find_conclusion(trace):
    (found,) = [one for one in (WOULD, COULD) for text in trace.causes if text.endswith(one)]
    return found


@pytest.mark.parametrize("kind", SPECS, ids=lambda kind: kind.__name__)
def test_a_change_that_always_helps_would_have_avoided_the_violation(kind):
    job, trace = explain(kind, HARMLESS)
    assert find_conclusion(trace) == WOULD
    assert list_differences(job, trace) == []


@pytest.mark.parametrize("kind", SPECS, ids=lambda kind: kind.__name__)
def test_a_change_that_depends_on_a_later_choice_only_could_have(kind):
    job, trace = explain(kind, RISKY)
    assert find_conclusion(trace) == COULD
    assert list_differences(job, trace) == []
    (finding,) = trace.findings
    false = replace(finding, alternative=replace(finding.alternative, is_certain=True))
    (difference,) = list_differences(
        job, state_causes(replace(trace, findings=(false,), causes=()))
    )
    assert difference.endswith("the violation still occurs after another choice")


def test_each_answer_to_a_call_is_tried():
    text = SPECS[findings.Failure].replace("== none", "!= some(true)").replace("LATER", HARMLESS)
    text = text.replace("return true", "either { return true } or { return false }")
    trace = check(load_text(text), Options(("p",), engine="python")).result("p").trace
    assert find_conclusion(trace) == COULD


@pytest.mark.parametrize(("later", "verb"), [(HARMLESS, "avoids"), (RISKY, "could avoid")])
def test_a_picture_claims_as_much_as_the_text(later, verb):
    _, trace = explain(findings.Failure, later)
    assert f"without this failure, the run {verb} the violation" in trace.render("svg")


def test_an_incomplete_search_claims_only_could(monkeypatch):
    monkeypatch.setattr(certainty, "TRANSITIONS", 2)
    assert find_conclusion(explain(findings.Failure, HARMLESS)[1]) == COULD


@pytest.mark.parametrize("kind", [findings.Race, findings.Reversal], ids=lambda kind: kind.__name__)
def test_a_wide_choice_that_is_only_sampled_leaves_could(kind):
    """The samples of the first choice lack the one value with which the second step goes wrong."""
    text = (
        SPECS[kind].replace("LATER", "armed := true")
        + """
        var armed: bool
        var amount: 0..1000000000
        action draw(n in 1..1000000000) when armed and amount == 0 { amount := n }
        action spoil when amount == 777777 { bad := true }"""
    )
    trace = check(load_text(text), Options(("p",), threads=1)).result("p").trace
    assert any(isinstance(one, kind) for one in trace.findings)
    assert not [sentence for sentence in trace.causes if sentence.endswith(WOULD)]


def test_the_search_ends_at_the_first_state_whose_steps_are_only_sampled(monkeypatch):
    """Z3 finds the samples anew for each state, so the test counts the states."""
    text = """const FIXED = false
        type I64 = -(2**63)..2**63 - 1
        fun wrap(x: -(2**64)..2**64): I64 = (x + 2**63) mod 2**64 - 2**63
        fun rem(a: I64, n: 1..1000): -999..999 = if a >= 0 then a mod n else -((-a) mod n)
        var shard: -999..999 = 0
        action route(hash in I64, n in 1..1000) {
          shard := if FIXED then hash mod n else rem(wrap(if hash < 0 then -hash else hash), n)
        }
        invariant p { shard >= 0 }"""
    find, states = SampledMachine._find_witnesses, set()
    monkeypatch.setattr(
        SampledMachine,
        "_find_witnesses",
        lambda self, state: states.add(state) or find(self, state),
    )
    trace = check(load_text(text), Options(("p",), threads=1)).result("p").trace
    assert find_conclusion(trace) == COULD
    assert len(states) <= 8


def test_the_work_of_the_solver_counts_against_the_budget_of_a_sampled_machine():
    _, trace = explain(findings.Reversal, HARMLESS)
    budget = Budget(trace.execution.system, is_sampled=True)
    budget.follow()
    add_work(SOLVING + 1)
    with pytest.raises(Spent):
        budget.follow()
