"""`sleep`, `timeout after` and punctual threads."""

import pytest

from dsmc.base.diagnostics import Mistakes
from dsmc.frontend.syntax.format import format_source
from dsmc.reports.basis import get_basis
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: `done` records how many ticks have passed when it is set.
WATCH = """message M
var open: bool
role A {
  stable timer left: 0..5 = 5
  stable done: option<0..5>
  proc finish() { done := some(5 - left) }
  %s
}
""" + "".join(f"reachable at{n} {{ A.1.done == some({n}) }}\n" for n in range(6))
LATE = {2, 3, 4, 5}
SENDER = "role B { on start { send M to A } }\n"


@pytest.mark.not_in_ci(but=["faults { fail l }", "network unordered delay at most 1"])
@pytest.mark.parametrize(
    ("members", "rest", "times"),
    [
        ("punctual process { sleep 2; finish() }", "", {2}),
        ("punctual process { sleep 0; finish() }", "", {0}),
        ("punctual process { sleep 1; sleep left - 2; finish() }", "", {3}),
        ("punctual process { either { sleep 1 } or { sleep 3 }; finish() }", "", {1, 3}),
        ("punctual process w[2] { sleep w + 1; finish() }", "", {1, 2}),
        (
            "proc nap(): 0..2 { sleep 1; return 2 }; punctual process { sleep nap(); finish() }",
            "",
            {3},
        ),
        ("punctual process { sleep 2; finish() }", "faults { pause A at most 1 }", LATE),
        ("punctual process { sleep 2; finish() }", "faults { slow A at most 1 }", LATE),
        ("punctual process { sleep 2; finish() }", "faults { restart A at most 1 }", LATE),
        ("punctual process { sleep 2; finish() }", "faults { crash A at most 1 }", {2}),
        ("punctual process { sleep 2; finish() }; on start { open := true }", "", {2}),
        ("punctual on start { sleep 2; finish() }", "", {2}),
        ("on start { sleep 2; finish() }", "", LATE),
        ("action go when done == none { sleep 2; finish() }", "", LATE),
        ("timeout go when done == none { sleep 2; finish() }", "", LATE),
        ("on M { sleep 2; finish() }", SENDER, LATE),
        (
            "start { send M to A }; punctual on M { sleep 2; finish() }",
            "network fifo delay at most 1",
            {2, 3},
        ),
        # A handler with a mutable local and an early exit still receives a due message in time.
        (
            "start { send M to A }; punctual process { sleep 1 };"
            " on M { finish(); var n = left; n -= 1; if n > 2 { throw }; open := true }",
            "network unordered delay at most 1",
            {0, 1},
        ),
        # A step that is blocked does not hold time back.
        ("punctual process { sleep 1; await left == 2; finish() }", "", {3}),
        (
            "punctual process { sleep 1; atomic { var n = left; n += 1; require n == 3 }; finish() }",
            "",
            {3},
        ),
        ("punctual process { sleep 1; pick n in 2..2 where n == left; finish() }", "", {3}),
        (
            "punctual process { sleep 1; send M to A; finish() }; on M when left == 2 {}",
            "network synchronous",
            {3},
        ),
        ("punctual process { sleep 1; l: await left == 2; finish() }", "faults { fail l }", {3}),
        # Nor does a message in flight, a plain timeout or an interrupt.
        ("punctual process { receive { M { finish() } timeout after 2 {} } }", SENDER, {0, 1, 2}),
        ("punctual process { receive { M {} timeout after 2 { finish() } } }", SENDER, {2}),
        ("punctual process { sleep 2; receive { timeout { finish() } } }", "", LATE),
        (
            "punctual process { try { try { sleep 2 } or { skip } } catch { finish() } }",
            "",
            {0, 1, 2},
        ),
        ("punctual process { receive { timeout after 1 when left < 3 { finish() } } }", "", {3}),
        (
            "punctual process { receive { timeout after 1 when open {} timeout after 2 { finish() } } }",
            "",
            {2},
        ),
        (
            "punctual process { receive { 2 of M {} timeout after 2 { finish() } } }",
            SENDER.replace("B", "B[2]"),
            {2},
        ),
        # Only the word makes a thread punctual, whether or not it reaches a `sleep`.
        ("punctual process { if N > 0 { sleep N }; finish() }", "const N = 0", {0}),
        (
            "proc nap(n: 0..1) { if n > 0 { sleep n } }; process { nap(0); finish() }",
            "",
            {0, 1, *LATE},
        ),
        ("punctual process { try { work: skip } catch { sleep 1 }; finish() }", "", {0}),
        (
            "punctual process { if N > 0 { sleep N }; finish() }",
            "const N = 0; faults { misconfigure N in 0..1 at most 1 }",
            {0, 1},
        ),
    ],
)
def test_when_a_thread_goes_on(checked, members, rest, times):
    text = WATCH % members + rest
    found = words(checked(text))
    assert {n for n in range(6) if found[f"at{n}"] == "reachable"} == times
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


def test_drift_shortens_and_lengthens_a_sleep(checked):
    text = """role A { var awake: bool; punctual process { sleep 2; awake := true } }
    role B { ghost timer real: 0..4 = 4 }
    reachable early { A.1.awake and B.1.real == 3 }
    reachable late { not A.1.awake and B.1.real == 1 }"""
    assert words(checked(text))["early"] == words(checked(text))["late"] == "unreachable"
    found = words(checked(text, "drift at most 1"))
    assert found["early"] == found["late"] == "reachable"


def test_the_budget_of_drift_is_shared_by_all_nodes(checked):
    text = """role A[2] { timer left: 0..3 = 3 }; role B { ghost timer real: 0..3 = 3 }
    reachable one { A.1.left == 2 and B.1.real == 3 }
    reachable both { A.1.left == 2 and A.2.left == 2 and B.1.real == 3 }
    reachable twice { A.1.left == 0 and B.1.real == 2 }"""
    found = words(checked(text, "drift at most 1"))
    assert (found["one"], found["both"], found["twice"]) == ("reachable", *["unreachable"] * 2)


def test_a_thread_stays_at_its_label_while_it_waits(checked):
    text = """role A { timer left: 0..2 = 2; punctual process { resting: sleep 2 } }
    invariant rests { A.1.left > 0 implies A.1.at(resting) }
    eventually ends { A.1.finished }"""
    assert set(words(checked(text)).values()) == {"holds"}


def test_a_timer_that_is_not_needed_adds_no_states(checked):
    """The thread starts to wait, and then 0 to 9 ticks pass, before or after the receipt."""
    text = """message M
    role A { start { send M to A }; punctual process { receive { M {} timeout after 9 {} } } }"""
    assert checked(text).statistics.states == 1 + 10 + 2


def test_an_arm_that_is_turned_off_leaves_no_trace(checked):
    text = """const T = 0; message M
    role A { var x: bool; start { send M to A }; process { receive { M { x := true } %s } } }"""
    plain, off = (checked(text % arm) for arm in ("", "timeout after T when T > 0 and x {}"))
    assert (off.system.variables, off.system.actions) == (
        plain.system.variables,
        plain.system.actions,
    )
    assert off.configuration.punctual == ()


def test_the_report_states_the_assumption(checked):
    basis = get_basis(
        checked("role A { punctual process beat { sleep 1 }; process other { skip } }")
    )
    assert basis.as_data()["punctual_threads"] == ["A.beat"]
    assert "allow `pause A`" in basis.configuration.describe()["punctual"]


def test_the_report_does_not_advise_a_pause_that_is_declared(checked):
    basis = get_basis(
        checked("role A { punctual process { sleep 1 } }\nfaults { pause A at most 1 }")
    )
    assert "this assumption, remove `punctual`" in basis.configuration.describe()["punctual"]


@pytest.mark.parametrize(
    "text",
    [
        "role A { var x: 0..1; proc sleep(n: 0..1) { x := n }; process { sleep(1); sleep (1) } }",
        "role A { var x: 0..1; var sleep: 0..1; process { sleep := 1; sleep += 0; x := sleep } }",
        "role A { var x: 0..1; process { sleep: x := 1 } }",
        "role A { var x: 0..1; action sleep { x := 1 }; timeout after when x == 1 { x := 0 } }",
        "enum E { sleep; after }; role A { var x: 0..1; process { let e = sleep\n x := 1 } }",
        "const sleep = 2; record R { a: sleep - 1..2 }; role A { var x: 0..1 = 1 }",
        "message sleep; role A { var x: 0..1; start { send sleep to A }\n"
        " process { receive { sleep from p { x := 1 } } } }",
        "const sleep = 2; message M; role A { var x: 0..1; start { send M to A }\n"
        " process { receive { sleep - 1 of M { x := 1 } } } }",
        "role A { var x: 0..1; var after: bool = true\n"
        " process { receive { timeout when after { x := 1 } } } }",
    ],
)
def test_the_words_are_still_names(checked, text):
    report = checked(text + "\nreachable set_once { A.1.x == 1 }")
    assert words(report)["set_once"] == "reachable"
    assert report.configuration.punctual == ()


@pytest.mark.parametrize(
    ("members", "code"),
    [
        ("punctual process { atomic { sleep 1 } }", "D505"),
        ("atomic proc p() { sleep 1 }; process { p() }", "D505"),
        ("deadline d when x { x := false; sleep 1 }", "D505"),
        ("on crash { sleep 1 }", "D505"),
        ("start { sleep 1 }", "D505"),
        ("punctual process { sleep 1 - 2 }", "D524"),
        ("punctual process { receive { timeout after -1 {} } }", "D524"),
        ("var q: seq<bool>; punctual process { sleep q.len }", "D524"),
        ("punctual process { sleep x }", "D301"),
        ("punctual process { sleep(1) }", "D201"),
        ("clock now: 0..2 drift at most 1; punctual process { sleep 1 }", "D523"),
        ("punctual process { loop { sleep 0 } }", "D525"),
        ("punctual process { sleep 1; loop {} }", "D525"),
        ("punctual process { sleep 1; loop { x := not x; for n in 0..1 { y := n } } }", "D525"),
        ("punctual process { loop { if x and y == 1 { sleep 1 } } }", "D525"),
        ("punctual process { sleep 1; loop { let v = x; await v; y := 1 } }", "D525"),
        ("punctual process { loop { receive { M { stop } timeout after 0 {} } } }", "D525"),
        ("timer t: 0..2 = 2; punctual process { sleep 1; while t > 0 {} }", "D525"),
    ],
)
def test_misuse(checked, members, code):
    with pytest.raises(Mistakes) as raised:
        checked(f"message M\nrole A {{ var x: bool; var y: 0..1; {members} }}")
    assert {one.code for one in raised.value.diagnostics} == {code}


def test_drift_needs_a_form_that_counts(checked):
    with pytest.raises(Mistakes, match="requires a role with a clock or a timer"):
        checked("role A { punctual process { if false { sleep 1 } } }", "drift at most 1")


def test_a_duration_that_becomes_negative_is_a_range_error(checked):
    found = words(checked("role A { var x: 0..1; punctual process { sleep x - 1 } }"))
    assert found["no_range_error"] == "violated"


def render(report):
    return report.results[0].trace.render("text")


def test_traces_use_the_words_of_the_spec(checked):
    text = """const NAP = 2; const PATIENCE = 3
    role A { var x: bool; punctual process { sleep NAP; receive { timeout after PATIENCE { x := true } } } }
    invariant never { not A.1.x }"""
    shown = render(checked(text))
    assert "sleeps 2" in shown
    assert "timeout after PATIENCE" in shown
    assert "timer" not in shown


RENEWAL = """message Renew
network fifo delay at most 1
role Holder { timer nap: 0..9; process { loop { send Renew to Store; %s } } }
role Idle { var x: bool; process { x := true } }
role Store { timer ttl: 0..4 = 4; on Renew { ttl := 4 } }
invariant kept { Store.ttl > 0 }"""


def test_a_trace_names_the_thread_that_time_did_not_wait_for(checked):
    shown = render(checked(RENEWAL % "nap := 2; await nap == 0"))
    assert "although Holder could run `send Renew to Store`" in shown
    assert "declared `punctual`" in shown
    punctual = RENEWAL.replace("process", "punctual process")
    assert words(checked(punctual % "sleep 2"))["kept"] == "holds"


@pytest.mark.parametrize(
    "code",
    [
        "process { receive { Done { skip } timeout when patience == 0 { leads := false } } }",
        "timeout resign when patience == 0 { leads := false }",
    ],
)
def test_a_trace_names_the_timeout_that_time_did_not_wait_for(checked, code):
    text = """message Done
    role Leader { timer patience: 0..3 = 3; var leads: bool = true; %s }
    role Standby {
      timer lease: 0..5 = 5
      var leads: bool
      deadline take_over when not leads and lease == 0 { leads := true; send Done to Leader }
    }
    invariant one_leader { not (Leader.leads and Standby.leads) }"""
    shown = render(checked(text % code))
    assert "time passes in step 4 although Leader could run" in shown
    assert "ready during 2 ticks" in shown
    assert "time does not wait for `timeout when`" in shown


def test_a_trace_blames_no_thread_that_does_not_matter(checked):
    assert "could run" not in render(checked(RENEWAL % "sleep 9"))


def test_a_trace_does_not_blame_time_for_a_choice(checked):
    shown = render(
        checked("""role A {
      timer wait: 0..2 = 2
      var x: 0..2
      var done: bool
      process { either { x := 1 } or { x := 2 }; await wait == 0; done := true }
    }
    invariant p { not (A.done and A.x == 2) }""")
    )
    assert shown.index("time passes") < shown.index("x := 2")
    assert "if time had waited" not in shown


def test_a_partial_map_of_timers(checked):
    text = """role P { timer t: partial_map<bool, 0..2> = [true: 2]; timer all: 0..2 = 2 }
    invariant alike { P.1.t[true] == P.1.all and false not in P.1.t }"""
    assert words(checked(text))["alike"] == "holds"
    with open_text(text) as sample:
        assert compare(sample).agrees


@pytest.mark.parametrize("text", ["const TTL = 30s", "role A { punctual process { sleep 10 ms } }"])
def test_a_duration_has_no_unit(checked, text):
    with pytest.raises(Mistakes) as raised:
        checked(text)
    assert "plain number of ticks" in raised.value.diagnostics[0].help


@pytest.mark.parametrize(
    ("code", "help"),
    [
        ("sleep 1..10", "`pick n in 1..10`"),
        ("receive { M {} after 3 {} }", "`timeout after 3 { … }`"),
    ],
)
def test_help_for_other_ways_to_write_a_duration(checked, code, help):
    with pytest.raises(Mistakes) as raised:
        checked(f"message M\nrole A {{ process {{ {code} }} }}")
    assert help in raised.value.diagnostics[0].help


def test_formatting():
    text = "role A {\n  punctual process {\n    sleep -N + 1\n"
    text += "    receive { timeout after (N + 1) * 2 when x {} }\n  }\n}\n"
    assert format_source("a", text.replace("sleep ", "sleep   ").replace("after ", "after")) == text
