"""A picture explains the steps that the violation depends on, and leaves out the others."""

import pytest

from dsmc.backends.accelerated.wide import build_machine
from dsmc.checker.api import check
from dsmc.checker.run.shrinking import lower_magnitudes
from dsmc.engine.outcome import Run
from dsmc.ir.labels import label_variable
from dsmc.traces.explanation import continuation
from dsmc.traces.render import RENDERERS
from dsmc.traces.story.build import build_story
from dsmc.traces.wording.words import UNTESTED
from tests.support.explanations import draw
from tests.support.generator import load_text


def test_a_condition_stands_where_the_violation_depends_on_it():
    trace, rows = draw("""message Update(time: 0..3, counter: 0..3)
message Written
role Peer {
  on start { send Update(1, 2) to Replica }
  on Written { send Update(0, 3) to Replica }
}
role Replica {
  var last: 0..3 = 1
  var logical: 0..3 = 0
  var seen: 0..3 = 0
  var issued: 0..4 = 0
  on Update(time, counter) { if time > last { logical := counter }; seen := counter }
  timeout write when issued == 0 and seen > 0 { issued := logical + 1; send Written to Peer }
}
quiescent p { Replica.issued > 2 }""")
    assert [n for n, text in rows.items() if "`time > last` is false" in text] == [2]
    assert rows[3] == "write\n`issued := logical + 1`: 0 + 1 = 1"
    assert "when `seen > 0`" in trace.render()


def test_an_argument_that_reaches_the_property_is_drawn():
    _, rows = draw("""message Refunded(amount: 1..3, total: 1..3)
role Provider { on start { send Refunded(1, 3) to Shop } }
role Shop {
  var booked: 0..9 = 0
  proc book(cents: 1..3) { booked := cents }
  on Refunded(amount, total) { book(total) }
}
invariant p { Shop.booked <= 1 }""")
    assert rows[2] == "on Refunded(amount: 1, total: 3) from Provider\n`book(total)`"


def test_long_numbers_keep_the_values_of_a_comparison():
    _, rows = draw("""var time: 0..2 ** 42 = 1_767_225_600_123
var author: 0..1 = 1
var stage: 0..2 = 0
action write(by in 0..0) when stage == 0 { stage := 1; if (time, by) > (time, author) { stage := 2 } }
invariant p { stage != 1 }""")
    assert "(1767225600123, 0) <= (1767225600123, 1)" in rows[1]


def test_a_bystander_is_not_drawn():
    trace, rows = draw("""message Get
message Value(v: 0..1)
message Invalidate
role Store { var row: 0..1 = 0
  action update when row == 0 { row := 1; broadcast Invalidate to Cache }
  on Get { reply Value(row) } }
role Cache[2] { var entry: option<0..1> = none
  on start { send Get to Store }
  on Value(v) { entry := some(v) }
  on Invalidate { entry := none } }
quiescent p { forall c in Cache: c.entry in {none, some(Store.row)} }""")
    assert len(rows) == 5
    assert build_story(trace).notes[0].startswith("not drawn (bystanders): Cache.")


def test_a_message_that_would_have_prevented_the_violation_is_labelled():
    trace, rows = draw("""message Revoke
message Write
role Admin { var revoked: bool = false
  action revoke when not revoked { revoked := true; broadcast Revoke to Gateway } }
role Gateway[2] { var allowed: bool = true
  var sent: bool = false
  ghost late: bool = false
  on Revoke { allowed := false }
  action pass when allowed and not sent { sent := true; late := Admin.revoked; send Write to Disk } }
role Disk { var written: bool = false; on Write { written := true } }
invariant p { not (Disk.written and exists g in Gateway: g.late) }""")
    assert "Revoke" not in rows[1]
    story = build_story(trace)
    (late,) = (story.arrows[number] for line in story.late for number in line.messages)
    assert (late.forms, story.name_lane(late.receiver)) == (("Revoke",), "Gateway.1")


SEAT = """message Check
message Free(n: 0..1)
message Take
role Shop { var sold: 0..2 = 0
  on Check { reply Free(max(0, 1 - sold)) }
  on Take { sold += 1 } }
role Buyer[2] { on start { send Check to Shop }
  on Free(n) { if n > 0 { send Take to Shop } } }
invariant p { Shop.sold <= 1 }"""


def test_a_check_before_a_write_is_a_race():
    _, rows = draw(SEAT)
    assert sum("race: reads sold = 0" in text for text in rows.values()) == 1


def test_a_spent_budget_is_reported(monkeypatch):
    monkeypatch.setattr(continuation, "_TRANSITIONS", 0)
    trace, _ = draw(SEAT)
    assert UNTESTED in trace.render()
    assert UNTESTED in build_story(trace).reasons


def test_a_cycle_draws_each_different_step_once():
    trace, rows = draw("""var done: bool
role Job[3] {
  timer wait: 0..7 = 0
  deadline run when wait == 0 { wait := 3 + 2 * self.index }
}
eventually p { done }""")
    assert trace.length > 150
    assert len(rows) < 12


@pytest.mark.parametrize(
    "choice",
    [
        "action go(at in 1..2 ** 40) when not sent {",
        "action go when not sent { pick at in 1..2 ** 40;",
    ],
)
def test_the_run_of_a_hunt_gets_small_numbers(choice):
    job = load_text(f"""spec s
message Stamp(time: 0..2 ** 41)
role A {{ var sent: bool; {choice} sent := true; send Stamp(at + 1) to B }} }}
role B {{ var last: 0..2 ** 41 = 0; on Stamp(time) {{ last := time }} }}
invariant p {{ B.last == 0 }}""")
    machine = build_machine(check(job).system)
    states = machine.initial()[0][:1]
    for _ in range(2):
        states.append(machine.steps_from(states[-1])[-1].target)
    assert machine.decode(states[-1])["B.last"] == (2**40 + 1,)
    lowered = lower_magnitudes(machine, 0, Run(tuple(states)))
    assert machine.decode(lowered.states[-1])["B.last"] == (2,)


def test_a_late_overwrite_is_marked_in_place_of_a_lagging_replica():
    trace, rows = draw("""message Put(v: 1..2)
message Stored(v: 1..2)
role Client { var committed: 0..2 = 0
  var acks: set<Replica> = {}
  on start { broadcast Put(1) to Replica }
  on Stored(v) from r when v == committed + 1 {
    acks += r
    if acks.len >= 2 { committed := v; acks := {}; if v == 1 { broadcast Put(2) to Replica } } } }
role Replica[3] { var version: 0..2 = 0; on Put(v) { version := v; reply Stored(v) } }
invariant p { forall a, b in Replica: a == b or max(a.version, b.version) >= Client.committed }""")
    text = "\n".join(rows.values())
    assert "race: writes version" in text
    assert not trace.missed
    assert "skips the block with `committed := v`" in text
    assert all(form[0] != "(" for arrow in build_story(trace).arrows for form in arrow.forms)


def test_an_exchange_of_interchangeable_nodes_is_no_race():
    trace, _ = draw("""message Fetch
message Job(n: 0..2)
role Queue { var last: 0..2 = 0; on Fetch { last += 1; reply Job(last) } }
role Worker[2] { var job: 0..2 = 0
  var failed: bool = false
  on start { send Fetch to Queue }
  on Job(n) { job := n }
  action give_up when job == 2 { failed := true } }
invariant p { forall w in Worker: not w.failed }""")
    assert "race" not in trace.render()


def test_a_skipped_else_if_and_the_decisive_answer_are_drawn():
    _, rows = draw("""import "std/rpc.dsm"
use ship: RemoteCall<Orders, Shipping, bool, bool>
role Orders { var held: bool = true
  var paid: bool = true
  process { let ok = ship.call_and_wait(Shipping, true)
    if not ok { paid := false } else if held { held := false } } }
role Shipping { on ship.serve(_, _) { either { return true } or { return false } } }
quiescent p { not Orders.held }""")
    assert "chooses `return false`" in rows[2]
    assert rows[3].startswith("ship: true returns false")
    assert "skips `held := false` under `else if held`" in rows[3]


def test_a_dependence_follows_a_message_into_the_next_pass_of_a_cycle():
    _, rows = draw("""message Refresh
message Token(t: 1..2)
role Agent { var done: bool = false
  on start { send Refresh to Sidecar }
  on Token(t) { if t == 2 { done := true } else { send Refresh to Sidecar } } }
role Sidecar { var cached: 0..2 = 0
  on Refresh { if cached == 0 { cached := 1 }; reply Token(cached) } }
eventually p { Agent.done }""")
    assert "`cached == 0` is false" in rows[4]


def test_a_source_gives_the_operands_of_a_test():
    trace, rows = draw("""var total: 0..9 = 5
var discount: 0..2 = 0
action order { discount := if total >= 4 then 2 else 0 }
invariant p { discount == 0 }""")
    assert "else 0`: total = 5" in rows[1]
    assert 'class="source"' in RENDERERS["svg"](trace)


def test_a_timeout_after_a_loss_is_due_to_that_fault():
    trace, _ = draw("""import "std/rpc.dsm"
use api: RemoteCall<Owner, Registry, bool, bool> { const TIMEOUT = 3; const DELAY = 1 }
role Owner { var missed: bool = false
  process { let answer = api.call(Registry, true); missed := answer == none } }
role Registry { on api.serve(_, _) { return true } }
faults { lose api.Call at most 1 }
invariant p { not Owner.missed }""")
    assert "needs: loss" in trace.render()
    assert "no fault causes" not in trace.render()
    assert "Owner.attempt" not in map(label_variable, trace.execution.system.variables)


def test_a_copy_into_a_tested_variable_shows_only_the_change():
    _, rows = draw("""message Limit(v: 1..2)
role A { on start { send Limit(1) to B } }
role B { var floor: 1..2 = 2
  var entry: 0..1 = 0
  on Limit(v) { floor := v }
  action fill { if entry + 1 >= floor { entry := 1 } } }
invariant p { B.entry == 0 }""")
    assert rows[2] == "on Limit(v: 1) from A\nfloor: 2 → 1"


def test_an_operation_shows_the_argument_that_another_thread_has_changed():
    _, rows = draw("""import "std/store.dsm"
use disk: Store<1..2, bool>
role A { var position: 1..2 = 1
  action advance { position := 2 }
  process { disk.put(position, true) } }
invariant p { 2 not in disk.values }""")
    assert "`disk.put(position, true)`: position = 2" in "".join(rows.values())


def test_a_true_guard_is_not_blamed_for_a_busy_thread():
    trace, _ = draw("""var g: 0..2 = 0
role A { var done: bool; fair action work when not done { await g == 0 } }
reachable p { not enabled(A.work) }""")
    assert "`not done` is false" not in trace.render()


def test_the_number_of_messages_in_flight_has_no_generated_names():
    trace, _ = draw("""message M(v: 0..1)
role A { on M(_) { } }
role B { on start { send M(1) to A; send M(1) to A } }
invariant p { network(to: A.1).len <= 1 }""")
    assert "`network(to: A.1).len` is 2" in trace.render()
    assert "envelope" not in trace.render()
