"""Following a remedy removes its refusal, and no remedy asks for what the source has."""

from typing import NamedTuple

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.checker.api import check
from dsmc.checker.explanations.advice.refusals import list_declined, list_declined_delays
from dsmc.reduce.declined import Remedy
from tests.support.specs.reductions import REFUSALS


class Edit(NamedTuple):
    """A spec that gets a remedy, and the replacement that follows it."""

    remedy: Remedy
    text: str
    old: str
    new: str


COUNTER = """
var n: 0..999 = 0
action grow when n < 2 { n += 1 }
invariant small { n != 950 }"""
PING = """message M
role A { start { broadcast M to B } }
role B[2] { var got: bool = false; on M { got := true } }
"""
AT_REST = PING + "quiescent q { n > 0 or B.1.got }\n"
LIVE = PING + "eventually e { B.1.got or n < 999 }\n"
RETRY = """role C { var done: bool = false; var tries: 0..2 = 0
  timeout ask when not done { send Ask to S }
  on Answer { done := true } }
message Ask fair
message Answer fair
role S { stable seen: bool = false; on Ask { seen := true; reply Answer } }
eventually e { C.done or n == 999 }
"""
TIMED = "role A { timer a: 0..99 = 99; timer b: 0..99 = 97; var o: option<0..9> = some(1) }\n"
VOTERS = """message Vote(v: bool)
role S[3] { process { pick v in bool; send Vote(v) to C } }
invariant i { C.won or n < 999 }
"""
CALLS = """message Ask(id: 0..3)
message Answer(id: 0..3)
role C { var id: 0..3 = 0; var ok: bool = false
  timeout ask { id := (id + 1) mod 4; ok := false; send Ask(id) to S }
  on Answer(i) { if i == id { ok := true } } }
role S { var odd: bool = false; on Ask(i) { odd := not odd; reply Answer(i) } }
invariant i { C.ok or S.odd or n < 999 }
"""
EDITS = [
    Edit(Remedy.PLAIN_FAULT, PING + "faults { crash B at most 1 when n > 1 }", "when n > 1", ""),
    Edit(Remedy.PLAIN_FAULT, AT_REST + "faults { lose at most 1 when n > 1 }", "when n > 1", ""),
    Edit(Remedy.ANY_NODE, PING + "faults { lose when n > 1; crash B.2 at most 1 }", "B.2", "B"),
    Edit(Remedy.ANY_NODE, PING + "faults { byzantine B.2 }", "B.2", "B"),
    Edit(Remedy.BOUND_FAULT, AT_REST + "faults { lose }", "lose", "lose at most 1"),
    Edit(Remedy.BOUND_FAULT, LIVE + "faults { restart B }", "restart B", "restart B at most 1"),
    Edit(Remedy.BOUND_STEP, RETRY + "faults { lose }", "not done {", "tries < 2 { tries += 1;"),
    Edit(Remedy.SIMPLE_FORMULA, "ltl e { n < 950 until n < 999 }", "n < 950 until", "eventually"),
    Edit(Remedy.GUARDS, LIVE + "explore while n < 901", "explore while n < 901", ""),
    Edit(
        Remedy.CORRECT_NODES,
        PING.replace("var got", "ghost got")
        + "faults { byzantine B at most 1 }\ninvariant i { B.1.got or n < 999 }",
        "i { ",
        "i { not B.1.up or ",
    ),
    Edit(
        Remedy.FIXED_SKEW,
        "role A { timer a: 0..99; start { a := 98 } }\nfaults { drift at most 1 }",
        "a := 98 } }\nfaults { drift at most 1 }",
        "pick ttl in 97..99; a := ttl } }",
    ),
    Edit(Remedy.OWN_TIMER, TIMED + "eventually e { A.a * A.a == 4 }", "A.a * A.a == 4", "A.b == 0"),
    Edit(
        Remedy.OTHER_STEPS,
        TIMED + "transition t { A.a >= old(A.a) - 1 }",
        "t { ",
        "t { n != old(n) implies ",
    ),
    Edit(Remedy.DEFINED, TIMED + "eventually e { A.o? > A.a }", "A.o?", "A.o != none and A.o?"),
    Edit(Remedy.ONLY_VERDICT, TIMED + "model m { expect states 9 }", "states 9", "all hold"),
    Edit(Remedy.FRESH_NUMBER, CALLS, "{ id := (id + 1) mod 4", "when id < 3 { id += 1"),
    Edit(
        Remedy.NO_WAIT,
        """message M
        role A { process { send M to self; receive { M { skip } } } }
        no deadlock""",
        "M { skip }",
        "M { skip } timeout { skip }",
    ),
    Edit(
        Remedy.FIRE_ONCE,
        VOTERS.replace("bool)", "bool) counted")
        + """role C { var won: bool = false; var lost: bool = false
          on 2 of Vote(true) from S { won := not won }
          on 2 of Vote(false) from S when not lost { lost := true } }""",
        "S { won",
        "S when not won { won",
    ),
    Edit(
        Remedy.PLAIN_TALLY,
        VOTERS
        + """role C { var won: bool = false; var votes: set<S> = {}
          process { skip; open: await won }
          on Vote(true) from s when self.at(open) { votes += s }
          action decide when votes.len >= 2 { won := true } }""",
        " when self.at(open)",
        "",
    ),
]
#: These ask for another check instead of an edit.
NO_EDITS = {
    Remedy.NONE,
    Remedy.NO_OPTION,
    Remedy.SHORT_DURATIONS,
    Remedy.FEWER_NODES,
    Remedy.OWN_MODEL,
    Remedy.APART,
}


@pytest.fixture
def list_refusals(spec):
    def run(text):
        options = Options(
            reductions=Reductions(after=0, slices=False, subsystems=False),
            properties=("i",) if "invariant i " in text else (),  # without `no_deadlock`
            compiler="tcc",
            threads=1,
            limits=Limits(300),
            hunt=False,
            minimise=False,
        )
        report = check(*load(spec(text + COUNTER)), options, on_smaller=None)
        return list_declined(report) + list_declined_delays(report)

    return run


def test_every_edit_is_tested():
    phrases = [advice for _, advice, _ in REFUSALS.values()]
    elsewhere = {remedy for remedy in Remedy if any(phrase in remedy.value for phrase in phrases)}
    assert {edit.remedy for edit in EDITS} | elsewhere == set(Remedy) - NO_EDITS


@pytest.mark.not_in_ci(but=["FIXED_SKEW", "FRESH_NUMBER", "ONLY_VERDICT", "SIMPLE_FORMULA"])
@pytest.mark.parametrize("edit", EDITS, ids=lambda edit: edit.remedy.name)
def test_the_edit_removes_the_refusal(list_refusals, edit):
    before = list_refusals(edit.text)
    reasons = {declined.reason for declined in before if declined.remedy is edit.remedy}
    assert reasons, [declined.reason for declined in before]

    for declined in list_refusals(edit.text.replace(edit.old, edit.new)):
        assert declined.reason not in reasons
        assert declined.remedy is not edit.remedy


@pytest.mark.not_in_ci("0", "1", "3")
@pytest.mark.parametrize(
    ("text", "remedy"),
    [
        (RETRY + "faults { crash S at most 1 }", Remedy.BOUND_FAULT),
        (RETRY + "faults { lose at most 1 }", Remedy.BOUND_FAULT),
        (AT_REST.replace("message M", "message M lossy"), Remedy.BOUND_FAULT),
        (PING + "faults { crash B.2 at most 1 }", Remedy.PLAIN_FAULT),
        ("ltl e { (always n == 0) or (always n > 0) or always n < 999 }", Remedy.SIMPLE_FORMULA),
    ],
    ids=range(5),
)
def test_no_remedy_asks_for_what_the_source_has(list_refusals, text, remedy):
    refusals = list_refusals(text)
    assert refusals
    assert remedy not in {declined.remedy for declined in refusals}
