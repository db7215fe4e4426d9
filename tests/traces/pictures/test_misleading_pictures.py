"""Bugs whose pictures could be true in every word, and still point a reader the wrong way."""

import re
from functools import cache

from dsmc.checker.api import Options, check
from dsmc.traces.story.build import build_story
from tests.support.meaning.sample import open_text
from tests.support.pictures.facts import find_falsehoods

EARLY_TRUNCATION = """spec wal
history tx: transactions<1..2, 0..1> = 0
role Disk {
  buffered log: set<1..2> = {}
  buffered rows: map<1..2, 0..1> = [k: 0 for k in 1..2]
  stable begun: bool = false
  process {
    if begun { stop }
    begun := true
    tx.begin
    tx.write(1, 1); tx.write(2, 1)
    atomic { log := {1, 2}; sync log }
    tx.commit
    rows[1] := 1
    rows[2] := 1
    log := {}
    sync log
    sync rows
  }
  on restart { for k in log { rows[k] := 1 }; sync rows }
}
faults { restart Disk at most 1 }
guarantee acid(tx, Disk.rows)
"""
LAST_VOTE_WINS = """spec tpc
message Prepare
message Vote(yes: bool)
message Decision(ok: bool)
history k: commit<Shard>
role Coord {
  var n: 0..2 = 0
  var allyes: bool = true
  on start { broadcast Prepare to Shard }
  on Vote(y) {
    n += 1
    allyes := y
    if n == 2 { broadcast Decision(allyes) to Shard }
  }
}
role Shard[2] {
  var done: bool = false
  on Prepare { pick y in bool; k.vote(y); reply Vote(y); if not y { done := true; k.decide(false) } }
  on Decision(d) { if not done { done := true; k.decide(d) } }
}
guarantee atomicity(k)
"""
LOSER_UNLOCKS = """spec claim
import "std/store.dsm"
use kv: Store<1..1, Worker>
role Worker[2] {
  var working: bool = false
  process {
    for attempt in 1..2 {
      let won = kv.put_if_absent(1, self)
      if won {
        working := true
        working := false
      }
      let gone = kv.delete(1)
    }
  }
}
invariant mutex { count(w for w in Worker if w.working) <= 1 }
"""
OWN_DEPENDENCIES = """spec causal
message Post(id: 1..2, deps: set<1..2>)
history b: broadcast<1..2>
role Peer[3] {
  var seen: set<1..2> = {}
  var mine: set<1..2> = {}
  action post(id in 1..2) when id not in seen and id == self.index + 1 {
    b.send(id); b.deliver(id)
    broadcast Post(id, mine) to others
    mine += id; seen += id
  }
  on Post(id, deps) when deps subset seen { seen += id; b.deliver(id) }
}
guarantee causal_order(b)
"""
LAST_PUT_WINS = """spec quorum
message Put(v: 0..2)
message Ack(v: 0..2)
message Get
message Got(v: 0..2)
history reg: register<0..2> = 0
role Replica[3] {
  var value: 0..2 = 0
  on Put(v) {
    value := v
    reply Ack(v)
  }
  on Get { reply Got(value) }
}
role Client {
  var phase: 1..4 = 1
  on start { begin reg.write(1); broadcast Put(1) to Replica }
  on 2 of Ack(1) when phase == 1 {
    phase := 2; end reg.write; begin reg.write(2); broadcast Put(2) to Replica
  }
  on 2 of Ack(2) when phase == 2 { phase := 3; end reg.write; begin reg.read; broadcast Get to Replica }
  on 2 of Got(v) as xs when phase == 3 { phase := 4; end reg.read -> max(a for a in xs) }
}
guarantee linearizable(reg)
"""
ENDLESS_RETRY = """spec live
message Req(epoch: 1..2)
message Stale(current: 1..2)
message Ok
role Client {
  var known: 1..2 = 1
  var done: bool = false
  on start { send Req(known) to Server }
  on Stale(c) {
    known := min(known, c)
    send Req(known) to Server
  }
  on Ok { done := true }
}
role Server {
  var term: 1..2 = 1
  action reconfigure when term == 1 { term := 2 }
  on Req(e) { if e == term { reply Ok } else { reply Stale(term) } }
}
eventually finishes { Client.done }
"""


@cache
def find_trace(text):
    with open_text(text) as sample:
        results = check(sample.load(), Options(threads=1)).results
    trace = next(result.shown for result in results if result.shown)
    assert not find_falsehoods(trace)
    return trace


def list_lines(text):
    rows = build_story(find_trace(text)).rows
    return [str(caption.text) for row in rows for caption in row.captions]


def test_the_disk_writes_of_a_transaction_are_drawn():
    lines = list_lines(EARLY_TRUNCATION)
    assert "log: {} → {1, 2}" in lines
    assert "log: {1, 2} → {}" in lines


def test_a_sync_is_no_read():
    assert not any(line.startswith("reads rows") for line in list_lines(EARLY_TRUNCATION))


def test_no_line_spans_a_write_that_it_omits():
    text = """spec gap
    role A {
      var a: bool; var b: bool; var c: bool; var d: bool; var noise: bool
      process { a := true; b := true; noise := true; c := true; d := true }
    }
    invariant p { not (A.a and A.b and A.c and A.d) }
    """
    assert "c := true" in list_lines(text)


def test_a_race_names_the_overwritten_variable_and_not_the_counter():
    assert "race: writes allyes before step 5 writes it" in list_lines(LAST_VOTE_WINS)


def test_a_variable_that_is_sent_under_another_name_is_quoted():
    assert "`broadcast Post(id, mine) to others`: mine = {}" in list_lines(OWN_DEPENDENCIES)


def test_a_message_that_would_only_make_up_for_a_lost_update_is_not_blamed():
    trace = find_trace(LAST_PUT_WINS)
    (cause,) = trace.causes
    assert re.match(r"race on Replica.\d.value", cause)
    assert not trace.missed


def test_a_brief_picture_has_the_results_of_conditional_puts():
    source = find_trace(LOSER_UNLOCKS).render("mermaid")
    puts = re.findall(r"->>\w+: \d+\. (put .*)", source.replace("<br/>", " "))
    assert [put.endswith(": no effect") for put in puts] == [False, True, False]
    assert all(" if " in put for put in puts)
    assert re.findall(r"values\[1\] = (\S+)", source) == ["Worker.1", "absent", "Worker.2"]


def test_the_numbers_of_a_mermaid_diagram_increase():
    source = find_trace(LAST_PUT_WINS).render("mermaid")
    numbers = [int(number) for number in re.findall(r": (\d+)\. ", source)]
    assert numbers == sorted(numbers)
    assert set(numbers) == set(range(1, 15))


def test_mermaid_does_not_cross_out_the_message_that_sustains_a_cycle():
    source = find_trace(ENDLESS_RETRY).render("mermaid").replace("<br/>", " ")
    assert "3. Req(1) (sent in step 1, again in step 4)" in source
    assert "--x" not in source


def test_a_brief_text_says_nothing_twice():
    text = find_trace(LOSER_UNLOCKS).render("text", "brief")
    assert text.count("is violated") == 1
    assert text.count("working := true\n") == 2


def test_a_brief_text_says_what_a_crash_prevents():
    assert "crashes before `sync rows`" in find_trace(EARLY_TRUNCATION).render("text", "brief")


def test_a_brief_text_has_the_race_that_its_picture_brackets():
    assert "race on Coord.allyes" in find_trace(LAST_VOTE_WINS).render("text", "brief")
