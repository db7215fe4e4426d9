"""Where a crash or an outage may interrupt code, and what it leaves behind."""

from __future__ import annotations

import pytest

from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts

GREETING = """message Hello
role A {{ var ready: bool = false; on start {{ {code} }} }}
role B {{ var got: bool = false; on Hello {{ got := true }} }}
quiescent greeted {{ B.1.got }}"""


@pytest.mark.parametrize(
    ("code", "verdict"),
    [
        ("send Hello to B.1", "holds"),
        ("atomic { ready := true; send Hello to B.1 }", "holds"),
        ("ready := true; send Hello to B.1", "violated"),
        ("let b = B.1; send Hello to b", "violated"),
        ("if not ready { ready := true; send Hello to B.1 }", "violated"),
        ("broadcast Hello to B", "holds"),
    ],
)
@pytest.mark.parametrize("fault", ["restart", "outage"])
def test_an_interrupted_start_is_not_repeated(checked, code, verdict, fault):
    report = checked(GREETING.format(code=code), f"{fault} A at most 1")
    assert words(report)["greeted"] == verdict


#: The code of `on start`, and whether a crash can fall between a first statement and the send.
OPENINGS = [
    ("greet(B.1)", False),
    ("greet_twice(B.1, ready)", False),
    ("match some(B.1) { some(b) => { greet(b) } none => { skip } }", False),
    ("match (B.1, ready) { (b, _) => { send Hello to b } }", False),
    ("for b in B { greet(b) }", False),
    ("for n in 0..1 { for b in B { send Hello to b } }", False),
    ("while not ready { send Hello to B.1; ready := true }", False),
    ("skip; assert not ready; emit waking; greet(B.1)", False),
    ("for n in 0..1 { if n == 1 { greet(B.1) } }", True),
    ("if ready { ready := false }; greet(B.1)", True),
    ("if not ready { skip }; greet(B.1)", True),
    ("while ready { ready := false }; greet(B.1)", True),
    ("match some(ready) { some(_) => { skip } none => { skip } }; greet(B.1)", True),
    ("let (b, _) = (B.1, ready); greet(b)", True),
    ("greet(find())", True),
]


@pytest.mark.parametrize(("code", "is_lost"), OPENINGS)
def test_a_crash_before_the_first_statement_of_start_precedes_the_step(checked, code, is_lost):
    procedures = """proc greet(peer: B) { send Hello to peer }
    proc greet_twice(peer: B, unused: bool) { greet(peer); greet(peer) }
    proc find(): B { return B.1 }
    on start"""
    text = GREETING.format(code=code).replace("on start", procedures)
    text += "\nevent waking\nfaults { restart A at most 1 }"
    assert words(checked(text))["greeted"] == ("violated" if is_lost else "holds")
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


def test_a_restart_is_interrupted_before_its_first_effect(checked):
    text = """role R {
      var ready: bool = false
      stable crashes: 0..2 = 0
      stable recovered: bool = false
      on crash { crashes += 1 }
      on restart { ready := true; recovered := true }
    }
    invariant recovers { R.1.crashes == 2 implies R.1.recovered }"""
    assert words(checked(text, "restart R at most 2"))["recovers"] == "violated"


@pytest.mark.parametrize(
    ("code", "kept"),
    [
        ("log += 1; log := []", "[1]"),
        ("log += 1; log += 0; log := log[1..]", "[1, 0]"),
        ("log += 1; log := [0]", "[1]"),
        ("log += 1; log := []; log += 0", "[0]"),
        ("log += 0; sync; log += 1; log := []", "[0, 1]"),
    ],
)
@pytest.mark.parametrize("synced", [False, True])
def test_an_append_may_survive_an_unsynced_removal(checked, code, kept, synced):
    text = f"""role R {{
      buffered log: seq<0..1, 2> = []
      stable done: bool = false
      action work when not done {{ {code}; {"log := []; sync" if synced else "skip"}; done := true }}
    }}
    reachable survives {{ R.1.done and not R.1.up and R.1.log == {kept} }}"""
    found = words(checked(text, "crash R at most 1"))["survives"]
    assert found == ("unreachable" if synced else "reachable")


@pytest.mark.parametrize(
    ("prop", "verdict"),
    [
        ("transition p { R.1.saved and not old(R.1.saved) implies R.1.up }", "violated"),
        ("p: R.1.saved leads to R.1.saved and R.1.up", "violated"),
        ("explore while not R.1.dirty; reachable p { R.1.saved }", "reachable"),
    ],
)
def test_a_crash_after_the_last_effect_can_be_observed(checked, prop, verdict):
    text = f"""role R {{
      stable saved: bool = false
      var dirty: bool = false
      action save {{ saved := true; dirty := true }}
    }}
    {prop}"""
    assert words(checked(text, "crash R at most 1"))["p"] == verdict


def test_a_receiver_crashes_between_two_synchronous_messages(checked):
    text = """network synchronous
    message M
    role A { on start { send M to B.1; send M to B.1 } }
    role B { stable count: 0..2 = 0; on M { count += 1 } }
    invariant even { B.1.count != 1 }"""
    assert words(checked(text, "crash B at most 1"))["even"] == "violated"


@pytest.mark.parametrize(
    ("condition", "claim"),
    [
        ("when A.1.sent", "invariant p { A.1.sent implies B.1.got }"),
        ("", "transition p { (A.1.sent != old(A.1.sent) and old(B.1.up)) implies B.1.got }"),
    ],
)
def test_a_receiver_crashes_on_taking_a_synchronous_message(checked, condition, claim):
    text = f"""network synchronous
    message M
    role A {{ var sent: bool = false; on start {{ sent := true; send M to B.1 }} }}
    role B {{ stable got: bool = false; on M {{ got := true }} }}
    {claim}"""
    assert words(checked(text, f"crash B at most 1 {condition}"))["p"] == "violated"


@pytest.mark.parametrize(
    ("trigger", "sender"),
    [("on start", ""), ("on Write", "start { broadcast Write to Disk }"), ("action write", "")],
)
@pytest.mark.parametrize(
    ("faults", "verdict"),
    [("outage Disk at most 1", "violated"), ("outage Disk at most 1 between steps", "holds")],
)
def test_an_outage_interrupts_every_node(checked, trigger, sender, faults, verdict):
    text = f"""message Write
    role Client {{ {sender} }}
    role Disk[3] {{
      stable data: bool = false
      stable checksum: bool = false
      {trigger} {{ data := true; checksum := true }}
    }}
    invariant intact {{ exists d in Disk: d.data == d.checksum }}
    transition together {{ (exists d in Disk: old(d.up) and not d.up) implies forall d in Disk: not d.up }}"""
    found = words(checked(text, faults))
    assert (found["intact"], found["together"]) == (verdict, "holds")


def test_an_outage_interrupts_one_step_of_each_node(checked):
    text = """role R[2] {
      stable begun: 0..3 = 0
      stable ended: 0..3 = 0
      action work when begun < 3 { begun += 1; ended += 1 }
    }
    invariant one_each { forall r in R: r.begun <= r.ended + 1 }
    reachable both { forall r in R: r.begun > r.ended }"""
    found = words(checked(text, "outage R at most 1"))
    assert (found["one_each"], found["both"]) == ("holds", "reachable")


@pytest.mark.parametrize(
    ("budget", "goal"),
    [(2, "R.1.before == 2 and R.1.after == 3"), (1, "R.1.before == 1 and R.1.after == 2")],
)
def test_a_node_is_misconfigured_at_any_time(checked, budget, goal):
    text = f"""const Q = 1
    role R {{
      stable before: 0..3 = 0
      stable after: 0..3 = 0
      on crash {{ before := Q }}
      on restart {{ after := Q }}
    }}
    reachable switched {{ {goal} }}"""
    faults = f"misconfigure Q in 1..3 at most {budget}; restart R at most 1"
    assert words(checked(text, faults))["switched"] == "reachable"


def test_a_crash_after_a_receipt_can_be_observed(checked):
    text = """message M
    role A { start { send M to B.1 } }
    role B { on M { skip } }
    transition received { network.len < old(network.len) implies B.1.up }"""
    assert words(checked(text, "restart B at most 1"))["received"] == "violated"


def test_a_crash_does_not_separate_a_statement_from_its_program_counter(checked):
    text = """role A { stable x: bool; process { before: x := true; after: await false } }
    invariant early { A.1.x implies A.1.up }"""
    assert words(checked(text, "crash A when self.at(before)"))["early"] == "holds"
    text += "\ntransition together { A.1.x != old(A.1.x) implies A.1.at(after) }"
    assert words(checked(text, "crash A"))["together"] == "holds"


@pytest.mark.parametrize("declared", [2, 86_400_000])
@pytest.mark.parametrize(
    "values", ["{100, 9_000}", "{9_000}", "LEASES", "{n * 4_500 for n in 1..2}", "8_999..9_000"]
)
def test_misconfigure_takes_real_durations(checked, declared, values):
    text = f"""const LEASE = {declared}
    const LEASES = {{9_000, 3_600_000}}
    role R {{ var granted: 0..86_400_000 = 0; action grant {{ granted := LEASE }} }}
    reachable listed {{ R.granted == 9_000 }}
    reachable unlisted {{ R.granted == 5_000 }}"""
    found = words(checked(text, f"misconfigure LEASE in {values} at most 1"))
    assert (found["listed"], found["unlisted"]) == ("reachable", "unreachable")
