"""A trace marks the code that acts on an outdated message, or on values of different ages."""

import pytest

from dsmc.checker.api import Options, check
from dsmc.traces.record.findings import Outdated
from tests.support.explanations import draw, edit, explain, falsify, list_differences, list_kinds
from tests.support.laws.sentences.reading import FALSE, confirm_sentences
from tests.support.meaning.sample import open_text

OLD_ANSWER = """message Save(v: 1..2)
message Saved
message Read
role Editor { var version: 0..2 = 0
  var copies: 0..2 = 0
  action change when version < 2 { version += 1; copies := 0; send Save(version) to Disk }
  on Saved { copies += 1
    if version == 2 and copies == 1 { send Read to Disk } } }
role Disk { var kept: 0..2 = 0
  var stale: bool = false
  on Save(v) { kept := max(kept, v); reply Saved }
  on Read { stale := kept < 2 } }
invariant p { not Disk.stale }"""
ABANDONED = """message Get(k: 1..2)
message Value(v: 1..2)
role Client { var got: 0..2 = 0
  process { send Get(1) to Server
    receive { Value(_) { skip } timeout { skip } }
    send Get(2) to Server
    receive { Value(v) { got := v } } } }
role Server { on Get(k) { reply Value(k) } }
invariant p { Client.got != 1 }"""
LATE_LEASE = """message Granted
network unordered delay at most 1
role Manager { timer left: 0..2 = 2
  on start { send Granted to Holder } }
role Holder { timer lease: 0..2 = 0
  on Granted { lease := 2 } }
invariant p { Holder.lease > 0 implies Manager.left > 0 }"""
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


@pytest.mark.parametrize(
    ("text", "code"),
    [(OLD_ANSWER, "copies += 1"), (LATE_LEASE, "lease := 2"), (ABANDONED, "got := v")],
    ids=["answer", "timer", "thread"],
)
def test_the_write_is_marked_and_the_law_needs_its_evidence(text, code):
    job, trace = explain(text)
    (finding,) = [one for one in trace.findings if isinstance(one, Outdated)]
    assert f"race: runs `{code}` on a" in "".join(draw(text)[1].values())
    assert list_differences(job, trace) == []
    assert len(list_differences(job, falsify(trace, finding))) == 1


FALSIFIED = {
    "other write": (OLD_ANSWER, "runs `copies += 1`", "runs `copies := 0`"),
    "other request": (OLD_ANSWER, "an answer to step 1", "an answer to step 0"),
    "other kind": (OLD_ANSWER, "a newer Save", "a newer Saved"),
    "other age": (LATE_LEASE, "1 tick old", "2 ticks old"),
}


@pytest.mark.parametrize(("text", "true", "false"), FALSIFIED.values(), ids=FALSIFIED)
def test_the_law_rejects_a_false_sentence(text, true, false):
    with open_text(f"spec s\n{text}") as sample:
        job = sample.load()
        trace = check(job, Options(("p",), engine="python")).result("p").trace
        assert not list_kinds(confirm_sentences(job, trace))
        assert list_kinds(confirm_sentences(job, edit(trace, true, false))) == {FALSE}


def test_a_delay_is_no_cause_if_the_lease_is_too_long_anyway():
    text = LATE_LEASE.replace("lease: 0..2", "lease: 0..3").replace("lease := 2", "lease := 3")
    _, trace = explain(text)
    assert Outdated not in map(type, trace.findings)


def test_a_torn_read_is_marked_although_only_a_crash_exposes_it():
    trace, _ = draw(TORN_READ)
    assert "race on Sink.position" in trace.render()


def test_a_timer_that_has_expired_is_not_blamed():
    _, trace = explain("""message Granted
network unordered delay at most 1
role Manager { timer left: 0..3 = 3
  on start { send Granted to Holder } }
role Holder { timer lease: 0..1 = 0
  var busy: bool = false
  on Granted { lease := 1; busy := true }
  punctual process { await busy and lease == 0; sleep 1; busy := false } }
invariant p { Holder.busy implies Manager.left > 0 }""")
    assert Outdated not in map(type, trace.findings)


def test_a_retransmission_to_another_receiver_is_no_newer_request():
    text = OLD_ANSWER.replace("Save(version) to Disk", "Save(1) to Disk; send Save(2) to Tape")
    text = text.replace("max(kept, v)", "min(kept + v, 2)")
    _, trace = explain(text + "\nrole Tape { on Save(_) { skip } }")
    assert "a newer Save" not in trace.render()


def test_a_newer_request_may_go_to_another_receiver():
    text = ABANDONED.replace("Get(2) to Server", "Get(2) to Backup")
    _, trace = explain(text + "\nrole Backup { on Get(k) { reply Value(k) } }")
    assert "a newer Get" in trace.render()
