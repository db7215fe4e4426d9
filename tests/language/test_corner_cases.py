"""What was wrong once, made small, with what is right derived from the manual."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import Options, Report, check, load
from dsmc.engine.outcome import Limits, Verdict
from tests.support.common import words

Checked = Callable[..., Report]

THROWING = """
spec throwing
var a: 0..9 = 0
var m: mutex
role T { process {
  try { lock m { atomic { a += 1; lab: a += 1 } } } catch { a += 5 }
} }
faults { fail lab at most 1 }
reachable caught { a == 6 }
reachable went_well { a == 2 }
invariant not_twice { a != 3 and a != 8 }
quiescent given_back { m.holder == none }
"""


def test_a_throw_leaves_an_atomic_for_its_catch(checked: Checked) -> None:
    """With the locks that were taken inside given back; nothing is done twice."""
    assert words(checked(THROWING)) == {
        "caught": "reachable", "went_well": "reachable", "not_twice": "holds",
        "given_back": "holds", "no_deadlock": "holds",
    }  # fmt: skip


def test_a_throw_that_nothing_catches_ends_the_process(checked: Checked) -> None:
    text = "var a: 0..9 = 0\nrole T { process { atomic { a += 1; lab: a += 1 }; a += 5 } }\n"
    goals = "".join(f"reachable r{n} {{ a == {n} }}\n" for n in (1, 2, 7, 8))
    found = words(checked(text + goals, "fail lab at most 1"))
    assert [found[f"r{n}"] for n in (1, 2, 7, 8)] == [
        "reachable", "reachable", "reachable", "unreachable"
    ]  # fmt: skip


ROUNDS = """
message Store(n: 0..2)
message Stored(n: 0..2)
role Replica[3] {
  var has: 0..2 = 0
  on Store(n) from w { has := max(has, n); send Stored(n) to w }
}
role Writer {
  var n: 0..2 = 0
  var busy: bool = false
  ghost done: 0..2 = 0
  action write when not busy and n < 2 {
    n += 1
    busy := true
    broadcast Store(n) to Replica
  }
  on quorum of Stored(self.n) from Replica when busy { busy := false; done := n }
}
invariant quorum_has_it {
  count(r for r in Replica if r.has >= Writer.1.done) >= 2
}
reachable both { Writer.1.done == 2 }
"""


def test_votes_of_an_earlier_round_do_not_count(checked: Checked) -> None:
    found = words(checked(ROUNDS))
    assert (found["quorum_has_it"], found["both"]) == ("holds", "reachable")


NODES = """
message P
role N[2] {
  var got: bool = false
  start { if self == N.1 { send P to N.2 } else { send P to N.1 } }
  on P { got := true }
}
quiescent first { N.1.got }
quiescent second { N.2.got }
"""


def test_asymmetric_groups_cut_one_way(checked: Checked) -> None:
    found = words(checked(NODES, "partition asymmetric {N.1} | {N.2} at most 1"))
    assert found == {"first": "holds", "second": "violated"}


def test_only_partitions_that_heal_heal(checked: Checked) -> None:
    groups = "partition {N.1} | {N.2} at most 1"
    assert words(checked(NODES, f"{groups} heals"))["first"] == "holds"
    mixed = f"{groups}; partition asymmetric {{N.2}} | {{N.1}} at most 1 heals"
    assert words(checked(NODES, mixed))["first"] == "violated"


def test_a_step_without_a_result_is_not_the_end(checked: Checked) -> None:
    """A handler that fails is still something left to do."""
    text = """
message M(n: 0..3)
role A { start { send M(3) to B.1 } }
role B {
  var x: 0..3 = 1
  var done: bool = false
  on M(n) { x := x + n; done := true }
}
quiescent handled { B.1.done }
"""
    assert words(checked(text)) == {"handled": "unknown", "no_range_error": "violated"}


def test_a_limit_leaves_range_errors_open(spec: Callable[[str], Path]) -> None:
    (job,) = load(spec("var x: 0..5000 = 0\naction inc { x += 1 }"))
    report = check(job, Options(limits=Limits(states=1000)))
    assert report.result("no_range_error").verdict is Verdict.UNKNOWN
    assert [s.unknown for s in report.surprises] == [True]


def test_assertions_in_the_first_state(checked: Checked) -> None:
    good = checked("var x: 0..3 = 0\ninit { assert x == 0 }")
    bad = checked("var x: 0..3 = 0\ninit { assert x == 1 }")
    assert words(good) == {"assert_line_2": "holds"}
    assert words(bad) == {"assert_line_2": "violated"}
    told = "during initialisation: `x == 1` is false: 0 != 1"
    assert bad.result("assert_line_2").note == told


def test_why_an_assertion_fails(checked: Checked) -> None:
    """By the values that it read, even if its step changes them afterwards."""
    report = checked("var x: 0..3 = 0\naction a when x < 2 { x += 1\n assert x < 2 }")
    trace = report.result("assert_line_3").trace
    assert trace is not None
    assert trace.reasons == ("`x < 2` is false: 2 >= 2",)
    report = checked("var x: 0..3 = 0\naction a { x := 3\n assert x < 2\n x := 0 }")
    trace = report.result("assert_line_3").trace
    assert trace is not None
    assert trace.reasons == ("at the assertion, `x < 2` is false: 3 >= 2",)


def test_a_range_error_in_the_first_state(checked: Checked) -> None:
    report = checked("role A { var x: 0..3 = 3\n start { x += 1 } }")
    told = "during initialisation: 4 is not in 0..3"
    assert report.result("no_range_error").note == told


@pytest.mark.parametrize(
    ("text", "code"),
    [
        ("model m { expect all hold }", "D708"),
        ("# nothing", "D708"),
        ("network synchronous\nmessage M lossy\nrole A { on M { skip } }", "D405"),
        (
            "network synchronous\nmessage M\nrole A { on M { skip } }\nfaults { lose at most 1 }",
            "D405",
        ),
        ("var x: 0..3\ninit { require x == 2 }\ninvariant i { false }", "D408"),
        ("role T { process { atomic { return } } }", "D506"),
        (
            "var m: mutex\nrole T { process { lab: lock m { skip } } }\n"
            "faults { lose reply of lab at most 1 }",
            "D405",
        ),
        ("record mutex { a: 0..3 }", "D202"),
        ("message M(x: 0..1)\nmessage N(y: 1..M)\nrole A { on N(y) { skip } }", "D204"),
    ],
)
def test_what_would_hold_for_nothing_is_refused(
    spec: Callable[[str], Path], text: str, code: str
) -> None:
    with pytest.raises(Mistakes) as caught:
        check(load(spec(text))[0])
    assert [d.code for d in caught.value.diagnostics] == [code]


def test_what_has_no_reply_is_shown(spec: Callable[[str], Path]) -> None:
    """The statement first, then the fault that asks for it."""
    text = "role T { process { lab: loop { skip } } }\nfaults { lose reply of lab at most 1 }"
    with pytest.raises(Mistakes) as caught:
        check(load(spec(text))[0])
    (problem,) = caught.value.diagnostics
    assert problem.span.text == "lab: loop { skip }"
    assert [note.span.text for note in problem.notes] == ["lose reply of lab at most 1"]


def test_long_chains(checked: Checked) -> None:
    """Python nests parentheses and blocks less deep than people write conditions."""
    chain = " else ".join(f"if x == {n} {{ x := {n + 1} }}" for n in range(150))
    every = " and ".join(f"x != {n}" for n in range(200, 500))
    some = " or ".join(f"x == {n}" for n in range(300))
    text = f"var x: 0..300 = 0\naction a {{ {chain} }}\ninvariant i {{ ({every}) and ({some}) }}"
    report = checked(text)
    assert words(report) == {"i": "holds"}
    assert report.statistics.states == 151


def test_a_step_without_a_result_is_told_in_full(checked: Checked) -> None:
    """Its node and the message that it takes."""
    text = """
message M(n: 0..3)
role A { start { send M(3) to B.2 } }
role B[2] {
  var x: 0..3 = 1
  on M(n) from a { x := x + n }
}
"""
    trace = checked(text).result("no_range_error").trace
    assert trace is not None
    step = trace.steps[1]
    assert (trace.lanes[step.lane or 0].name, step.title) == ("B.2", "on M(n: 3) from A")
    assert step.error == "4 is not in 0..3, in `x + n`"
    assert trace.messages[0].fate == "received"


@pytest.mark.parametrize(
    ("change", "told"),
    [
        ("x += 2", "4 is not in 0..3, in `x += 2`"),
        ("few := {n + 3 for n in few}", "4 is not in 0..3, in `{n + 3 for n in few}`"),
        (
            "if x < 1 { skip } else if list[x] == 0 { skip }",
            "index 2 is out of range for a sequence of length 1, in `list[x] == 0`",
        ),
        (
            "x := list[0]; while list[0] == 0 { skip }",
            "the loop repeated more than 10000 times, in `list[0] == 0`",
        ),
        (
            "x := list[0]; while true { either { skip } or { skip } }",
            "the loop repeated more than 10000 times",
        ),
    ],
)
def test_which_of_many_statements_has_no_value(checked: Checked, change: str, told: str) -> None:
    text = f"""
var few: set<0..3> = {{1}}
var list: seq<0..3> = [0]
var x: 0..3
action a {{ x := 2; if few != {{}} {{ {change} }} else {{ x += 1 }} }}
"""
    trace = checked(text).result("no_range_error").trace
    assert trace is not None
    assert trace.steps[1].error == told


def test_the_content_of_none(checked: Checked) -> None:
    """A range error says which operator it was."""
    trace = (
        checked("var o: option<0..3> = none\nvar n: 0..3 = 0\naction a { n := o? }")
        .result("no_range_error")
        .trace
    )
    assert trace is not None
    assert trace.steps[1].error == "`?` applied to `none`, in `o?`"


def test_a_first_value_of_what_is_declared_later(checked: Checked) -> None:
    """Declarations stand in any order: at the start, and when a node comes back."""
    text = """
role P[2] {
  volatile a: 0..3 = b + self.index
  volatile b: 0..2 = twice(x)
  stable done: bool = false
  action go when not done { a := 0; b := 0; done := true }
}
fun twice(n: 0..1): 0..2 = n + x
var x: 0..1 = 1
faults { restart P at most 1 }
invariant first { forall p in P: p.b == 2 and p.a == 2 + p.index or p.done and p.a == 0 }
reachable again { exists p in P: p.done and p.b == 2 and p.a == 2 + p.index }
"""
    assert words(checked(text)) == {"first": "holds", "again": "reachable"}


def test_a_run_from_an_initial_state_that_precedes_a_range_error_is_shown(checked):
    report = checked("""var n: 0..2 = 0
        init { either { skip } or { n := 2 div n } }
        action up when n < 2 { n += 1 }
        invariant small { n < 2 }""")
    assert report.result("no_range_error").word == "violated"
    assert report.result("small").trace.length == 2
