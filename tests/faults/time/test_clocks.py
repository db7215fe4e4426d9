"""Physical clocks: time passes for all, and some clocks drift."""

from __future__ import annotations

from collections.abc import Callable

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Report
from tests.support.common import size, words

Checked = Callable[..., Report]

PLAIN = """spec clocks
role A[2] { clock now: 0..3 }
role B { clock now: 0..2 }
reachable end { forall a in A: a.now == 3 }
reachable apart { exists a in A, b in A: a.now == b.now + 1 }
reachable far { exists a in A, b in A: a.now == b.now + 2 }
quiescent over { B.1.now == 2 and forall a in A: a.now == 3 }
eventually late { A.1.now == 3 }
"""


@pytest.mark.parametrize(
    ("faults", "apart", "far"),
    [
        ("", "unreachable", "unreachable"),
        ("drift at most 1", "reachable", "unreachable"),
        ("drift at most 2", "reachable", "reachable"),
        ("drift", "reachable", "reachable"),
        ("crash A", "unreachable", "unreachable"),
    ],
)
def test_clocks(checked: Checked, faults: str, apart: str, far: str) -> None:
    """They come to their end in any case; a shorter one holds up no other."""
    assert words(checked(PLAIN, faults)) == {
        "end": "reachable", "apart": apart, "far": far, "over": "holds", "late": "holds"
    }  # fmt: skip


def test_one_step_for_all(checked: Checked) -> None:
    assert size(checked(PLAIN)) == (4, 3)


def test_a_clock_that_drifts_by_itself(checked: Checked) -> None:
    """Only the other role's clocks do, and never further than they may from these."""
    text = PLAIN.replace("role B { clock now: 0..2 }", "role B { clock now: 0..3 drift at most 1 }")
    text += (
        "reachable behind { A.1.now == B.1.now + 1 }\nreachable lost { A.1.now == B.1.now + 2 }\n"
    )
    found = words(checked(text.replace("B.1.now == 2 and", "B.1.now == 3 and")))
    assert (found["apart"], found["behind"], found["lost"]) == (
        "unreachable",
        "reachable",
        "unreachable",
    )


APART = """spec apart
role A { clock now: 0..3 }
role B { clock now: 5..8 }
role C { clock now: 2..5 DRIFT }
reachable in_step { A.1.now == 1 and B.1.now == 6 and C.1.now == 3 }
reachable one_off { C.1.now - 2 == A.1.now + 1 }
reachable two_off { C.1.now - 2 == A.1.now + 2 or A.1.now == C.1.now }
"""


@pytest.mark.parametrize(("drift", "faults"), [("drift at most 1", ""), ("", "drift at most 1")])
def test_clocks_that_start_apart_go_on(checked: Checked, drift: str, faults: str) -> None:
    """Their times differ by more than the drift, so it limits the difference of their ticks."""
    found = words(checked(APART.replace("DRIFT", drift), faults))
    assert found == {"in_step": "reachable", "one_off": "reachable", "two_off": "unreachable"}


TWINS = "role A[2] { clock now: 0..2 }\n"
#: Each has a property `p` that only a run without the fault violates.
WITHOUT_DRIFT = {
    "liveness": TWINS + "eventually p { A.1.now != A.2.now }",
    "transition": TWINS + "transition p { A.1.now == old(A.1.now) or A.2.now == old(A.2.now) }",
    "explore while": TWINS + "explore while A.1.now == A.2.now\ninvariant p { A.1.now < 2 }",
    "enabled": """role A[2] { clock now: 0..1; var on_time: bool = false
          action look when now == 0 { on_time := true } }
        eventually p { enabled(A.1.look) != enabled(A.2.look) }""",
    "next": """role A[2] { clock now: 0..1; var seen: bool = false
          timeout look when now == 1 and not seen { seen := true } }
        ltl p { not next next next (A.1.seen and A.2.seen) }""",
    "two clocks": """role A { clock a: 0..1; clock b: 0..1; var done: bool = false
          deadline act when not done and a + b > 0 { done := true } }
        invariant p { A.1.a + A.1.b == 2 implies A.1.done }""",
    "synchronous": """message Ping synchronous
        role A[2] { clock now: 0..1; var got: bool = false
          on Ping when now == 1 { got := true }
          punctual process { pick peer in others; send Ping to peer } }
        invariant p { A.1.now + A.2.now == 2 implies A.1.got or A.2.got }""",
    "deadlines in turn": """role A[2] { clock now: 0..1; var due: bool = false; var seen: bool = false
          action ask when not due { due := true }
          deadline act when due { due := false }
          timeout look when now == 1 and not seen { seen := true } }
        eventually p { A.1.seen }""",
    "declared limit": """role A { clock now: 2..6 }
        role B { clock now: 0..5 drift at most 2 }
        invariant p { A.1.now < 6 implies B.1.now <= A.1.now }""",
}


@pytest.mark.parametrize("name", WITHOUT_DRIFT)
def test_drift_removes_no_run(checked: Checked, name: str) -> None:
    assert words(checked(WITHOUT_DRIFT[name], "drift at most 1"))["p"] == "violated"


def test_drift_keeps_the_run_of_a_deadline_with_a_synchronous_send(checked: Checked) -> None:
    """Time waits for a node's deadline only once the other's clock lets it run without a fault."""
    text = """message Ping synchronous
        role A[2] { clock now: 0..1; var sent: bool = false
          on Ping { try { check: atomic { require now == 1 } } catch { } }
          deadline act(peer in others) when not sent { sent := true; send Ping to peer } }
        invariant p { A.1.now + A.2.now == 2 implies A.1.sent or A.2.sent }"""
    assert words(checked(text, "fail check; drift at most 1"))["p"] == "violated"


@pytest.mark.parametrize("drift", ["", "drift at most 1"])
def test_drift_forces_no_tick_beyond_the_declared_limit(checked: Checked, drift: str) -> None:
    """The deadlines can hold the clock of A at 0 forever. Only the fault then lets B reach 2."""
    text = """role A { clock now: 0..3 drift at most 1; var due: set<1..2> = {1}
          action ask(task in 1..2) when task not in due { due := due union {task} }
          deadline act(task in 1..2) when task in due { due := due minus {task} } }
        eventually forced { B.1.now == 2 }
        eventually owed { B.1.now == 1 }
        reachable allowed { B.1.now == 2 and A.1.now == 0 }
        """
    found = words(checked(text + f"role B {{ clock now: 0..3 {drift} }}", "drift at most 2"))
    assert (found["forced"], found["owed"], found["allowed"]) == ("violated", "holds", "reachable")


def test_time_passes_where_the_declared_drifts_allow_no_tick(checked: Checked) -> None:
    """That is so if the clocks of A show 0 and 2, and that of B shows 1."""
    text = """role A[2] { clock now: 0..3 }
        role B { clock now: 0..3 drift at most 1; var done: bool = false
          deadline act when now == 3 and not done { done := true } }
        eventually ends { B.1.done }"""
    assert words(checked(text, "drift at most 2"))["ends"] == "holds"


def test_time_does_not_stand_still_once_drifting_clocks_have_ended(checked: Checked) -> None:
    report = checked(WITHOUT_DRIFT["liveness"], "drift at most 1")
    assert "D815" not in [warning.code for warning in report.warnings]


def test_a_scenario_may_tick_all_clocks_under_drift(checked: Checked) -> None:
    text = TWINS + "scenario both { tick A.1; expect A.2.now == 1 }"
    assert words(checked(text, "drift at most 1")) == {"both": "possible"}


def test_drift_adds_single_ticks_to_the_common_one(checked: Checked) -> None:
    text = TWINS + "invariant near { A.1.now <= A.2.now + 1 }\neventually up { A.1.up }"
    assert size(checked(text, "drift at most 1")) == (7, 14)


LEASE = """spec lease
message Grant(until: 0..6)
role Server {
  clock now: 0..6
  var until: 0..6 = 0
  action grant(h in Holder) when now < 5 and now >= until + MARGIN {
    until := now + 2
    send Grant(until) to h
  }
}
role Holder[2] {
  clock now: 0..6
  var mine: 0..6 = 0
  on Grant(until) { mine := until }
}
invariant one { forall a in Holder, b in Holder where a != b: not (a.mine > a.now and b.mine > b.now) }
"""


@pytest.mark.parametrize(("margin", "one"), [(0, "violated"), (1, "holds")])
def test_a_lease_needs_a_margin(checked: Checked, margin: int, one: str) -> None:
    """As much as clocks may differ."""
    text = LEASE.replace("MARGIN", str(margin))
    assert words(checked(text))["one"] == "holds"
    report = checked(text, "drift at most 1")
    assert words(report)["one"] == one
    for result in report.results:
        if result.trace is not None:
            (need,) = result.trace.needs
            assert need.text == "needs: a clock drift; one holds without clock drift"


@pytest.mark.parametrize(
    ("text", "said"),
    [
        ("role A { clock now: bool }", "needs an integer range"),
        ("role A { clock now: 0..3\n  action go { now := 1 } }", "only the environment advances"),
        ("role A {}\nfaults { drift at most 1 }", "requires a role with a clock"),
    ],
)
def test_mistakes(checked: Checked, text: str, said: str) -> None:
    with pytest.raises(Mistakes, match=said):
        checked(f"spec wrong\n{text}\n")


@pytest.mark.parametrize(
    "code",
    [
        "clock now: 0..1; clock other: 0..1 drift at most 1; deadline act when not done { done := true }",
        "clock now: 0..1; on 1 of Vote { done := true }",
        "clock now: 0..1 drift at most 1; on 1 of Vote { done := true }",
    ],
)
def test_a_node_holds_back_each_of_its_clocks(checked, code):
    send = "send Vote to R.1" if "Vote" in code else "skip"
    text = f"""
    message Vote synchronous counted
    role Voter {{ start {{ {send} }} }}
    role R {{ var done: bool = false; {code} }}
    invariant timely {{ R.1.now == 1 implies R.1.done }}
    reachable later {{ R.1.now == 1 }}
    """
    assert set(words(checked(text)).values()) == {"holds", "reachable"}


@pytest.mark.parametrize(("delays", "verdict"), [(1, "holds"), (2, "violated")])
def test_a_timely_message_forces_a_delayed_one_through_a_fifo_link(checked, delays, verdict):
    text = f"""message Beat
    network fifo delay at most 1
    role Sender {{ timer period: 0..2
      deadline beat when period == 0 {{ send Beat to Monitor; period := 2 }} }}
    role Monitor {{ timer patience: 0..6 = 6; on Beat {{ patience := 6 }} }}
    faults {{ delay at most {delays} }}
    invariant accurate {{ Monitor.patience > 0 }}"""
    assert checked(text).result("accurate").word == verdict
