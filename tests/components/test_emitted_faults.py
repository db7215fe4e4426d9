"""`emit fault`, the interrupts of statements that wait, and the duplicates of a queue."""

import pytest

from dsmc.base.diagnostics import Mistakes
from tests.support.common import words
from tests.support.laws.components import list_instances, set_budget
from tests.support.laws.subject import Spec, open_subject
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.results import list_needs, list_violated
from tests.support.specs.components import CASES, PROPERTIES

#: Only the component can open the gate for which the process waits.
GATE = """component Gate {
  shared var is_open: bool = false
  atomic proc force() { emit WORD "force the gate"; is_open := true }
  CODE
}
role R { use gate: Gate; process { await gate.is_open } }
quiescent rests_open { gate.is_open }
eventually opens { gate.is_open }
invariant stays_closed { not gate.is_open }
"""
#: An unlimited fault may strike every attempt.
ATTEMPTS = """component Flaky {
  var done: bool = false
  CODE
}
role R { use flaky: Flaky }
eventually succeeds { R.1.flaky.done }
"""
WAITS = """import "std/rpc.dsm"
import "std/database.dsm"
use rpc: RemoteCall<User, Leader, bool, bool> { const CANCELLATIONS = 1; const CALLS = 1 }
message Ask
message Vote
role User { process { rpc.call(Leader.1, true) } }
role Voter[2] { on Ask { reply Vote } }
"""
QUORUM = """role Leader {
  var gave_up: bool
  on rpc.serve(_, _) {
    broadcast Ask to Voter
    loop { try { votes: receive 2 of Vote { break } } catch { if gave_up { skip }; gave_up := true } }
    return true
  }
}
reachable midway { Leader.1.gave_up and network.len == 1 and Ask in network }
reachable labelled { Leader.1.at(votes) and not Leader.1.gave_up and network.len == 1 }
"""
LOCKED = """use db: Database<0..0, bool>
role Holder { process { db.begin(); db.write(0, true) } }
role Leader { on rpc.serve(_, _) { writing: db.write(0, false); return true } }
quiescent leaves { not Leader.1.at(writing) }
"""
QUEUE = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..2> { const TIMEOUTS = 0; const CAPACITY = 4 }
role Api { on start { PUBLISH } }
role Worker {
  var runs: 0..4
  var done: set<1..2>
  var was_empty: bool
  on jobs.deliver(job) { atomic { runs := min(runs + 1, 4); done += job } }
  timeout look when runs > 0 and jobs.items() == [] { was_empty := true }
}
"""


def assert_reference_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


@pytest.mark.parametrize(
    "code",
    [
        "fair action a when not is_open { force() }",
        "timeout t { either { force() } or { skip } }",
        "process { try { await is_open } or { force() } }",
        "process { force() }",
        "message M; on start { send M to self }; on M { force() }",
        "timeout t { for n in 0..1 { if n == 1 { force(); return }; require not is_open } }",
    ],
)
@pytest.mark.parametrize("word", ["fault", "failure"])
def test_only_a_fault_is_neither_forced_nor_progress(checked, code, word):
    text = GATE.replace("CODE", code).replace("WORD", word)
    stuck = {"no_deadlock", "rests_open", "opens"} if word == "fault" else set()
    assert list_violated(checked(text)) == {"stays_closed", *stuck}
    assert_reference_agrees(text)


@pytest.mark.parametrize(
    ("code", "verdict"),
    [
        ('timeout t { either { done := true } or { emit fault "miss" } }', "violated"),
        ('timeout t { if not done { done := true; return }; emit fault "late" }', "holds"),
        (
            'process { loop { try { try { done := true } or { emit fault "miss" }; break } catch {} } }',
            "violated",
        ),
        (
            """var n: 0..2; hide n
            process { loop { try {
              try { done := true } or { require n < 2; n += 1; emit fault "miss" }; break
            } catch {} } }""",
            "holds",
        ),
    ],
)
def test_a_fault_without_a_budget_may_strike_every_attempt(checked, code, verdict):
    text = ATTEMPTS.replace("CODE", code)
    assert words(checked(text))["succeeds"] == verdict
    assert_reference_agrees(text)


def test_a_fault_keeps_its_name_in_scenarios_and_properties(checked):
    text = GATE.replace("CODE", "action a { force() }").replace("WORD", "fault")
    text += """scenario forced { R.1.gate.a; expect gate.is_open }
        invariant possible { enabled(R.1.gate.a) }"""
    verdicts = words(checked(text))
    assert (verdicts["forced"], verdicts["possible"]) == ("possible", "holds")
    assert_reference_agrees(text)


def test_a_violation_may_need_one_of_several_faults(checked):
    text = GATE.replace("CODE", "action a { force() }; shared on lose { is_open := true }")
    text = text.replace("WORD", "fault") + "faults { lose at most 1 }"
    whole, _ = list_needs(checked(text), "stays_closed")
    assert whole == "needs: at least one fault; stays_closed holds without any fault"


@pytest.mark.parametrize(
    ("code", "error"), [("start { force() }", "D540"), ("shared on repeat {}", "D405")]
)
def test_a_fault_that_cannot_take_effect_is_rejected(checked, code, error):
    with pytest.raises(Mistakes) as raised:
        checked(GATE.replace("CODE", code).replace("WORD", "fault"))
    assert [one.code for one in raised.value.diagnostics] == [error]


@pytest.mark.not_in_ci(but=["Topic-thread"])
@pytest.mark.parametrize("case", CASES)
def test_the_reference_agrees_on_the_faults_of_standard_components(case):
    with open_subject(Spec(case, CASES[case][1] + PROPERTIES)) as subject:
        (use,) = list_instances(subject)
        assert_reference_agrees(set_budget(subject.text, use, 1))


def test_a_quorum_can_be_interrupted_after_its_first_message(checked):
    verdicts = words(checked(WAITS + QUORUM))
    assert (verdicts["midway"], verdicts["labelled"]) == ("reachable", "reachable")
    assert_reference_agrees(WAITS + QUORUM)


def test_an_interrupted_quorum_starts_again(checked):
    text = """message Vote
        role Voter[2] { on start { send Vote to Leader } }
        role Leader {
          var broken: bool
          var passed: bool
          process { loop { try {
            try { receive 2 of Vote { passed := true; stop } } or { require not broken; broken := true }
          } catch {} } }
        }
        quiescent passes { Leader.1.passed }"""
    assert words(checked(text))["passes"] == "violated"
    assert_reference_agrees(text)


def test_a_statement_that_can_be_cancelled_keeps_its_label_while_it_waits(checked):
    assert words(checked(WAITS + LOCKED))["leaves"] == "violated"
    assert_reference_agrees(WAITS + LOCKED)


@pytest.mark.parametrize(
    ("items", "fault", "claim", "verdict"),
    [
        ("1", "at most 1", "invariant p { W.was_empty implies jobs.items() == [] }", "violated"),
        ("1", "", "invariant p { W.was_empty implies jobs.items() == [] }", "violated"),
        ("1", "at most 1", "invariant p { W.runs <= 2 }", "holds"),
        ("1", "at most 2 when W.runs == 0", "invariant p { W.runs <= 2 }", "violated"),
        ("1", "at most 2 when W.runs == 0", "invariant p { W.runs <= 3 }", "holds"),
        ("1", "", "invariant p { W.runs <= 3 }", "violated"),
        ("1 1", "at most 1 when W.runs == 0", "invariant p { W.runs <= 2 }", "violated"),
        ("1 1", "at most 1", "invariant p { jobs.items().len <= 2 }", "violated"),
        ("1 2", "", "eventually p { W.done == {1, 2} }", "holds"),
        ("1 2", "", "invariant p { W.runs == 4 implies 2 in W.done }", "violated"),
        ("1", "", "ltl p { eventually always jobs.items() == [] }", "violated"),
    ],
)
def test_duplicates_of_a_queue(checked, items, fault, claim, verdict):
    text = QUEUE.replace("PUBLISH", "; ".join(f"jobs.publish({n})" for n in items.split()))
    text += f"faults {{ duplicate jobs {fault} }}\n{claim}".replace("W.", "Worker.1.")
    report = checked(text)
    assert words(report)["p"] == verdict
    assert list_violated(report) <= {"p"}
    if items == "1":
        assert_reference_agrees(text)


@pytest.mark.parametrize("call", ["call_and_wait", "call_until_answered"])
def test_only_the_server_that_was_called_can_answer(checked, call):
    report = checked(f"""import "std/rpc.dsm"
        use rpc: RemoteCall<User, Server, bool, bool> {{ const CALLS = 1 }}
        role User {{ var answer: bool = true; process {{ answer := rpc.{call}(Server.1, true) }} }}
        role Server[2] {{ on rpc.serve(_, _) {{ return true }} }}
        faults {{ byzantine Server.2 }}
        invariant genuine {{ User.1.answer }}""")
    assert words(report)["genuine"] == "holds"


@pytest.mark.parametrize(
    "text",
    [
        """component Store {
          const ALLOW_WIPE = false
          var wiped: bool = false
          var scratch: bool = false
          hide scratch
          action wipe when ALLOW_WIPE { wiped := true }
        }
        role A { use store: Store }
        faults { mutate store.wipe at most 1 }
        invariant intact { not A.store.wiped }""",
        """import "std/database.dsm"
        use db: Database<bool, bool>
        role A { process { db.write(true, true) } }
        faults { mutate db.disconnect at most 1 }
        invariant intact { db.lost == {} }""",
    ],
    ids=["hidden", "standard"],
)
def test_mutate_runs_an_action_that_constants_turn_off(checked, text):
    assert checked(text).result("intact").word == "violated"
