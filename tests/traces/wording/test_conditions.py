"""A trace shows the conditions that decide its steps, with the values that they read."""

import re

import pytest

from tests.support.common import ROOT
from tests.support.explanations import list_traces
from tests.support.pictures.facts import find_falsehoods
from tests.support.pictures.reading import Picture


def read(text):
    """Return the only trace of a spec, and all the text of its picture, which must be true."""
    (trace,) = list_traces(text)
    svg = trace.render("svg")
    assert not find_falsehoods(trace, svg)
    picture = Picture(svg)
    lines = [text.text for line in picture.lines for text in line.texts]
    return trace, "; ".join([*lines, *(bar.text for bar in picture.bars), picture.legend])


INCIDENTS = {
    "machine_lease": (
        "`remaining < HEADROOM`: 19 < 20",
        "remaining = 60, due at t=60",
        "sleep 20, due at t=43",
    ),
    "peer_session": ("`timeout after PONG_TIMEOUT` can run", "timeout 60, reset at t=15"),
    "tablet_log": (
        "`fresh != []` is false, so skips",
        "`fresh` is [] with ops = [put], wal.len = 1",
    ),
    "pod_clique": ("`missing` is 3 - 2 - 1 = 0", "there is no `i in 1..missing`: 1..0"),
}


@pytest.mark.not_in_ci(but=["peer_session"])
@pytest.mark.parametrize("name", INCIDENTS)
def test_the_picture_of_an_incident_shows_its_cause(name, checked):
    report = checked((ROOT / f"tests/data/decisions/{name}.dsm").read_text())
    (trace,) = (result.shown for result in report.results if result.shown)
    assert not find_falsehoods(trace)
    picture = Picture(trace.render("svg"))
    texts = [text.text for line in picture.lines for text in line.texts]
    drawn = "; ".join([*texts, *(bar.text for bar in picture.bars)])
    for statement in INCIDENTS[name]:
        assert statement in drawn
    assert INCIDENTS[name][0] in trace.render()


HANDLER = """const LIMIT = 2
enum Mode { off, on_ }
fun is_low(n: 0..9): bool = n < LIMIT
fun half(n: 0..9): 0..9 = n div 2
role A {
  var left: 0..9 = 1
  var seen: set<0..3> = {2}
  var mode: Mode = on_
  var done: bool = false
  proc check(k: 0..9): bool { return k + left > 1 }
  action go when not done { %s }
  action shift { left := 0; seen := {}; mode := off }
}
invariant p { not (A.done and A.left == 1) }"""
CONDITIONS = {
    "if left < LIMIT { done := true }": "`left < LIMIT`: 1 < 2",
    "let ok = left < LIMIT; if ok { done := true }": "`left < LIMIT`: 1 < 2",
    "var ok: bool = false; ok := left != 0; if ok { done := true }": "`left != 0`: 1 != 0",
    "if is_low(left) { done := true }": "`is_low(left)` is true, as `n < LIMIT`: 1 < 2",
    "if check(1) { done := true }": "`k + left > 1`: 1 + 1 > 1",
    "let m = left + 2; if m > 2 { done := true }": "3 > 2, where `m` is `left + 2`: 1 + 2 = 3",
    "if half(left) < 1 { done := true }": "where `half(left)` is `n div 2`: 1 div 2 = 0",
    "if left > 1 { return }; done := true": "`left > 1` is false: 1 <= 1",
    "if left not in seen { done := true }": "`left not in seen`: 1 not in {2}",
    "if left in {0, 1} { done := true }": "`left in {0, 1}` is true with left = 1",
    "if exists v in seen: v > left { done := true }": "`v > left`: 2 > 1 (with v = 2)",
    "match mode { off => { skip } on_ => { done := true } }": "`mode` is on_",
    "match (mode, left) { (on_, 1) => { done := true } else => { } }": "`(mode, left)` is (on_, 1)",
    "match (done, mode) { (false, _) => { done := true } else => { } }": "mode)` is (false, on_)",
    "match (left, mode) { (2, _) => { } else => { done := true } }": "`(left, mode)` is (1, on_)",
    "for v in seen where v < left { return }; done := true": "no `v in seen where v < left`",
    "left := 2; if left > 1 { done := true }; left := 1": "then `left > 1`: 2 > 1",
}


@pytest.mark.parametrize("code", CONDITIONS)
def test_a_condition_inside_a_step_has_its_values(code):
    trace, drawn = read(HANDLER % code)
    assert CONDITIONS[code] in drawn.replace("after an assignment, ", "then ")
    assert CONDITIONS[code] in trace.render()


THREAD = """role A {
  var n: 0..3 = 1
  var seen: set<0..3> = {2}
  var other: bool = false
  buffered log: 0..1 = 0
  var done: bool = false
  process { %s; done := true }
  action shift when done { n := 0; seen := {} }
}
invariant p { not A.done }"""
TESTS = {
    "if n == 0 { await other }": "`n == 0` is false: 1 != 0, so skips `await other`",
    "if n > 1 { sync log }": "`n > 1` is false: 1 <= 1, so skips `sync log`",
    "let late = n > 1; if late { stop }": "`n > 1` is false: 1 <= 1",
    "if 2 not in seen { stop }": "`2 not in seen` is false: 2 in {2}, so skips `stop`",
    "if not (n < 2) { stop }": "`n < 2`: 1 < 2, so skips `stop`",
    "let k = 1 - n; for i in 1..k { await other }": "`k` is 1 - 1 = 0",
    "check: if n == 0 { await other }": "`n == 0` is false: 1 != 0, so skips `await other`",
    "check: if not (n < 2) { stop }": "`n < 2`: 1 < 2",
    "check: if n > 0 and n < 3 { await not other }": "`n < 3`: 1 < 3",
    "while n > 2 { await other }": "`n > 2` is false: 1 <= 2, so skips `await other`",
}


@pytest.mark.parametrize("code", TESTS)
def test_a_test_of_a_thread_is_drawn_if_it_decides_a_wait_or_a_jump(code):
    trace, drawn = read(THREAD % code)
    assert TESTS[code] in drawn
    assert TESTS[code] in trace.render()


@pytest.mark.parametrize("head", ["action go", "process"])
@pytest.mark.parametrize(
    "pattern", ["(some(v), _, _)", "(some(1), _, _)", "(_, true, _)", "(_, _, K)", "(_, _, 1)"]
)
def test_a_part_of_a_pattern_is_not_quoted_as_an_expression(head, pattern):
    trace, drawn = read(
        f"""const K = 1
        role A {{
          var state: (option<0..2>, bool, 0..2) = (some(1), true, 1)
          var done: bool = false
          {head} {{ match state {{ {pattern} => {{ done := true }} else => {{ }} }} }}
        }}
        invariant p {{ not A.done }}"""
    )
    assert set(re.findall(r"`([^`]*)` is", drawn + trace.render())) <= {"state", "A.done"}
    assert "(some(1), true, 1)" in trace.render()


def test_the_guard_of_a_hook_is_not_explained_by_its_first_operand():
    trace, _ = read(
        """role A {
          stable x: 0..2 = 1; stable y: 0..2 = 1; stable ready: bool = false
          stable good: bool = false; ghost restarted: bool = false
          on restart when x == y and ready { good := true }
          on restart { restarted := true }
        }
        faults { restart A at most 1 }
        invariant p { A.restarted implies A.good }"""
    )
    assert "`x` is 1" not in trace.render()


def test_a_test_that_decides_only_an_unread_write_is_not_drawn():
    _, drawn = read(THREAD % "let k = n; if k == 0 { other := true }")
    assert "k == 0" not in drawn
    assert "not drawn: step" in drawn


def test_a_guard_that_only_bounds_a_counter_is_drawn_at_a_marked_step():
    trace, drawn = read("""const LIMIT = 3
role A { var n: 0..3 = 0; action add when n < LIMIT { n += 1 } }
invariant p { A.n < 3 }""")
    assert [text.count("`n < LIMIT`") for text in (drawn, trace.render())] == [1, 3]
    assert "when `n < LIMIT`: 2 < 3" in drawn


def test_a_timer_that_a_guard_reads_has_a_bar():
    _, drawn = read("""role Store {
  timer remaining: 0..9 = 9
  var taken: bool = false
  action claim when remaining < 5 { taken := true; remaining := 7 }
}
invariant kept { not Store.taken }""")
    assert "when `remaining < 5`: 4 < 5" in drawn
    assert "remaining = 9, due at t=9" in drawn


BEATS = """message Beat
network fifo delay at most 1
role Source {
  var n: 0..4 = 0
  punctual process { loop { sleep 2; send Beat to Watcher; n := min(n + 1, 4) } }
}
role Watcher {
  var gave_up: bool = false
  punctual process { loop { receive { Beat { skip } timeout after 5 { gave_up := true; stop } } } }
}
"""


@pytest.mark.parametrize(
    "claim", ["eventually p { Watcher.gave_up }", "invariant p { Source.n < 4 or Watcher.gave_up }"]
)
def test_a_timeout_that_keeps_being_restarted_has_a_bar(claim):
    trace, drawn = read(BEATS + claim)
    assert "timeout 5, reset at t=" in drawn
    assert "`timeout after 5` can run `gave_up := true; stop`" in trace.render()


def test_the_guard_of_a_component_is_not_quoted_by_the_name_of_its_instance():
    trace, drawn = read("""import "std/rpc.dsm"
    use stock: RemoteCall<Shop, Store, bool, bool>
    role Shop { var failed: bool = false; process { failed := stock.call(Store, true) == none } }
    role Store { on stock.serve(_, wanted) { return wanted } }
    quiescent served { not Shop.failed }""")
    text = trace.render("text")
    assert "the late reply is discarded" in text
    assert "`stock` is" not in text + drawn


def test_a_tick_cites_a_timer_that_it_changes():
    trace, _ = read("""role A {
      timer idle: 0..3 = 0
      timer lease: 0..1 = 1
      action wake when lease == 0 { idle := 3 }
    }
    invariant leased { A.lease > 0 }""")
    assert "time passes   [line 3]" in trace.render("text")


def test_a_count_names_what_it_counts():
    _, drawn = read(HANDLER % "if count(v for v in seen if v > left) != 0 { done := true }")
    assert "1 != 0 (counting v = 2)" in drawn


def test_a_match_on_a_copy_says_nothing_about_a_source_that_has_changed():
    trace, _ = read("""enum Mode { off, on_ }
role A {
  var mode: Mode = on_
  var done: bool = false
  process { let m = mode; mode := off; atomic { match m { off => { skip } on_ => { done := true } } } }
}
invariant p { not A.done }""")
    assert "`mode` is on_" not in trace.render()
    assert "`m` is on_" in trace.render()


def test_a_loop_with_a_label_is_not_empty_when_it_ends():
    trace, _ = read(THREAD % "each: for i in 1..n { await not other }")
    assert "end of for" in trace.render()
    assert "there is no" not in trace.render()


def test_a_write_to_a_field_does_not_define_the_whole_record():
    code = "var r: Pair = Pair(0, 0); r.a := n + 1; if r == Pair(0, 0) { stop }"
    trace, _ = read("record Pair { a: 0..9, b: 0..9 }\n" + THREAD % code)
    assert "`r == Pair(0, 0)` is false" in trace.render()
    assert "`r` is 1 + 1" not in trace.render()


def test_a_wait_repeats_an_equal_fact_for_each_value():
    (trace,) = list_traces("""role A {
  var cells: map<bool, 0..1>
  process { await exists k in bool: cells[k] > 0; cells[true] := 1 }
}""")
    assert "with k = true: `cells[k] > 0` is false" in trace.render()
