"""`time_passes`: punctual threads cannot stop time unnoticed."""

import re

import pytest

from dsmc.checker.verdicts import find_result
from dsmc.ir.system import is_time_passes
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

THREAD = """role A {
  var x: bool; var y: 0..3; var m: mutex; timer left: 0..2 = 2
  timeout t { x := true }
  punctual process { %s }
}"""
SYNCHRONOUS = """message Try synchronous; message No synchronous
role A { punctual process { loop { send Try to B; receive { No {} timeout after 2 {} } } } }
role B { var tries: 0..2; %s }"""
TURNS = """var turn: 0..1
role A[2] { punctual process { sleep 1; loop { await turn == self.index; turn := 1 - turn%s } } }"""
WOKEN = """role A { var x: bool; timer left: 0..1; %s
punctual process { sleep 1; loop { await x; x := false } } }"""
RETRY = """role A { var done: bool
punctual process { sleep 1; while not done { try { l: done := true } catch {} } } }
faults { fail l }"""


@pytest.mark.not_in_ci(but=["None"])
@pytest.mark.parametrize(
    ("text", "verdict"),
    [
        (THREAD % "loop { sleep y }", "violated"),
        (THREAD % "loop { sleep left }", "violated"),
        (THREAD % "sleep 1; loop { lock m { if x { break } } }", "violated"),
        (THREAD % "sleep 1; loop { await y == 0; y := 0 }", "violated"),
        (THREAD % "sleep 1; while y != 3 { y := (y + 1) mod 3 }", "violated"),
        (THREAD % "loop { if y < 3 { y += 1 }; sleep 3 - y }", "violated"),
        (THREAD % "loop { either { sleep 1 } or { y := 1 } }", "violated"),
        (THREAD % "loop { pick n in 0..1; sleep n }", "violated"),
        (THREAD % "sleep 1; while y < 3 { y += 1 }", "holds"),
        (THREAD % "loop { sleep y; y := 1 - y }", "holds"),
        (THREAD % "sleep 1; loop { await x; x := false }", "holds"),
        (THREAD % "loop { sleep 1; for n in 0..1 { y := n } }", None),
        (THREAD % "loop { sleep left; for n in 0..1 { y := n } }", "violated"),
        (THREAD % "for n in 0..1 { sleep 1; while y == n { sleep left } }", "violated"),
        (THREAD % "loop { sleep left; left := 2 }", "holds"),
        (THREAD % "loop { sleep 1 }", None),
        (THREAD % "loop { sleep max(left, 1) }", None),
        (THREAD % "loop { pick n in 1..2; sleep n }", None),
        (TURNS % "", "violated"),
        (TURNS % "; if self.index == 0 { sleep 1 }", "holds"),
        (
            SYNCHRONOUS % "punctual process { sleep 0; loop { receive { Try { send No to A } } } }",
            "violated",
        ),
        (SYNCHRONOUS % "process { loop { receive { Try { send No to A } } } }", "holds"),
        (WOKEN % "deadline d when not x { x := true }", "violated"),
        (WOKEN % "deadline d when not x and left == 0 { x := true; left := 1 }", "holds"),
        (WOKEN % "action poke { x := true }", "holds"),
        (RETRY, "holds"),
        (
            "role B[2] {}; role A { var to: option<B>; timer left: 0..1 = 1\n"
            "punctual process { loop { pick p in B; to := some(p); await to != none; sleep left } } }",
            "violated",
        ),
    ],
)
def test_loops_that_may_take_no_time(checked, text, verdict):
    assert words(checked(text)).get("time_passes") == verdict
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def test_a_loop_that_fills_the_network_is_found(checked):
    text = """message M
    role A { timer left: 0..1 = 1; punctual process { loop { send M to A; sleep left } }; on M {} }"""
    assert words(checked(text))["time_passes"] == "violated"


#: `covered` is violated if time passes.
WATCHDOG = """const FLOOR: 0..1 = 0
role H { timer mine: 0..2 = 2; punctual process { loop { sleep max(mine, FLOOR) } } }
role S { timer lease: 0..4 = 4 }
faults { crash S at most 1 }
invariant covered { S.lease > 0 }
model m { expect covered holds }"""


@pytest.mark.not_in_ci(but=["check --no", "tolerate -p covered"])
@pytest.mark.parametrize(
    ("command", "code"),
    [
        ("check -p covered", 1),
        ("check --no-reductions", 1),
        ("check --always-reduce", 1),
        ("test", 1),
        ("tolerate -p covered", 0),
        ("check --engine c", 1),
        ("check --engine z3 -p covered", 1),
        ("prove -p covered", 1),
    ],
)
def test_no_command_hides_stopped_time(run_dsmc, spec, command, code):
    word, *flags = command.split()
    result = run_dsmc(word, spec(WATCHDOG), *flags)
    assert re.search(r"time_passes +violated in 6 steps", result.output)
    assert result.exit_code == code


def test_a_variant_with_another_first_loop_has_the_same_property(checked):
    text = """const BOTH = %s
    role A { var y: 0..1; punctual process { sleep 1; if BOTH { while y == 0 { y := 1 } } } }
    role B { var n: 0..1; punctual process { loop { sleep n } } }"""
    (prop,) = filter(is_time_passes, checked(text % "true").system.properties)
    assert find_result(checked(text % "false"), prop).word == "violated"


def test_classify_claims_no_guarantee_while_time_stops(run_dsmc, spec):
    history = "history k: commit<C>\nrole C { on start { k.vote(true); k.decide(true) } }\n"
    text = history + "role H { timer mine: 0..1 = 1; punctual process { loop { sleep mine } } }"
    assert "time_passes is violated" in run_dsmc("classify", spec(text)).output
