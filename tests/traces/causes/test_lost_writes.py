"""A step that a crash interrupts names the writes that it loses."""

import pytest

from dsmc.checker.api import Options, check, load
from dsmc.reports.cause_places import locate_cause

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
