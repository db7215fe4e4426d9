"""A trace claims only what a replay has tested, and has the facts without which it would mislead."""

import pytest

from dsmc.checker.api import Options, check
from dsmc.traces.explanation import races
from dsmc.traces.explanation.conflicts import Footprints
from dsmc.traces.record.findings import Race
from dsmc.traces.story.build import build_story
from tests.support.explanations import edit, list_kinds
from tests.support.laws.causes import confirm_report
from tests.support.laws.sentences.reading import FALSE, confirm_sentences
from tests.support.laws.subject import Spec, Subject


@pytest.fixture
def explain(tmp_path):
    """Return a job and its trace. The law `causes` must accept all but the `refuted` claims."""

    def run(text, name="p", *, refuted=()):
        job = Subject(Spec("s", f"spec s\n{text}"), tmp_path).job
        report = check(job, Options((name,), engine="python", threads=1))
        trace = report.result(name).trace
        assert list_kinds(confirm_report(job, report)) == set(refuted), trace.render()
        return job, trace

    return run


def list_absences(trace):
    return [line for step in trace.steps for line in step.absences]


def list_captions(trace):
    return [caption.text for row in build_story(trace).rows for caption in row.captions]


def test_a_sync_that_would_change_nothing_is_not_missing(explain):
    _, trace = explain("""role A { buffered wal: seq<bool, 1> = []
  var replayed: bool = false
  process { if wal == [] { wal += true; sync wal } }
  on restart { replayed := wal != [] } }
faults { restart A at most 1 }
invariant p { not A.replayed }""")
    assert list_absences(trace) == []


@pytest.mark.parametrize("head", ["process", "on start"])
def test_the_missing_write_is_the_first_that_helps(explain, head):
    _, trace = explain(f"""role A {{ stable a: 0..1 = 0; stable b: 0..1 = 0; stable c: 0..1 = 0
  stable d: 0..1 = 0
  {head} {{ a := 1; b := 1; c := 1; d := 1 }} }}
faults {{ crash A at most 1 }}
quiescent p {{ A.b + A.c + A.d >= 2 * A.a }}""")
    assert list_absences(trace) == ["missing: A crashes before `c := 1` (line 4)"]


@pytest.mark.parametrize("head", ["loop", "while n < 2"])
def test_a_write_of_the_next_round_is_not_missing(explain, head):
    _, trace = explain(f"""role A {{ stable n: 0..2 = 0; stable told: bool = false
  process {{ {head} {{ n := min(n + 1, 2); told := true }} }} }}
faults {{ crash A at most 1 }}
invariant p {{ A.up or not A.told or A.n == 2 }}""")
    assert list_absences(trace) == []


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        ("sleep 2; load := 0", ["missing: Old has not reached `load := 0` (line 2)"]),
        ("sleep 3; load := 0", []),
        ("sleep 2; load := 1", []),
        ("load := 1; sleep 2; load := 0", []),
    ],
    ids=["due", "not due", "no help", "undoes the witness"],
)
def test_an_unreached_write_is_missing_only_if_its_thread_could_help(explain, code, expected):
    _, trace = explain(f"""role Old {{ var load: 0..2 = 2; punctual process {{ {code} }} }}
role New {{ var serving: bool = false; punctual process {{ sleep 2; serving := true }} }}
invariant p {{ Old.load == 0 or not New.serving }}""")
    assert list_absences(trace) == expected


def test_an_unsent_message_that_would_not_help_is_only_a_fact(explain):
    job, trace = explain("""message Note
role A { stable n: 0..2 = 0; var done: bool = false
  action add when not done and n < 2 { done := true; n += 1; send Note to B } }
role B { on Note { skip } }
faults { restart A at most 1 }
invariant p { A.n < 2 }""")
    assert list_absences(trace) == ["A crashes before it sends Note to B"]
    overstated = edit(trace, "A crashes before", "missing: A crashes before")
    assert list_kinds(confirm_sentences(job, overstated)) == {FALSE}


TRUNCATED = """role A { buffered wal: seq<bool, 1> = []
  stable stage: 0..2 = 0
  var lost: bool = false
  process writer { if stage == 0 { wal += true; sync wal; stage := 1 } }
  process flusher { wal := []; sync wal }
  on restart { lost := stage == 1 and wal == [] } }
faults { restart A at most 1 }
invariant p { not A.lost }"""


def test_clearing_a_buffered_log_does_not_read_it(explain):
    _, trace = explain(TRUNCATED)
    (clear,) = [step for step in trace.steps if step.title.startswith("wal := []")]
    assert Footprints(trace).reads[clear.number] == []


def test_each_sync_before_a_crash_is_drawn(explain):
    _, trace = explain("""role A { buffered v: 0..3 = 0; var seen: 0..3 = 0
  action add when v < 3 { v += 1; sync v }
  on restart { seen := v } }
faults { restart A at most 1 without torn writes }
invariant p { A.seen < 3 }""")
    assert trace.render().count("`sync v`") == 3
    assert any("sync wal" in line for line in list_captions(explain(TRUNCATED)[1]))


EARLY_READ = """history h: register<0..1> = 0
message Get
role Reader { action get when not asked { asked := true; begin h.read; send Get to Store }
  var asked: bool = false
  on Get { end h.read -> 0 } }
role Store { var busy: 0..2 = 0
  process { atomic { begin h.write(1); busy := 1; end h.write } }
  on Get { busy := 2; reply Get } }
guarantee linearizable(h)"""


def test_a_read_that_begins_before_the_write_is_no_race(explain, monkeypatch):
    _, trace = explain(EARLY_READ, "linearizable")
    assert not any(isinstance(finding, Race) for finding in trace.findings)

    monkeypatch.setattr(races, "_reorders_operations", lambda *_: False)
    explain(EARLY_READ, "linearizable", refuted=["Race: it only reorders two operations"])


def test_the_path_to_a_read_follows_its_value(explain):
    text = """history h: register<0..1> = 0
message Put(v: 0..1)
message Ping
message Got(id: 0..1, v: 0..1)
role Writer { on start { begin h.write(1); send Put(1) to Fresh; send Ping to Stale } }
role Fresh { on Put(v) { send Got(1, v) to Reader } }
role Stale { on Ping { send Got(1, 0) to Reader } }
role Reader { var best: 0..1 = 0
  on Got(_, 1) { best := 1 }
  on Got(_, 0) when best == 1 { begin h.read; end h.read -> best; begin h.read; end h.read -> 0 } }
guarantee linearizable(h)"""
    _, trace = explain(text, "linearizable")
    assert [trace.message(number).text for number in trace.chain] == ["Put(1)", "Got(1, 1)"]


@pytest.mark.parametrize(
    "code",
    ["let gone = exists v in seen: v == 0; result := if gone then 0 else 1; end h.read -> result",
     "end h.read -> (if exists v in seen: v == 0 then 0 else 1)"],
)  # fmt: skip
def test_the_code_that_computes_a_wrong_answer_is_drawn(explain, code):
    text = f"""history h: register<0..1> = 0
role A {{ var seen: set<0..1> = {{0}}; var result: 0..1 = 0
  on start {{ begin h.write(1); seen += 1; end h.write }}
  action get {{ begin h.read; {code} }} }}
guarantee linearizable(h)"""
    _, trace = explain(text, "linearizable")
    assert any("exists v in seen" in line for line in list_captions(trace))


def test_a_retry_is_not_the_timeout_that_gives_up(explain):
    text = """history s: saga<1..1>
message Do
role O { var tries: 0..3 = 0
  timeout attempt when tries < 2 { s.begin; tries += 1; send Do to S }
  timeout give_up when tries == 2 { tries := 3; s.end } }
role S { var done: bool = false; on Do from o when not done { done := true; s[o].step(1) } }
guarantee all_or_compensated(s)"""
    job, trace = explain(text, "all_or_compensated")
    assert trace.diagnosis.details == ("O had timed out in step 3.",)
    assert list_kinds(confirm_sentences(job, edit(trace, "out in step 3", "out in step 1"))) == {
        FALSE
    }


LEADERS = """message Handover
role S[2] { var leading: bool = self == S.1
  action resign when leading and self == S.1 { leading := false; send Handover to S.2 }
  on Handover { leading := true } }
faults { crash S at most 1 }
invariant p { %s }"""


def test_a_property_that_reads_a_crashed_node_says_so(explain):
    job, trace = explain(LEADERS % "not (S.1.leading and S.2.leading)")
    assert trace.reasons[-1].startswith("S.1 is down, and the property reads its `leading`, which")
    assert list_kinds(confirm_sentences(job, edit(trace, "S.1 is down,", "S.2 is down,"))) == {
        FALSE
    }
    _, aware = explain(LEADERS % "S.1.up or not S.1.leading")
    assert "the property reads" not in aware.render()


def test_a_store_request_has_its_keys_and_condition_and_one_trigger(explain):
    _, trace = explain("""import "std/store.dsm"
use kv: Store<1..2, bool> { const VERSIONS = 2; const UNKNOWN_OUTCOMES = 1 }
role A { var failed: bool = false
  process { try { kv.list_versioned({2}) } catch { stop }
    try { kv.put_if_absent(1, true) } catch { failed := true } } }
invariant p { not A.failed }""")
    assert "kv: list {2} → {}, version 1" in trace.render()
    assert "kv: put 1 := true if absent, unknown outcome" in trace.render()
    assert trace.render("svg").count(">trigger") == 1
