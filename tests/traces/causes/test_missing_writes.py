"""A trace states the write that did not happen, and the law `causes` rejects a false statement of one."""

import re

import pytest

from dsmc.checker.api import Options, check
from dsmc.traces.record.graph import Dependence
from dsmc.traces.selection.picture import Keep, Layout, Omit, select, select_lines
from dsmc.traces.story.build import build_full_story
from dsmc.traces.story.captions import TRIGGER
from tests.support.explanations import draw, edit, list_kinds
from tests.support.laws.sentences.reading import FALSE, confirm_sentences
from tests.support.meaning.sample import open_text

UNLOGGED_VOTE = """message Ask
message Yes
role V { stable voted: bool = false
  on Ask { if not voted { reply Yes
    voted := true } } }
role K[2] { var won: bool = false
  on start { send Ask to V }
  on Yes { won := true } }
faults { restart V at most 1 }
invariant p { not (K.1.won and K.2.won) }"""
EARLY_ACK = """message Put
message Ack
role C { var acked: bool = false
  on start { send Put to S }
  on Ack { acked := true } }
role S { buffered v: 0..1 = 0
  on Put { v := 1
    reply Ack
    sync v } }
faults { restart S at most 1 }
invariant p { C.acked implies S.v == 1 }"""
UNSENT = """message Paid
role O { stable paid: bool = false
  action pay when not paid { paid := true; send Paid to S } }
role S { var shipped: bool = false; on Paid { shipped := true } }
faults { restart O at most 1 }
quiescent p { O.paid implies S.shipped }"""
EARLY_OFFSET = """role W { stable offset: 0..1 = 0
  stable handled: 0..2 = 0
  punctual process { if offset == 0 { offset := 1
      sleep 1
      handled += 1 } } }
faults { restart W at most 1 }
quiescent p { W.handled == 1 }"""
SLOW_HANDOVER = """role Old {
  var serving: bool = true
  punctual process {
    pick drain in 1..5
    sleep drain
    serving := false
  }
}
role New {
  var serving: bool = false
  punctual process { sleep 3; sleep 1; serving := true }
}
invariant p { not (Old.serving and New.serving) }"""
OVERTAKEN = """message Put
message Stored
message Get
message Value(fresh: bool)
role Replica[3] {
  var fresh: bool = false
  on Put { fresh := true; reply Stored }
  on Get { reply Value(fresh) }
}
role Client {
  var stale: bool = false
  var creations: 1..2 = 1
  process {
    broadcast Put to Replica
    broadcast Put to Replica                 # a retry
    receive { Stored { skip } }
    broadcast Get to Replica
    receive { quorum of Value(v) from Replica as values { if true in values { stop } } }
    creations += 1
    stale := true
  }
}
invariant p { not Client.stale }"""
BYPASSED = """message Elected
message Read
role Old { var leader: bool = true
  var stale: bool = false
  on Elected { leader := false }
  on Read when leader { stale := true } }
role New { var leader: bool = false
  timeout win when not leader { leader := true; send Elected to Old; send Elected to C } }
role C { on Elected { send Read to Old } }
invariant p { not Old.stale }"""
RETRY = """message Charge
message Ok
role C { process { send Charge to B
  receive { Ok { skip } timeout { send Charge to B } } } }
role B { var n: 0..2 = 0; on Charge { n += 1; reply Ok } }
invariant p { B.n <= 1 }"""
LOST_IN_CYCLE = """message Ping
role A { timeout t when true { send Ping to B } }
role B { var got: bool = false; on Ping { got := true } }
faults { lose }
eventually p { B.got }"""
LATE_IN_CYCLE = """message Drain
message Drained
role Boss {
  var waiting: bool = false
  var busy: bool = false
  var done: bool = false
  timeout ask when not busy and not done { busy := true; waiting := true; send Drain to Worker }
  timeout give_up when waiting { waiting := false }
  on Drained { busy := false; if waiting { done := true } }
}
role Worker { on Drain { reply Drained } }
eventually p { Boss.done }"""
UNANSWERED_RETRY = """message Put
message Ack
role C { var acked: bool = false
  on start { send Put to S; send Put to S }
  on Ack { acked := true } }
role S { var stored: bool = false
  on Put { if not stored { stored := true; reply Ack } } }
faults { lose Ack at most 1 }
quiescent p { C.acked }"""
EVICTION = """symbols Key[3]
message Save(counts: map<Key, 0..1>)
message Check(key: Key)
role Client { on start { send Save([k: 1 for k in Key]) to Server } }
role Server {
  var saved: map<Key, 0..1> = [k: 0 for k in Key]
  var missing: bool = false
  on Save(counts) {
    var kept = counts
    pick victim in Key
    kept[victim] := 0
    saved := kept
    send Check(Key.1) to self
  }
  on Check(k) { if saved[k] == 0 { missing := true } }
}
invariant p { not Server.missing }"""
DROPPED_JOB = """message Job
role C { on start { send Job to W } }
role W { var done: bool = false
  var retry: bool = false
  on Job { either { done := true } or { retry := true } or { skip } }
  timeout again when retry { retry := false; done := true } }
quiescent p { W.done }"""

MISSING = {
    "write": (UNLOGGED_VOTE, ["V crashes before `voted := true` (line 6)"]),
    "sync": (EARLY_ACK, ["S crashes before `sync v` (line 10)"]),
    "send": (UNSENT, ["O crashes before it sends Paid to S"]),
    "crashed thread": (EARLY_OFFSET, ["W crashes before `handled += 1` (line 6)"]),
    "slow thread": (SLOW_HANDOVER, ["Old has not reached `serving := false` (line 7)"]),
    "tie": (
        OVERTAKEN,
        [
            f"Put from Client has not reached Replica.{n}, which would run `fresh := true` (line 8)"
            for n in (2, 3)
        ],
    ),
    "bypassed": (
        BYPASSED,
        ["Elected from New has not reached Old, which would run `leader := false` (line 6)"],
    ),
    "timed out": (RETRY, ["Ok from B has not reached C"]),
    "lost": (
        LOST_IN_CYCLE,
        ["Ping from A never reaches B, which would run `got := true` (line 4)"],
    ),
    "not repeated": (
        UNANSWERED_RETRY,
        [
            "Ack from S never reaches C, which would run `acked := true` (line 6)",
        ],
    ),
    "late": (LATE_IN_CYCLE, ["Drained from Worker comes too late for `done := true` (line 10)"]),
}


@pytest.mark.not_in_ci(but=["bypassed", "send"])
@pytest.mark.parametrize(("text", "expected"), MISSING.values(), ids=MISSING)
def test_every_absence_has_one_style(text, expected):
    trace, _ = draw(text)
    assert re.findall("missing: (.*)", trace.render()) == expected
    captions = [caption for row in build_full_story(trace).rows for caption in row.captions]
    drawn = [
        caption.text.removeprefix("missing: ") for caption in captions if caption.style == TRIGGER
    ]
    for line in expected:
        assert any(map(line.endswith, drawn))


FALSIFIED = {
    "other line": (UNLOGGED_VOTE, "(line 6)", "(line 5)"),
    "write that ran": (UNSENT, "it sends Paid to S", "`paid := true` (line 4)"),
    "other receiver": (UNSENT, "sends Paid to S", "sends Paid to O"),
    "other node": (EARLY_OFFSET, "W crashes before", "V crashes before"),
    "other fate": (RETRY, "has not reached", "never reaches"),
    "other write": (BYPASSED, "`leader := false` (line 6)", "`stale := true` (line 7)"),
    "other step": (LATE_IN_CYCLE, "`done := true` (line 10)", "`waiting := false` (line 9)"),
    "other branch": (DROPPED_JOB, "chooses `skip`", "chooses `done := true`"),
}


@pytest.mark.parametrize(("text", "true", "false"), FALSIFIED.values(), ids=FALSIFIED)
def test_the_law_rejects_a_false_sentence(text, true, false):
    with open_text(f"spec s\n{text}") as sample:
        job = sample.load()
        trace = check(job, Options(("p",), engine="python")).result("p").trace
        assert list_kinds(confirm_sentences(job, edit(trace, true, false))) == {FALSE}


def test_an_absence_depends_on_the_reader_of_the_old_value():
    trace, _ = draw(UNLOGGED_VOTE)
    graph = trace.execution.graph
    (absence,) = [absence for absence, _ in graph.list_absences() if not absence.alternative]
    (vertex,) = [one for one in graph.vertices if one.subject is absence]
    (edge,) = vertex.edges
    assert edge.kind is Dependence.WOULD_REPLACE
    assert graph.vertices[edge.dependent].subject.evaluation.expr.span.text == "not voted"


def test_a_thread_that_would_only_undo_its_violating_write_is_not_missed():
    trace, _ = draw("""role A { var busy: bool; process { busy := true; busy := false } }
invariant p { not A.busy }""")
    assert "missing" not in trace.render()


def test_a_choice_and_a_write_to_a_local_appear():
    _, rows = draw(EVICTION)
    assert "picks victim = Key.1\n`kept[victim] := 0`" in rows[2]
    assert "chooses `skip`" in draw(DROPPED_JOB)[1][2]


def test_only_the_iteration_with_the_violation_shows_the_test_of_its_loop():
    trace, _ = draw("""role A { var sent: 0..4 = 0
  process { var i: 0..4 = 0
    while i <= 2 { sent += 1; i += 1 } } }
invariant p { A.sent <= 2 }""")
    steps = select(trace, select_lines(trace, marked=()), Layout()).steps
    tests = [steps[step.number] for step in trace.steps if step.title.startswith("while")]
    assert tests == [Omit.BOOKKEEPING, Omit.BOOKKEEPING, Keep.EXPLAINED]


def test_decisions_that_help_equally_are_both_shown():
    trace, _ = draw("""const FILTER = false
const VALIDATE = false
var bad: bool = true
var passed: bool
var stored: bool
action forward when not passed { if not (FILTER and bad) { passed := true } }
action store when passed { if not (VALIDATE and bad) { stored := true } }
invariant p { not stored }""")
    assert [culprit.step for culprit in trace.culprits] == [1, 2]


def test_a_sure_decision_outranks_one_that_the_model_sets():
    text = """spec s
const EAGER = false
const VALIDATE = false
var bad: bool = true
var stage: 0..3 = 0
action forward when stage == 0 { if EAGER { stage := 2 } else { stage := 1 } }
action catch_up when stage == 1 { stage := 2 }
action store when stage == 2 { if not (VALIDATE and bad) { stage := 3 } }
invariant p { stage != 3 }
model half { const EAGER = true }"""
    with open_text(text) as sample:
        trace = check(sample.load(), Options(("p",), engine="python")).result("p").trace
    (cause,) = trace.causes
    assert "because VALIDATE is false" in cause
