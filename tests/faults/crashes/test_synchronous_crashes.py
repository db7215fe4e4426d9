"""A crash around a synchronous send runs no part of a disabled step, and splits no `atomic` block."""

import pytest

from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts

EXCHANGE = """network synchronous
message Ask
message Grant
var closed: bool = false
role A {{
  stable debit: bool = false
  stable credit: bool = false
  stable seen: 0..2 = 0
  action move when not debit {{ {move} }}
  on Grant when not closed {{ seen := 1; seen := 2 }}
}}
role B[2] {{
  stable touched: bool = false
  {handler}
}}
faults {{ {faults} }}
invariant kept {{ {kept} }}
"""
ASK = "debit := true; send Ask to B.1"
TELL = "debit := true; broadcast Ask to B"
GRANT = "on Ask { touched := true; reply Grant }"
#: A send to a node that is down is dropped, which enables the step.
UNTOUCHED = "(B.1.up implies not A.debit) and A.seen == 0 and not B.1.touched and not B.2.touched"

#: For each step that can never run: its code, the handler, and the faults.
DISABLED = {
    "guard": (ASK, "on Ask when closed { skip }", "crash A at most 1"),
    "body": (ASK, "on Ask { touched := true; require false }", "crash A, B at most 2"),
    "reply": (ASK, "on Ask { touched := true; closed := true; reply Grant }", "crash A, B"),
    "second send": (
        f"{ASK}; send Ask to B.1",
        "on Ask when not touched { touched := true }",
        "crash A",
    ),
    "one receiver": (TELL, "on Ask when self == B.1 { touched := true }", "crash A at most 1"),
    "node order": (
        TELL,
        "on Ask when self == B.1 or not closed { touched := true; closed := true }",
        "crash A at most 1",
    ),
    "crash in the reply": (f"{ASK}; require closed", GRANT, "crash A at most 1"),
    "outage": (f"{TELL}; require closed", GRANT, "outage A at most 1"),
}
#: The same for steps that can run, with a state that only their interruption reaches.
INTERRUPTED = {
    "accepted": (ASK, "on Ask when not closed { touched := true }", "A.debit and not B.1.touched"),
    "crash in the reply": (f"{ASK}; require seen == 2; credit := true", GRANT, "A.seen == 1"),
    "other order": (
        f"{TELL}; require closed",
        "on Ask when not closed { touched := true; closed := self == B.2 }",
        "B.2.touched and not B.1.touched",
    ),
    "after atomic": (f"atomic {{ credit := true }}; {ASK}", GRANT, "A.seen == 1"),
}


def decide(checked, text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
    return words(checked(text))["kept"]


@pytest.mark.parametrize("name", DISABLED)
def test_a_disabled_step_does_not_begin(checked, name):
    move, handler, faults = DISABLED[name]
    text = EXCHANGE.format(move=move, handler=handler, faults=faults, kept=UNTOUCHED)
    assert decide(checked, text) == "holds"


@pytest.mark.parametrize("name", INTERRUPTED)
def test_an_enabled_step_can_be_interrupted(checked, name):
    move, handler, state = INTERRUPTED[name]
    text = EXCHANGE.format(move=move, handler=handler, faults="crash A", kept=f"not ({state})")
    assert decide(checked, text) == "violated"


@pytest.mark.parametrize(
    ("faults", "kept", "verdict"),
    [
        ("restart A at most 1", "A.debit == A.credit and A.seen != 1", "holds"),
        ("outage A at most 1", "A.debit == A.credit and A.seen != 1", "holds"),
        ("crash A, B at most 1", "B.1.touched implies A.seen == 2", "violated"),
    ],
)
def test_only_other_nodes_crash_during_an_atomic_block(checked, faults, kept, verdict):
    move = f"atomic {{ {ASK}; credit := true }}"
    text = EXCHANGE.format(move=move, handler=GRANT, faults=faults, kept=kept)
    assert decide(checked, text) == verdict


PEERS = """message Ask synchronous
role P[2] {{
  stable debit: bool = false
  stable credit: bool = false
  stable seen: 0..2 = 0
  action move(p in P) when not debit {{ atomic {{ debit := true; send Ask to p; credit := true }} }}
  on Ask {{ seen := 1; seen := 2 }}
}}
faults {{ {fault} P at most 1 }}
invariant kept {{ forall p in P: {kept} }}
"""


@pytest.mark.parametrize(
    ("fault", "kept", "verdict"),
    [
        ("crash", "p.debit == p.credit", "holds"),
        ("crash", "p.seen != 1", "violated"),
        ("outage", "p.debit == p.credit and p.seen != 1", "holds"),
    ],
)
def test_a_peer_crashes_during_an_atomic_block_only_alone(checked, fault, kept, verdict):
    assert decide(checked, PEERS.format(fault=fault, kept=kept)) == verdict


def test_a_chain_that_is_tried_keeps_its_length(checked):
    text = """message Token(hops: 0..7) synchronous
    role P[2] {
      stable passed: 0..7 = 0
      action go when self == P.1 and passed == 0 { send Token(1) to P.2 }
      on Token(hops) from p when hops > passed {
        passed := hops
        if hops < 7 { send Token(hops + 1) to p }
      }
    }
    faults { crash P at most 1 }
    reachable last { P.2.passed == 7 }
    invariant kept { P.1.passed < 7 }"""
    assert words(checked(text)) == {"last": "reachable", "kept": "holds"}


def test_a_trace_shows_no_value_that_was_only_tried(run_dsmc, spec):
    move, handler, state = INTERRUPTED["crash in the reply"]
    text = EXCHANGE.format(move=move, handler=handler, faults="crash A", kept=f"not ({state})")
    output = run_dsmc("check", spec(text)).output
    changes = output.replace("; ", "\n")
    assert "seen: 0 → 1\n" in changes
    assert "touched: false → true\n" in changes
