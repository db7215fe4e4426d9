"""The laws on saved mismatches and scenarios cover every standard component and every fault."""

from random import Random

import pytest

from dsmc.drive.tester import PERFORMABLE
from dsmc.ir.faults import FAULTS
from tests.support.laws.components import list_instances, set_budget
from tests.support.laws.law import AGREES
from tests.support.laws.saving import recheck_scenario, replay_mismatches
from tests.support.laws.subject import Spec, open_subject
from tests.support.specs.components import CASES, USES

#: Without a fault, the receiver gets both numbers in order and in time.
PAIR = """network fifo
const STEP: 1..2 = 1
message Put(n: 1..2)
role A {
  var failed: bool
  process { try { call: send Put(STEP) to B } catch { failed := true }; send Put(2) to B }
}
role B {
  var got: seq<1..2, 3>
  on Put(n) when got.len < 3 { got += n }
  action forget when got.len == 3 { got := [] }
}
eventually always works { B.got == [1, 2] and not A.failed }
"""
TIMED = """network unordered delay at most 1
message Put
role A { start { send Put to B } }
role B { clock now: 0..3; var got: bool; on Put { got := true } }
invariant works { B.now < 2 or B.got }
"""
PUNCTUAL = """role B { timer t: 0..1 = 1; var done: bool; punctual process { done := true } }
invariant works { B.t > 0 or B.done }
"""
TARGETS = {
    **dict.fromkeys(
        ("crash", "restart", "outage", "slow", "pause", "omit receive", "byzantine"), "B"
    ),
    **dict.fromkeys(("fail", "lose reply of"), "call"),
    "omit send": "A",
    "cascade": "B over 1",
    "misconfigure": "STEP in 1..2",
    "mutate": "forget",
}
CLOCKS = """role A[2] { clock now: 0..2 }
invariant works { A.1.now == A.2.now }
"""
DESIGNS = {"delay": TIMED, "flap": TIMED, "drift": CLOCKS, "pause": PUNCTUAL}


def write_faulty(fault):
    return f"{DESIGNS.get(fault, PAIR)}faults {{ {fault} {TARGETS.get(fault, '')} at most 1 }}"


def write_user(component):
    if component not in CASES:
        design = USES[component].replace("BODY", "skip")
        return design + "\nfaults { restart A at most 1 }\ninvariant works { A.1.up }"
    text = CASES[component][1] + "invariant works { not is_done() }"
    with open_subject(Spec(component, text)) as subject:
        return set_budget(text, *list_instances(subject), 1)


def apply_law(law, text, **options):
    with open_subject(Spec("one", text)) as subject:
        assert set(law(subject, Random(0), **options)) == {AGREES}


@pytest.mark.parametrize("fault", PERFORMABLE)
def test_a_mismatch_keeps_each_fault(fault):
    apply_law(replay_mismatches, write_faulty(fault), runs=10)


@pytest.mark.parametrize("fault", FAULTS)
def test_a_scenario_keeps_each_fault(fault):
    with open_subject(Spec("faultless", DESIGNS.get(fault, PAIR))) as subject:
        assert subject.verdicts["works"] == "holds"
    apply_law(recheck_scenario, write_faulty(fault))


@pytest.mark.parametrize("component", USES)
def test_both_keep_the_failures_of_each_component(component):
    apply_law(replay_mismatches, write_user(component), runs=20)
    apply_law(recheck_scenario, write_user(component))
