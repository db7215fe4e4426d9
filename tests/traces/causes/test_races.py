"""The two steps of a race conflict on the place that it names."""

import re

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check
from dsmc.ir import types as t
from dsmc.ir.types import rank
from dsmc.traces.explanation import races
from dsmc.traces.explanation.races import MovedStep
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.findings import Race
from dsmc.traces.record.locations import describe_value
from tests.support.generator import load_text
from tests.support.laws.causes import confirm_causes
from tests.support.pictures.facts import find_falsehoods
from tests.support.specs.explained import LOST_UPDATE

TWO_HANDLERS = """
message Book
message Cancel
role Client { on start { send Book to Hotel.1; send Cancel to Hotel.1 } }
role Hotel {
  var booked: bool
  on Book { booked := true }
  on Cancel { booked := false }
}
quiescent p { not Hotel.booked }
"""
#: The sweeper reads no record just before it is saved. The two commands then race at the worker.
STALE_READ = """
message Commit
message Abort
enum State { prepared, committed, aborted }
var saved: bool
role Coordinator {
  process live { saved := true; send Commit to Worker.1 }
  process sweeper { let found = saved; await saved; if not found { send Abort to Worker.1 } }
}
role Worker {
  var state: State = prepared
  var asked: bool
  on Commit { asked := true; if state == prepared { state := committed } }
  on Abort { if state == prepared { state := aborted } }
}
invariant p { not (Worker.asked and Worker.state == aborted) }
"""
FORGOTTEN = """
message Put
role Client { on start { send Put to Store.1; send Put to Store.1 } }
role Store {
  var recent: bool
  var forgot: bool
  var applied: 0..2
  on Put { if not recent { recent := true; applied += 1 } }
  action forget when recent and not forgot { recent := false; forgot := true }
}
invariant p { Store.applied <= 1 }
"""
#: The check and the act are separate steps, and the borrower does some bookkeeping first.
EVICTION = """
enum Conn { idle, busy, closed }
var conn: Conn = idle
var failed: bool
role App {
  process {
    var got = false
    atomic { if conn == idle { conn := busy; got := true } }
    if got and conn == closed { failed := true }
  }
}
role Sweeper { process { if conn == idle { conn := closed } } }
invariant p { not failed }
"""
#: The row is locked for the update, but a field comes from an earlier read.
WRITTEN_BACK = """
import "std/database.dsm"
record User { active: bool, logins: 0..1 }
use db: Database<0..0, User>
init { db.rows[0] := User(true, 0) }
role Login {
  process {
    let user = db.read(0)?
    db.begin()
    let locked = db.read_for_update(0)?
    db.update(0, user with { logins: locked.logins + 1 })
    db.commit()
  }
}
role Moderator {
  var done: bool
  process {
    db.begin()
    let user = db.read_for_update(0)?
    db.update(0, user with { active: false })
    db.commit()
    done := true
  }
}
invariant p { Moderator.done implies not db.rows[0].active }
"""
#: A spec, and what its picture says at the early step.
RACES = {
    "a row": (LOST_UPDATE, r"race: reads cell\[1\] = 0 before step \d+ writes it"),
    "two handlers": (TWO_HANDLERS, r"race: writes booked before step \d+ writes it"),
    "a stale read": (STALE_READ, r"race: reads saved = false before step \d+ writes it"),
    "check, then act": (EVICTION, r"race: reads conn = idle before step \d+ writes it"),
    "a late read": (FORGOTTEN, r"race: writes recent before step \d+ reads it"),
}


def explain(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p").trace


def put(of, whole, keys, value):
    """Return a value with another one at some keys."""
    if not keys:
        return value
    n = rank(of.key, keys[0])
    return (*whole[:n], put(of.value, whole[n], keys[1:], value), *whole[n + 1 :])


def probe(trace, number, place):
    """Take a step with each value at a place. It reads the place if its other effects vary, and writes
    it if a value changes.
    """
    machine, taken = PythonMachine(trace.execution.system), trace.execution.steps[number - 1]
    name, before = place.variable, trace.states[number - 1]
    keys = [place.node] * (place.node is not None) + [key.value for key in place.keys]
    inner = of = machine.system.variable(name).type
    for _ in keys:
        inner = inner.value
    values, effects, verbs = list(t.values(inner)), set(), set()
    for value in values:
        start = {**before, name: put(of, before[name], keys, value)}
        steps = machine.steps_from(machine.encode(start), [taken.action])
        ends = [machine.decode(s.target) for s in steps if s.labels == taken.labels and s.target]
        effects.add(repr([{**e, name: put(of, e[name], keys, values[0])} for e in ends]))
        if any(end[name] != put(of, end[name], keys, value) for end in ends):
            verbs.add("writes")
    return verbs | ({"reads"} if len(effects) > 1 else set())


@pytest.mark.parametrize("name", RACES)
def test_the_steps_of_a_race_conflict_on_its_place(name):
    text, caption = RACES[name]
    trace = explain(text)
    (race,) = [one for one in trace.findings if isinstance(one, Race)]
    verbs = ["reads" if reads else "writes" for reads in (race.reads, race.late_reads)]
    assert "writes" in verbs
    place = describe_value(trace, race.location, 0).place
    for number, verb in zip((race.step, race.late), verbs, strict=True):
        assert verb in probe(trace, number, place)
    assert re.search(caption, trace.render("svg"))
    assert f"{place}: if step {race.late} had come before step {race.step}" in str(trace)
    assert not find_falsehoods(trace)


def test_the_oracle_rejects_a_race_on_another_place_or_value():
    trace = explain(LOST_UPDATE)
    svg = trace.render("svg")
    for wrong in ("race: reads other = true", "race: reads cell[1] = 1", "race: writes cell[1]"):
        found = find_falsehoods(trace, svg.replace("race: reads cell[1] = 0", wrong))
        assert [one.partition(":")[0] for one in found] == ["race"]


def test_a_value_that_is_written_back_is_marked_where_it_was_read():
    trace = explain(WRITTEN_BACK)
    (race,) = [one for one in trace.findings if isinstance(one, Race)]
    assert trace.steps[race.step].title.startswith("db: read 0 →")
    assert trace.steps[race.late].title == "db: commit"


def test_a_race_names_the_steps_that_move_along():
    trace = explain(
        LOST_UPDATE.replace("let seen = cell[1];", "let seen = cell[1]; other := false;")
    )
    (race,) = [one for one in trace.findings if isinstance(one, Race)]
    assert race.leading
    assert re.search(
        rf"before step {race.step} \(along with .*step {race.leading[-1]}\)", str(trace)
    )


def test_a_receipt_does_not_race_with_the_step_that_made_its_message():
    trace = explain("""
        var raised: bool
        var seen: bool
        message Level(n: 0..1)
        role A {
          var level: 0..1
          var sent: bool
          action lift when not raised { raised := true; level := 1 }
          action report when not sent { sent := true; send Level(level) to B.1 }
        }
        role B { on Level(n) { if raised and n == 1 { seen := true } } }
        invariant p { not seen }""")
    assert not [one for one in trace.findings if isinstance(one, Race) and one.late == 3]


def test_a_statement_that_only_takes_a_snapshot_is_not_said_to_read():
    trace = explain("""import "std/database.dsm"
        use parent: Database<bool, bool> { const ISOLATION = snapshot_isolation }
        use child: Database<bool, bool> with parent
        init { parent.rows[true] := true }
        role App {
          process add {
            parent.begin(); if parent.read(true) != none { child.write(true, true) }; parent.commit()
          }
          process remove { parent.begin(); parent.delete(true); child.delete(true); parent.commit() }
        }
        invariant p { true in child.rows implies true in parent.rows }""")
    assert "race: takes a snapshot with child.rows[true] = absent" in trace.render("svg")
    assert not find_falsehoods(trace)


def test_a_picture_states_its_race_once():
    svg = explain(LOST_UPDATE).render("svg")
    assert len(re.findall(r">[^<]*race(?::| on)[^<]*</text>", svg)) == 1


@pytest.mark.parametrize("format", ["svg", "dot"])
def test_a_trace_without_its_execution_is_drawn(format):
    """Its race and its reads are then stated without what only the execution knows."""
    trace = replace(explain(LOST_UPDATE), execution=None)
    assert "race: comes before step" in trace.render(format)
    assert "race on" in trace.render("mermaid")


LATE_UNLOCK = """
message Unlock
message Granted
role Store {
  var locked: bool
  var used: bool
  action grant when not locked and not used { locked := true; used := true; send Granted to Client.2 }
  on Unlock { locked := false }
}
role Client[2] {
  var working: bool
  on Granted { working := true }
  action unlock when self.index == 0 and not done { done := true; send Unlock to Store }
  var done: bool
}
invariant held { forall c in Client where not c.done and c.working: Store.locked }
"""


def test_a_write_of_the_value_that_was_read_is_a_lost_write():
    (result,) = check(load_text(LATE_UNLOCK), Options(threads=1)).results
    assert "race: writes locked before" in result.trace.render("svg")


def test_only_the_values_of_a_quantifiers_witness_refute_it():
    (result,) = check(load_text(LATE_UNLOCK), Options(threads=1)).results
    cited = {change.name for step in result.trace.steps for change in step.cited}
    assert cited == {"working", "locked"}


#: An earlier scan finds the other row, and the update then writes that one.
CLAIMS = """import "std/database.dsm"
use outbox: Database<1..2, bool>
init { outbox.rows[1] := false; outbox.rows[2] := false }
var seen: set<1..2> = {}
role Relay[2] {
  process {
    let rows = outbox.scan()
    for id in rows.keys where not rows[id] {
      if outbox.update_if(id, false, true) { seen += id }
    }
  }
}
invariant p { 2 in seen implies 1 in seen }
"""
SLOTS = """
var taken: map<1..2, bool>
var seen: set<1..2> = {}
role Relay[2] {
  process {
    let first = taken[1]
    let id = if first then 2 else 1
    await not taken[id]
    taken[id] := true
    seen += id
  }
}
invariant p { 2 in seen implies 1 in seen }
"""


@pytest.mark.parametrize("text", [CLAIMS, SLOTS], ids=["component", "variable"])
def test_a_step_that_would_write_another_row_is_not_moved(text):
    assert not re.search(r"race on \S*\[2\]", str(explain(text)))


def test_the_law_rejects_a_moved_step_that_writes_another_row(monkeypatch):
    rows = {Location("outbox.rows")}
    monkeypatch.setattr(races, "follow_moved_step", lambda *_: MovedStep(rows, rows, set()))
    monkeypatch.setattr(races, "are_mirror_images", lambda *_: False)  # it rejects this race too
    outcomes = confirm_causes(load_text(f"spec s\n{CLAIMS}"), explain(CLAIMS))
    kinds = [difference.kind for outcome in outcomes for difference in outcome.differences]
    assert kinds == ["Race: the moved step writes another place"]


TWO_SENDERS = """network fifo
message Item(n: 1..2)
history b: broadcast<1..2>

role Source {
  var outbox: set<1..2> = {}
  on start { b.send(1); b.send(2); outbox := {1, 2} }
  timeout flush(n in 1..2) when n in outbox { outbox -= n; send Item(n) to Sink }
}
role Sink { on Item(n) { b.deliver(n) } }
guarantee fifo_order(b)
"""


def test_pending_work_is_named_with_its_arguments(checked):
    (cause,) = checked(TWO_SENDERS).result("fifo_order").trace.causes
    assert cause.startswith("if `flush` (n = 1) at Source (enabled since step 1) had come before")
