"""A scenario that cannot continue says why, and the reference interpreter confirms the reason."""

import pytest

from dsmc import Limits, Options
from dsmc.checker.api import check
from tests.support.explanations import edit, list_kinds
from tests.support.laws.sentences.reading import FALSE, confirm_sentences
from tests.support.laws.subject import Spec, Subject

SPEC = """spec s
message M(v: 0..1)
var lit: bool = false
action dim when lit { lit := false }
role A {
  var n: 0..2 = 0
  var free: set<0..1> = {0}
  action add when n < 1 { n += 1; send M(0) to B }
  timeout give_up when n > 0 and n == 2 { n := 0 }
  action take(k in free) { free := {} }
  action jump(k in 0..9 where k < n) { free := {} }
  action careful { require n == 2; n := 0 }
  action slow_one when n == 0 { await n == 2; n := 0 }
}
role B {
  var open: bool = false
  on M(v) when open { open := false }
  process { first: await open; second: open := false }
}
role C { var y: bool = false; process { y := true } }
role D { var z: bool = false; on start { z := true }; action undo { z := false } }
const ON = false
action light when ON { lit := true }
faults { crash A at most 1; crash C when y; lose M at most 1 when v > 0; partition heals at most 1 }
"""
#: A script, a reason at its end, and an edit that makes the reason false.
CASES = [
    ("A.add; A.give_up", "it is not enabled: `n == 2` is false: `n` is 1", ("is 1", "is 0")),
    ("dim", "it is not enabled: `lit` is false", ("is false", "is true")),
    ("A.take(1)", "no argument fits: `free` is {0}", ("{0}", "{}")),
    ("A.jump(1)", "it is not enabled: `k < n` is false: `n` is 0", ("is 0", "is 2")),
    ("A.jump", "and 4 more reasons", ("`n` is 0", "`n` is 2")),
    ("A.careful", "it is not enabled: `n == 2` is false: `n` is 0", ("is 0", "is 1")),
    ("A.slow_one; A.slow_one", "A is at `await n == 2` (line 13)", ("(line 13)", "(line 3)")),
    ("expect A.n == 1", "it does not hold: `A.n == 1` is false: `A.n` is 0", ("is 0", "is 2")),
    ("...; A.give_up", "for example, if the `...` before it takes no step:", None),
    ("B on M", "no such message is in flight", None),
    ("A.add; B on M(1)", "no such message is in flight", None),
    ("lose M", "no such message is in flight", None),
    ("A.add; B on M", "B does not accept it: `open` is false", ("is false", "is true")),
    ("A.add; partition {A} | {B, C, D}; B on M", "a partition separates A from B", None),
    ("B step first", "`open` is false", ("is false", "is true")),
    ("B step second", "B is at `first: await open` (line 18)", ("B is at", "C is at")),
    ("C step; C step", "C has no running thread", ("C has", "B has")),
    ("crash A; A.add", "A is down", ("A is down", "B is down")),
    ("crash A; crash A", "A is down", None),
    ("A.add; lose M", "it is not enabled: `v > 0` is false", ("is false", "is true")),
    (
        "partition {A} | {B, C, D}; heal; partition {A} | {B, C, D}",
        "a fault budget that it needs is used up",
        None,
    ),
    ("crash C", "it is not enabled: `y` is false", ("is false", "is true")),
    ("light", "it is never enabled with the constants and faults of this model", None),
    ("partition {A} | {B}", "the faults of this model allow no such step here", None),
    ("D.undo", "D has yet to run `on start`", ("yet to", "already")),
    ("D.start; D.start", "D has already run `on start`", ("already", "yet to")),
    ("crash B", "no step of this model can match that line", None),
]


@pytest.fixture(scope="module")
def report(tmp_path_factory):
    scripts = {f"s{number}": script for number, (script, _, _) in enumerate(CASES)}
    text = SPEC + "".join(f"scenario {name} {{ {script} }}\n" for name, script in scripts.items())
    job = Subject(Spec("s", text), tmp_path_factory.mktemp("spec")).job
    return check(job, Options(tuple(scripts), Limits(states=3000), engine="python"))


@pytest.mark.not_in_ci(but=["...; A.give_up", "A.add; B on M", "crash B", "light"])
@pytest.mark.parametrize("case", CASES, ids=lambda case: case[0])
def test_the_reason_is_given_and_true(report, case):
    _, reason, falsification = case
    trace = report.result(f"s{CASES.index(case)}").trace
    assert reason in "\n".join(trace.reasons)
    outcomes = confirm_sentences(report.job, trace)
    assert [str(outcome) for outcome in outcomes if not outcome.agrees] == []
    if falsification:
        assert list_kinds(confirm_sentences(report.job, edit(trace, *falsification))) == {FALSE}


def test_a_wide_argument_has_the_value_of_the_script(checked):
    text = """var left: 0..1000000000 = 5
    action pay(amount in 0..1000000000) when amount <= left { left -= amount }
    scenario too_much { pay(70000) }"""
    assert (
        "`amount <= left` is false: `left` is 5"
        in checked(text).result("too_much").trace.reasons[1]
    )
