"""The writes and reads that a trace singles out as causes."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.reports.cause_places import locate_cause
from tests.support.explanations import draw, find_trace
from tests.support.generator import load_text
from tests.support.pictures.facts import find_falsehoods

# ----------------------------------------------------------------
# A step that a crash interrupts names the writes that it loses.

BANK = """message Put
role Client { start { send Put to Db } }
role Db {
  buffered log: %s
  var row: bool = false
  stable committed: bool = false
  on Put {
    %s
    row := true
    committed := true
    send Put to Client
  }
  on restart { row := %s }
}
faults { restart Db at most 1 }
quiescent kept { Db.committed implies Db.row }
"""


def find_violation(path):
    (job,) = load(path)
    return job, check(job, Options(("kept",), engine="python")).result("kept")


@pytest.mark.parametrize(
    ("parts", "loss"),
    [
        (("bool", "log := true", "log"), "log = true is lost; the disk has false"),
        (("map<0..1, bool>", "log[1] := true", "log[1]"), "log[1] = true is lost"),
        (("seq<0..1, 1>", "log := [1]", "log != []"), "log = [1] is lost; the disk has []"),
        (("0..2", "log := 1; sync log; log := 2", "log == 2"), "log = 2 is lost; the disk has 1"),
    ],
    ids=["value", "entry", "sequence", "after a sync"],
)
def test_a_forgotten_sync_is_visible_and_its_write_is_marked(spec, parts, loss):
    job, result = find_violation(spec(BANK % parts))
    assert f"unsynced {loss}" in result.shown.render()
    assert "loses an unsynced write to log" in result.shown.render("text", "brief")
    assert "loses an unsynced write" in result.shown.render("svg", "brief")
    span = locate_cause(job, result).span
    assert span.text == parts[1].split("; ")[-1]


def test_a_synced_write_is_not_called_lost(spec):
    _, result = find_violation(spec(BANK % ("bool", "log := true; sync log", "not log")))
    assert any(step.is_interrupted for step in result.shown.steps)
    assert "unsynced" not in result.shown.render()


def test_the_receiver_of_a_synchronous_message_loses_nothing(spec):
    text = """message Put synchronous
        role A { stable sent: bool; on start { send Put to B; sent := true } }
        role B { volatile got: bool; on Put { got := true } }
        faults { crash A }
        quiescent kept { B.got implies A.sent }"""
    _, result = find_violation(spec(text))
    assert [step.erases for step in result.shown.steps if step.is_interrupted] == [()]


WRITER = """role W {
  buffered x: map<0..1, 0..9>
  var flag: bool
  stable stage: 0..2
  on start { %s; stage := 1; stage := 2 }
}
faults { restart W at most 1 %s }
invariant kept { W.stage == 1 implies %s }
"""


@pytest.mark.parametrize(
    ("writes", "fault"),
    [
        ("x[0] := 7; x[1] := 8", "with torn writes"),
        ("x[0] := 7; sync x; x[1] := 8", ""),
        ("x := [0: 7, 1: 0]; sync x; x[1] := 8", ""),
        ("x[1] := 1; x := [0: 7, 1: 0]; sync x; x[1] := 8", ""),
    ],
)
def test_a_write_that_survives_is_not_marked(spec, writes, fault):
    job, result = find_violation(spec(WRITER % (writes, fault, "W.x[0] <= W.x[1]")))
    span = locate_cause(job, result).span
    assert span.text == "x[1] := 8"
    assert result.shown.render().count(" is lost") == 1


def test_a_loss_that_nothing_reads_does_not_hide_the_one_that_matters(spec):
    text = WRITER % ("x[0] := 7; flag := true", "with torn writes", "W.flag")
    _, result = find_violation(spec(text))
    brief = result.shown.render("text", "brief")
    assert "loses volatile flag" in brief
    assert "unsynced" not in brief


# ----------------------------------------------------------------
# A write that loses an update is shown, although it leaves the value as it is.

STOCK = """record Shelf { units: 0..2 }
message Ask
message Left(n: 0..2)
message Set(n: 0..2)
role Stock {
  DECLARATION
  ghost sold: 0..2 = 0
  on Ask { reply Left(PLACE) }
  on Set(n) { PLACE := VALUE; sold += 1 }
}
role Till[2] {
  on start { send Ask to Stock.1 }
  on Left(n) when n > 0 { reply Set(n - 1) }
}
invariant p { Stock.PLACE + Stock.sold == 2 }
"""
SHARED = """var count: 0..2
var copy: map<0..1, 0..2>
var stage: map<0..1, 0..2>
action load(i in 0..1) when stage[i] == 0 { copy[i] := count; stage[i] := 1 }
action store(i in 0..1) when stage[i] == 1 { count := copy[i] + 1; stage[i] := 2 }
invariant p { stage[0] + stage[1] == 4 implies count == 2 }
"""


def write_stock(declaration, place, value="n"):
    return STOCK.replace("DECLARATION", declaration).replace("PLACE", place).replace("VALUE", value)


def explain(text):
    return check(load_text(f"spec s\n{text}"), Options(("p",), engine="python")).result("p").trace


@pytest.mark.parametrize(
    ("text", "line"),
    [
        (write_stock("var units: 0..2 = 2", "units"), "units := 1"),
        (write_stock("var units: 0..2 = 2", "units", "1"), "units := 1"),
        (
            write_stock("var units: map<bool, 0..2> = [k: 2 for k in bool]", "units[true]"),
            "units[true] := 1",
        ),
        (write_stock("var shelf: Shelf = Shelf(2)", "shelf.units"), "shelf := Shelf(1)"),
        (SHARED, "count := 1"),
    ],
    ids=["handler", "constant", "entry", "field", "shared"],
)
def test_the_losing_write_is_in_the_text_and_the_picture(text, line):
    trace = explain(text)
    assert str(trace).count("(unchanged)") == 1
    assert f"{line} (unchanged)" in str(trace).replace("units: 1)", "1)")
    assert f"{line} (unchanged)" in trace.render("svg")
    assert not find_falsehoods(trace)


@pytest.mark.parametrize(
    "declaration", ["var x: 0..2\nrole A { %s }", "role A { var x: 0..2\n %s }"]
)
def test_a_thread_that_repeats_its_own_write_loses_nothing(declaration):
    code = "var done: bool\n process { x := 1; x := 1; done := true }"
    owner = "" if declaration.startswith("var") else "A."
    trace = explain(declaration % code + f"\ninvariant p {{ not A.done or {owner}x == 0 }}")
    assert "x: 0 → 1" in str(trace)
    assert "(unchanged)" not in str(trace) + trace.render("svg")


def test_a_thread_that_serves_two_clients_can_lose_the_update_of_one():
    text = write_stock("var units: 0..2 = 2", "units").replace(
        "on Set(n) { units := n; sold += 1 }",
        "process { while true { receive { Set(n) { atomic { units := n; sold += 1 } } } } }",
    )
    assert "units := 1 (unchanged)" in str(explain(text))


def test_an_update_that_changes_nothing_is_left_out():
    trace = explain(write_stock("var units: 0..2 = 2", "units", "min(units, n)"))
    assert "(unchanged)" not in str(trace)


# ----------------------------------------------------------------
# A picture says which step erased a value that is read, or when it expired.

VOTER = """
message Ask
role Candidate[2] { on start { send Ask to Voter.1 } }
role Voter {
  volatile voted: bool
  stable votes: 0..2
  on Ask { if not voted { voted := true; votes += 1 } }
}
faults { restart Voter at most 1 between steps }
invariant p { Voter.votes <= 1 }
"""
SESSION = """
message Ask
message Refused
role Client {
  var refused: bool
  on start { send Ask to Server.1 }
  on Refused { refused := true }
}
role Server {
  timer session: 0..2 = 2
  on Ask { if session == 0 { reply Refused } }
}
invariant p { not Client.refused }
"""


@pytest.mark.parametrize(
    ("text", "stated", "false"),
    [
        (VOTER, "reads voted = false (erased in step 3)", "reads voted = false (erased in step 4)"),
        (SESSION, "reads session = 0 (expired at t=2)", "reads session = 0 (expired at t=1)"),
    ],
    ids=["erased", "expired"],
)
def test_the_origin_of_a_value_is_stated(text, stated, false):
    trace = find_trace(text)
    svg = trace.render("svg")
    assert stated in svg
    assert not find_falsehoods(trace, svg)
    assert find_falsehoods(trace, svg.replace(stated, false))


# ----------------------------------------------------------------
# A trace marks the code that acts on values of different ages.

TORN_READ = """import "std/topic.dsm"
import "std/store.dsm"
use disk: Store<bool, 0..2>
use log: Topic<Sink, bool> { const REBALANCES = 0; const COMMIT = log.manual }
role Source { on start { log.publish(0, true); log.publish(0, true) } }
role Sink { var seen: 0..2 = 0
  var position: 0..2 = 0
  var flushed: bool = false
  on log.deliver(_, offset, _) { seen := offset + 1; flushed := false; position := offset + 1 }
  timeout flush when seen > 0 and not flushed { flushed := true
    disk.put(true, seen); log.commit(0, position) } }
faults { restart Sink at most 1 }
quiescent p { true in disk.values and disk.values[true] == 2 }"""


def test_a_torn_read_is_marked_although_only_a_crash_exposes_it():
    trace, _ = draw(TORN_READ)
    assert "race on Sink.position" in trace.render()
