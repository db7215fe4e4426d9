"""The control points of a process: no step, label or branch is lost in lowering."""

from __future__ import annotations

import pytest

from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts


@pytest.mark.parametrize(
    "code",
    [
        "either { stop } or { skip }; x := 1",
        "either { throw } or { skip }; x := 1",
        "while x < 1 { either { x += 1 } or { break } }",
        "either { if 1 < 2 { stop } } or { skip }; x := 1",
        "either { leave() } or { skip }; x := 1",
        "loop { either { break } or { x := 1; stop } }; await false",
        "try { either { throw } or { x := 1 } } catch { await false }",
    ],
)
def test_a_branch_that_only_jumps_can_be_taken(checked, code):
    text = f"""var x: 0..1 = 0
    role R {{ proc leave() {{ stop }}; process {{ {code} }} }}
    quiescent done {{ x == 1 }}"""
    assert words(checked(text))["done"] == "violated"


def test_a_branch_breaks_to_the_start_of_an_outer_loop(checked):
    text = """var x: 0..1 = 0
    role R { process { loop { loop { either { break } or { x := 1 - x } } } } }
    reachable flipped { x == 1 }"""
    assert words(checked(text))["flipped"] == "reachable"


@pytest.mark.parametrize("jump", ["break", "stop", "throw"])
@pytest.mark.parametrize(("limit", "verdict"), [(2, "reachable"), (3, "unreachable")])
def test_a_label_on_a_jump_is_a_control_point(checked, jump, limit, verdict):
    text = f"""var x: 0..3 = 0
    role R {{ process {{ while x < 2 {{ x += 1; if x == {limit} {{ out: {jump} }} }}; last: x := 3 }} }}
    reachable leaves {{ R.1.at(out) }}
    invariant apart {{ not (R.1.at(out) and (R.1.at(last) or R.1.finished)) }}"""
    found = words(checked(text))
    assert (found["leaves"], found["apart"]) == (verdict, "holds")


def test_a_label_is_never_merged_into_the_previous_step(checked):
    text = """var x: 0..1 = 0
    history r: register<0..1> = 0
    role R { process { begin r.write(1); x := 1; here: end r.write } }
    reachable there { R.1.at(here) }"""
    assert words(checked(text))["there"] == "reachable"


@pytest.mark.parametrize("first", ["self", "R.1", "me"])
def test_arguments_after_a_constant_one_are_read_in_the_call(checked, first):
    text = f"""var stock: 0..1 = 1
    var shipped: 0..1 = 1
    action sell when stock == 1 {{ stock := 0 }}
    role R {{
      proc ship(sender: R, amount: 0..1) {{ shipped := amount }}
      process {{ let me = self; if stock > 0 {{ ship({first}, stock) }} }}
    }}
    invariant never_empty {{ shipped == 1 }}"""
    assert words(checked(text))["never_empty"] == "violated"


@pytest.mark.parametrize(
    "other", ["process { loop { a := not a } }", "fair action step { a := not a }"]
)
def test_each_unnamed_process_is_fair(checked, other):
    text = f"""role R {{
      var a: bool = false
      var b: bool = false
      {other}
      process {{ b := true }}
    }}
    eventually runs {{ R.1.b }}"""
    assert words(checked(text))["runs"] == "holds"


@pytest.mark.parametrize(
    "code", ["here: work()", "here: other: x := 1", "either { here: x := 1 } or { skip }"]
)
@pytest.mark.parametrize("faults", [None, "fail here"])
def test_a_scenario_step_starts_at_any_of_its_labels(checked, code, faults):
    text = f"""var x: 0..1 = 0
    role R {{ proc work() {{ inner: x := 1 }}; process {{ {code} }} }}
    scenario never impossible {{
      R.1 step here
      expect x == 1
    }}"""
    assert words(checked(text, faults))["never"] == "violated"


@pytest.mark.parametrize("faults", [None, "fail call", "fail call; lose reply of call"])
def test_a_fault_hides_no_label(checked, faults):
    text = """var x: 0..2 = 0
    role R { proc work() { inner: while x < 2 { x += 1 } }; process { call: work() } }
    reachable first { R.1.at(inner) and x == 0 }
    reachable again { R.1.at(call) and x == 1 }
    invariant together { R.1.at(call) iff R.1.at(inner) }"""
    found = words(checked(text, faults))
    assert [found[n] for n in ("first", "again", "together")] == ["reachable", "reachable", "holds"]


@pytest.mark.parametrize(
    "other",
    [
        "process w[2] { attempt() }",
        "process { attempt() }; action bump when lost == 0 and n == 0 { n := 1; lost := 1 }",
    ],
)
def test_a_call_whose_reply_is_lost_interleaves(checked, other):
    text = f"""role R {{
      var n: 0..2 = 0
      var lost: 0..2 = 0
      proc increment() {{ let t = n; n := t + 1 }}
      proc attempt() {{ try {{ call: increment() }} catch {{ lost += 1 }} }}
      {other}
    }}
    invariant both_count {{ R.1.lost == 2 implies R.1.n == 2 }}"""
    assert words(checked(text, "lose reply of call"))["both_count"] == "violated"


def test_a_call_whose_reply_is_lost_passes_its_labels(checked):
    text = """var x: 0..2 = 0
    role R {
      proc work() { x := 1; worked: skip }
      process { try { call: work(); x := 2 } catch { skip } }
    }
    confirmed: R.1.at(worked) leads to x == 2"""
    assert words(checked(text, "lose reply of call"))["confirmed"] == "violated"


@pytest.mark.parametrize(
    ("code", "held"),
    [
        ("lock a { atomic { x := 1; throw } }", "a.holder != none"),
        ("lock a { lock b { x := 1; stop } }", "a.holder != none and b.holder == none"),
        ("loop { lock a { lock b { x := 1; break } } }", "a.holder != none and b.holder == none"),
    ],
)
def test_each_lock_is_released_in_a_step_of_its_own(checked, code, held):
    text = f"""var a: mutex
    var b: mutex
    var x: 0..1 = 0
    role R {{ process {{ {code} }} }}
    reachable held {{ x == 1 and {held} }}
    quiescent free {{ a.holder == none and b.holder == none }}"""
    found = words(checked(text))
    assert (found["held"], found["free"]) == ("reachable", "holds")


@pytest.mark.parametrize("code", ["let d = 1 div self.index; x := 1", "ignore(self.index)"])
def test_an_unused_constant_is_evaluated(checked, code):
    text = f"""role R[2] {{
      var x: 0..1 = 0
      proc ignore(zero: 0..0) {{ x := 1 }}
      process {{ {code} }}
    }}"""
    assert words(checked(text))["no_range_error"] == "violated"


def test_the_parameter_of_an_action_reads_a_label(checked):
    text = """var x: 0..1 = 0
    role R[2] { process { waiting: await x == 1 } }
    fair action wake(p in R where p.at(waiting)) { x := 1 }
    quiescent woken { x == 1 }"""
    assert words(checked(text))["woken"] == "holds"


@pytest.mark.parametrize("hide", ["", "hide unused"])
@pytest.mark.parametrize(
    ("network", "arm", "bad"),
    [
        ("unordered", "timeout when x == 0 { atomic { seen := x } }", "seen == 1"),
        ("unordered", "M { atomic { seen := 2 } }", "seen == 0 and x == 1 and network.len == 0"),
        ("synchronous", "M { atomic { seen := 2 } }", "seen == 0 and x == 1"),
    ],
)
def test_hiding_merges_no_steps_that_can_be_told_apart(checked, hide, network, arm, bad):
    text = f"""network {network}
    message M
    var x: 0..1 = 0
    var seen: 0..2 = 0
    component K {{ var unused: bool = false; proc run() {{ receive {{ {arm} }} }}; {hide} }}
    role R {{ use k: K; process {{ k.run() }} }}
    role S {{ on start {{ send M to R.1; x := 1 }} }}
    reachable between {{ {bad} }}"""
    assert words(checked(text))["between"] == "reachable"


def test_an_emit_after_a_throw_takes_no_step(checked):
    text = """event failed(n: 0..1)
    var x: 0..1 = 0
    role R {
      process { let n = x; try { atomic { x := 1; throw } } catch { emit failed(n); undo: x := 0 } }
    }
    invariant caught { x == 1 implies R.1.at(undo) }"""
    assert words(checked(text))["caught"] == "holds"


def test_a_match_can_be_labelled(checked):
    report = checked("""role A {
      var y: 0..1 = 0
      process { here: match some(y) { some(k) => { y := k + 1 } none => { skip } } }
    }
    invariant before { A.1.at(here) implies A.1.y == 0 }
    quiescent after { A.1.y == 1 }""")
    assert set(words(report).values()) == {"holds"}


def test_a_call_in_the_target_of_an_assignment_runs_first(checked):
    report = checked("""role A {
      var y: 0..1 = 0
      var t: map<0..1, 0..2>
      proc get(): 0..1 { y := 1; return 1 }
      process { t[get()] := y + 1 }
    }
    quiescent stored { A.1.t[1] == 2 }""")
    assert set(words(report).values()) == {"holds"}


@pytest.mark.parametrize("fairness", ["", "fair"])
@pytest.mark.parametrize("fault", ["fail call", "lose reply of call at most 1"])
def test_a_fault_does_not_enable_an_action(checked, fairness, fault):
    text = f"""role A {{ var x: bool; {fairness} action a {{ call: x := true; require false }} }}
    invariant ready {{ A.1.x or enabled(A.a) }}"""
    assert words(checked(text, fault))["ready"] == "violated"


OPENING = """enum Kind {{ leader, follower }}
role W[2] {{
  var go: bool = false
  stable led: bool = false
  proc serve(kind: Kind) {{
    match kind {{
      leader => {{ leading: await go; led := true }}
      follower => {{ following: await go }}
    }}
  }}
  action release when not go {{ go := true }}
  {process}
}}
faults {{ restart W.1 at most 1 }}
invariant parked {{ forall w in W where w.up and not w.go: {parked} }}
"""
KIND = "if self == W.1 then leader else follower"
IN_OWN_ARM = "w.at(leading) == (w == W.1) and w.at(following) == (w == W.2)"


@pytest.mark.parametrize(
    ("process", "parked"),
    [
        (f"process {{ serve({KIND}) }}", IN_OWN_ARM),
        (f"process {{ loop {{ serve({KIND}) }} }}", IN_OWN_ARM),
        (
            f"process {{ match ({KIND}) {{ leader => {{ serve(leader) }} else => {{}} }}; serve(follower) }}",
            IN_OWN_ARM,
        ),
        (
            "process i[2] { serve(if i == 0 then leader else follower) }",
            "w.at(leading) and w.at(following)",
        ),
        (
            "process { match (if forall w in others: w.index > self.index then leader else follower)"
            " { leader => { serve(leader) } follower => { serve(follower) } } }",
            IN_OWN_ARM,
        ),
    ],
    ids=["procedure", "loop", "empty arm", "threads", "quantifier"],
)
def test_a_thread_begins_in_its_arm_of_an_opening_match(checked, process, parked):
    text = OPENING.format(process=process, parked=parked)
    assert words(checked(text))["parked"] == "holds"
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
