"""A report shows the facts that bear on a violation, and claims nothing that it has not tested."""

import re
from unittest.mock import Mock

import pytest

from dsmc.ir import evaluate
from dsmc.traces.page.trace_view import name_shared_budget
from dsmc.traces.wrapping import LONGEST_LINE
from tests.support.explanations import draw, explain, list_differences

LOCK_LEAK = """message Lock
message Granted
role Store { var taken: bool = false
  on Lock when not taken { taken := true; reply Granted } }
role Teller[2] { var served: bool = false
  on start { send Lock to Store }
  on Granted { served := true } }
quiescent p { forall t in Teller: t.served }"""
SPARE_ANSWER = """message Ask
message Yes
role Client { var done: bool = false
  var answered: bool = false
  on start { broadcast Ask to Server }
  on Yes when not answered { answered := true } }
role Server[2] { on Ask { reply Yes } }
quiescent p { Client.done }"""
LOST_REQUEST = """message Ask
message Poll
role Client { on start { send Ask to Server }
  timeout poll { send Poll to Server } }
role Server { var asked: bool = false
  on Ask { asked := true }
  on Poll { skip } }
faults { lose Ask at most 1 }
never stuck p { Server.asked }"""
BUFFER = """message Data(n: 5..6)
history b: broadcast<5..6>
role Sender { on start { b.send(5); send Data(5) to Site.2 } }
role Site[2] { var held: set<5..6> = {}
  var ready: bool = false
  timeout open when self == Site.1 and not ready { ready := true; b.deliver(5) }
  on Data(n) { if ready { b.deliver(n) } else { held += n } } }
guarantee reliable(b)"""
CLEARED_OUTBOX = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..1>
use results: Queue<Shop, 1..1>
history s: saga<1..1>
role Shop { stable outbox: bool = false
  stable placed: bool = false
  action place when not placed { atomic { placed := true; outbox := true; s[self].begin } }
  timeout relay when outbox { outbox := false; jobs.publish(1) }
  on results.deliver(_) { if placed { s[self].end } } }
role Worker { on jobs.deliver(_) { results.publish(1) } }
faults { restart Shop at most 1 }
guarantee all_or_compensated(s)"""
LOST_UPDATE = """var n: 0..2 = 0
role A[2] { var done: bool = false
  process { let seen = n
    n := seen + 1
    done := true } }
invariant p { (forall a in A: a.done) implies n == 2 }"""
RECORDS = """record Entry { term: 0..1, value: 0..1 }
role A { var last: Entry = Entry(0, 0)
  on start { last := Entry(1, 0) } }
invariant p { A.last.term == 0 }"""


@pytest.fixture
def report(run_dsmc, spec):
    def check(text, *options):
        result = run_dsmc("check", spec(text), "--engine", "python", *options)
        assert result.exit_code == 1, result.output
        return result.stdout

    return check


def test_the_guard_that_refuses_a_message_is_named(report):
    assert re.search(
        r"Store does not accept Lock from Teller.\d: `taken` is true", report(LOCK_LEAK)
    )


def test_a_spare_answer_is_not_blamed():
    _, trace = explain(SPARE_ANSWER)
    assert [message.kind for message in trace.messages if message.fate == "in flight"] == ["Yes"]
    assert "Yes" not in " ".join((*trace.reasons, trace.witness.context))


def test_a_message_that_has_arrived_is_undelivered_and_its_buffer_is_named(report):
    output = report(BUFFER)
    assert output.count("Undelivered message: Site.2 never delivers 5") == 1
    assert "In the end, Site.2.held = {5}." in output
    assert "self == Site.1` is false" not in output


def test_a_saga_waits_for_its_queue_after_a_crash_has_prevented_a_publication(report):
    output = report(CLEARED_OUTBOX)
    assert "; Shop waits for `results.deliver`." in output
    assert "Shop crashes before `jobs: publish 1`" in output
    assert re.search(r"`relay` \(line \d\): `outbox` is false", output)
    assert "`place`" not in output
    assert "note: after step 2, the violation is inevitable" in output
    assert "cause:" not in output


def test_the_law_confirms_a_prevented_operation():
    text = CLEARED_OUTBOX.replace("guarantee all_or_compensated(s)", "")
    text = text.replace("results.publish(1) }", "done := true }").replace(
        "role Shop", "var done: bool\nrole Shop"
    )
    job, trace = explain(text + "quiescent p { Shop.placed implies done }")
    assert "crashes before `jobs: publish 1`" in trace.render()
    assert list_differences(job, trace) == []


def test_a_race_is_no_cause(report):
    output = report(LOST_UPDATE)
    assert "\nrace on n: if step" in output
    assert "cause:" not in output


@pytest.mark.parametrize(
    ("code", "line"),
    [
        ("n := 1; n := 0", "n: 0 → 1 → 0"),
        ("n := 1; n := 2", "n: 0 → 1 → 2"),
        ("for _ in 1..3 { n += 1 }", "n: 0 → 1 → 2 → 3"),
        ("for i in 1..6 { n := i mod 4 }", "n: 0 → 2"),
        ("for i in 1..8 { n := i mod 4 }", "n: 0 → 1 → … → 3 → 0"),
        ("n := 2; n := 2", "n: 0 → 2"),
    ],
)
def test_a_step_shows_the_values_of_a_variable_if_they_are_few(code, line):
    _, trace = explain(f"""role A {{ var n: 0..3 = 0
  var done: bool = false
  on start {{ {code}; done := true }} }}
invariant p {{ not A.done }}""")
    assert f" {line}\n" in trace.render()


@pytest.mark.parametrize(
    ("result", "body"),
    [
        ("0..2000", "if n == 0 then 0 else f(n - 1) + 1"),
        ("0..2000", "if n == 0 then 0 else (f(n - 1) + n) mod 1001"),
        ("bool", "n == 0 or (f(n - 1) and n div 7 < 999)"),
    ],
    ids=["sum", "remainder", "condition"],
)
def test_explaining_nested_calls_takes_linear_work(monkeypatch, result, body):
    calls = Mock(side_effect=evaluate._call)
    monkeypatch.setattr(evaluate, "_call", calls)

    def count_calls(depth):
        calls.reset_mock()
        explain(f"""fun f(n: 0..2000): {result} = {body}
var x: 0..2000 = {depth}
var y: option<{result}> = none
action a when y == none {{ y := some(f(x)); x := 0 }}
invariant p {{ y == none }}""")
        return calls.call_count

    assert count_calls(60) < 2.5 * count_calls(30)


def test_an_entry_shows_its_last_value_before_its_whole_map_is_assigned():
    _, trace = explain("""role A { var m: map<1..2, 0..3> = [k: 0 for k in 1..2]
  var done: bool = false
  on start { m[1] := 1; m[1] := 2; m := [k: 0 for k in 1..2]; done := true } }
invariant p { not A.done }""")
    assert " m[1]: 0 → 1 → 2 → 0\n" in trace.render()


def test_the_point_of_no_return_shows_a_write_that_the_property_does_not_read():
    trace, _ = draw("""role A { var stage: 0..2 = 0
  var gave_up: bool = false
  timeout decide when stage == 0 { either { stage := 2 } or { stage := 1; gave_up := true } }
  var done: bool = false
  timeout finish when stage == 2 and not done { done := true } }
quiescent p { A.done }""")
    picture = trace.render("svg")
    assert "gave_up: false → true" in picture
    assert ">point of no return<" in picture


def test_the_key_has_no_dot_for_a_point_of_no_return_that_has_no_circle():
    trace, _ = draw(LOST_REQUEST)
    assert trace.steps[trace.decisive].fault == "lose"
    assert ">point of no return<" not in trace.render("svg")


def test_a_loop_without_a_named_anomaly_is_called_stuck(report):
    output = report(LOST_REQUEST)
    assert "stuck in a loop" in output


def test_an_event_of_a_synchronous_receiver_belongs_to_that_node(report):
    output = report("""message Invoke synchronous
history b: broadcast<1..1>
role Host { on start { b.send(1); send Invoke to Mailbox; send Invoke to Mailbox } }
role Mailbox { on Invoke { b.deliver(1) } }
guarantee no_duplication(b)""")
    assert output.count(" Mailbox: delivers 1") == 2


def test_the_test_of_a_loop_comes_with_the_last_write_that_it_reads(report):
    output = report("""message Ask
message Done
role Client { var done: bool = false
  timeout ask when not done { send Ask to Server }
  on Done { done := true } }
role Server { var seen: bool = false
  on Ask { if not seen { seen := true; reply Done } } }
faults { lose Done at most 1 }
never stuck p { Client.done }""")
    assert re.search(r"\^ Step \d tests this .*, after step 2 ran `seen := true`\.", output)


def test_records_are_short_except_at_the_full_level(report):
    short = report(RECORDS)
    assert "last: Entry(0, 0) → Entry(1, 0)" in short
    assert "order of values: Entry(term, value)" in short
    assert "→ Entry(term: 1, value: 0)" in report(RECORDS, "--detail", "full")


def test_the_timers_of_a_tick_share_a_line_which_is_wrapped(report):
    output = report("""role Host[12] { timer remaining: 0..1 = 1 }
invariant p { Host.1.remaining == 1 }""")
    assert "Host.1.remaining: 1 → 0; Host.2.remaining: 1 → 0;" in output
    assert "Host.12.remaining: 1 → 0\n" in output
    assert max(map(len, output.splitlines())) <= LONGEST_LINE


def test_a_budget_of_several_roles_is_named_after_them():
    _, trace = explain("""role A { on start { skip } }
role B { var n: 0..1 = 0
  on start { n := 1 } }
faults { restart A, B at most 1 }
invariant p { B.n == 0 }""")
    system = trace.execution.system
    names = [name_shared_budget(system, variable) for variable in system.variables]
    assert list(filter(None, names)) == ["restart A, B"]
