"""A picture has the writes, messages and names that a reader needs to see what went wrong."""

import re

import pytest

from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.traces.formats import Detail
from dsmc.traces.story.build import build_story
from tests.support.laws.causes import confirm_report
from tests.support.laws.sentences.reading import confirm_sentences
from tests.support.pictures.facts import find_falsehoods

FORGOTTEN_CONFLICT = """history tx: transactions<1..1, 0..2> = 0
var row: 0..2 = 0
var users: 0..3 = 0
var conflict: bool = false
role Teller[2] { process {
  tx.begin
  let x = row
  users += 1
  tx.read(1, x)
  atomic { if conflict { tx.abort } else { row := x + 1; conflict := true; tx.write(1, x + 1); tx.commit } }
  atomic { users -= 1; if users == 0 { conflict := false } }
} }
guarantee serializable(tx)"""

OVERTAKEN = """message Publish(id: 1..2)
message Dispatch(id: 1..2)
network fifo
history b: broadcast<1..2>
role Producer { process { for id in 1..2 { b.send(id); send Publish(id) to Broker } } }
role Broker {
  var backlog: seq<1..2, 2> = []
  var owner: Consumer = Consumer.1
  on Publish(id) { backlog += id }
  action rebalance when owner == Consumer.1 { owner := Consumer.2 }
  timeout forward when backlog.len > 0 {
    send Dispatch(backlog.first) to owner; backlog := backlog.remove(0) }
}
role Consumer[2] { on Dispatch(id) { b.deliver(id) } }
guarantee fifo_order(b)
"""

TWO_PROCESSES = """history tx: transactions<1..1, 0..2> = 0
role Store {
  var row: 0..2 = 0
  proc add() { tx.begin; let x = row; tx.read(1, x); atomic { row := x + 1; tx.write(1, x + 1); tx.commit } }
  process deposit { add() }
  process interest { add() }
}
guarantee serializable(tx)"""


@pytest.fixture
def explain(tmp_path):
    """Return the first counterexample of a spec. Its sentences and pictures must be true."""

    def explain(text, **options):
        (tmp_path / "s.dsm").write_text(text)
        (job,) = load(tmp_path / "s.dsm")
        report = check(job, Options(engine="python", **options))
        assert not [outcome for outcome in confirm_report(job, report) if outcome.differences]
        trace = next(result.trace for result in report.results if result.trace)
        assert not find_falsehoods(trace)
        return trace

    return explain


def list_labels(trace):
    """Return the labels of the brief picture from top to bottom."""
    tags = build_story(trace, Detail.BRIEF).tags
    return [tag.text for tag in sorted(tags, key=lambda tag: tag.step or trace.length + 1)]


def test_the_concurrency_control_of_transactions_is_drawn(explain):
    trace = explain(FORGOTTEN_CONFLICT)
    control = [label for label in list_labels(trace) if label.startswith(("users", "conflict"))]
    assert control == ["users = 1", "conflict = true", "users = 0", "conflict = false", "users = 1"]
    assert "`users == 0`" in trace.render("svg")


def test_the_read_of_a_flag_into_a_local_is_drawn(explain):
    text = FORGOTTEN_CONFLICT.replace("users += 1", "users := 3; let saw = conflict")
    labels = list_labels(explain(text.replace("if conflict", "if saw")))
    assert labels.count("reads conflict = false") == 2
    assert "conflict = true" in labels


def test_an_overtaken_message_is_followed_through_a_broker(explain):
    story = build_story(explain(OVERTAKEN), Detail.BRIEF)
    in_flight = [arrow for arrow in story.arrows if arrow.ended is None and not arrow.is_hidden]
    assert [arrow.forms[0] for arrow in in_flight] == ["Dispatch(1)"]


def test_a_message_may_end_in_the_buffer_of_a_broker(explain):
    text = OVERTAKEN.replace("backlog.first", "backlog.last").replace("(0)", "(backlog.len - 1)")
    trace = explain(text.replace("owner := Consumer.2", "skip"))
    assert list_labels(trace)[-2:] == ["1 not delivered", "backlog = [1]"]


@pytest.mark.parametrize(
    ("declared", "store", "label"),
    [
        ("set<1..2> = {}", "held += n", "held = {2}"),
        ("map<1..2, bool>", "held[n] := true", "held[2] = true"),
        ("option<1..2> = none", "held := some(n)", "held = 2"),
    ],
)
def test_a_message_may_end_in_the_buffer_of_its_receiver(explain, declared, store, label):
    trace = explain(f"""message M(n: 1..2)
history b: broadcast<1..2>
role A {{ on start {{ for n in 1..2 {{ b.send(n); send M(n) to B }} }} }}
role B {{
  var count: 0..2 = 0
  var held: {declared}
  on M(n) {{ if n == count + 1 {{ count += 1; b.deliver(n) }} else {{ {store} }} }}
}}
guarantee reliable(b)""")
    ending = [tag.text for tag in build_story(trace).tags if tag.step is None]
    assert ending == ["2 never delivered", label]

    (buffer,) = trace.buffers
    assert find_falsehoods(replace(trace, buffers=(replace(buffer, now="0"),)))


def test_a_crash_during_recovery_loses_its_write(explain):
    trace = explain("""history tx: transactions<1..1, 0..1> = 0
role S { stable log: bool; buffered rows: map<1..1,0..1>
 on start { tx.begin; tx.write(1,1); atomic { log := true; tx.commit }; rows[1] := 1 }
 on restart { if log { rows[1] := 1; log := false; sync rows } } }
faults { restart S at most 2 }
guarantee durability(tx, S.rows)""")
    assert "unsynced rows[1] = 1 is lost" in trace.render()
    assert "crashes before `sync rows`" in list_labels(trace)
    assert list_labels(trace).count("restart") == 2
    assert [(outage.begun, outage.ended) for outage in build_story(trace).outages] == [(1, 3)]


def test_transactions_are_named_after_their_processes(explain, tmp_path):
    trace = explain(TWO_PROCESSES)
    sentence = trace.diagnosis.sentence
    assert "Store (deposit) and Store (interest)" in sentence

    wrong = replace(trace.diagnosis, sentence=sentence.replace("interest", "fees"))
    (job,) = load(tmp_path / "s.dsm")
    outcomes = confirm_sentences(job, replace(trace, diagnosis=wrong))
    assert any(outcome.differences for outcome in outcomes)


def test_the_sessions_of_a_database_are_named_after_their_processes(explain):
    trace = explain("""import "std/database.dsm"
use db: Database<1..1, bool>
role Shop {
  proc claim() { db.begin(); let row = db.read(1); db.write(1, row == none); db.commit() }
  process web { claim() }
  process batch { claim() }
}
guarantee serializable(db)""")
    assert {name for name, _ in trace.anomaly.transactions} == {"Shop (web)", "Shop (batch)"}
    assert "Shop (web)    db: begin read_committed\n" in trace.render("text", "brief")


@pytest.mark.parametrize("number", [1, 2])
def test_a_saga_keeps_its_number_even_if_its_thread_has_the_same(explain, number):
    trace = explain(f"""message Pay
history s: saga<1..2>
role Shop {{
  process web {{ s.begin; s.end }}
  process phone {{ send Pay to Bank; s[(self, {number})].end }}
}}
role Bank {{ on Pay {{ s[(Shop.1, {number})].step(1) }} }}
guarantee all_or_compensated(s)""")
    assert f"saga {number} of Shop" in trace.diagnosis.sentence


def test_a_saga_keeps_the_number_zero(explain):
    trace = explain("""history s: saga<1..1>
role Shop { on start { for id in 0..1 {
  s[(self, id)].begin; s[(self, id)].step(1); s[(self, id)].end(id == 1, {1})
} } }
guarantee all_or_compensated(s)""")
    assert "saga 0 of Shop" in trace.diagnosis.sentence


@pytest.mark.parametrize(("first", "second"), [(3, 4), (2, 1)])
def test_a_session_that_the_spec_numbers_keeps_its_number(explain, first, second):
    text = TWO_PROCESSES.replace("proc add()", "proc add(n: 1..4)").replace("tx.", "tx[(self, n)].")
    trace = explain(text.replace("add()", f"add({first})", 1).replace("add()", f"add({second})"))
    assert f"Store/{first}" in trace.diagnosis.sentence
    assert f"Store/{second}" in trace.diagnosis.sentence


def test_long_values_that_differ_only_at_their_start_are_told_apart(explain):
    trace = explain(
        """enum Kind { order_status_changed_notification }
type Body = (1..2, Kind, Kind, Kind)
history b: broadcast<Body>
fun body(n: 1..2): Body = (n, KIND, KIND, KIND)
role Peer { on start { b.send(body(1)); b.send(body(2)); b.deliver(body(2)); b.deliver(body(1)) } }
guarantee fifo_order(b)""".replace("KIND", "order_status_changed_notification")
    )
    assert re.search(r"delivered .2, .* before .1, ", trace.diagnosis.sentence)


def test_operations_are_named_after_their_processes(explain):
    trace = explain("""history h: register<0..1> = 0
role C {
  process writer { begin h.write(1); end h.write }
  process reader { begin h.read; end h.read -> some(0) }
}
guarantee linearizable(h)""")
    assert "C (reader) read 0 after C (writer)'s write" in trace.diagnosis.sentence


def test_only_a_replay_makes_a_node_a_bystander(explain):
    text = """var n: 0..1 = 0
role A { process { n := 1 } }
role Log { var lines: 0..1 = 0; process { lines := 1 } }
quiescent p { n == 0 }"""
    trace = explain(text)
    assert "not drawn (bystanders): Log" in build_story(trace).notes
    assert "not drawn: Log" in build_story(explain(text, minimise=False)).notes

    svg = trace.render("svg").replace("(bystanders): Log", "(bystanders): A")
    assert find_falsehoods(trace, svg) == ["bystander: A"]


def test_a_brief_picture_has_no_bare_control_flow(explain):
    trace = explain("""role A { var n: 0..2 = 0; process { while n < 2 { n := 1 - n } } }
ltl p { eventually A.n == 2 }""")
    assert list_labels(trace) == ["n = 1", "n = 0"]
    assert "the cycle repeats" in trace.render("svg", "brief")


def test_a_brief_picture_labels_a_deferred_event_once(explain):
    trace = explain("""import "std/database.dsm"
use db: Database<1..1, bool>
history s: saga<1..2>
role Shop {
  process {
    s[self].begin; db.begin()
    db.write(1, true)
    on commit { s[self].step(1) }
    db.commit()
    s[self].end
  }
}
guarantee all_or_compensated(s)""")
    assert list_labels(trace) == ["begin", "step 1", "rows[1] = true", "end"]


def test_every_label_of_a_call_names_its_request(explain):
    trace = explain("""import "std/rpc.dsm"
enum Request { reserve_seats_for_a_group(first: 0..999, last: 0..999) }
use api: RemoteCall<Client, Server, Request, bool>
role Client { process { let answer = api.call(Server, reserve_seats_for_a_group(100, 200)) } }
role Server { var asked: bool = false; on api.serve(client, request) { asked := true; return true } }
invariant p { not Server.asked }""")
    call, *_ = build_story(trace, Detail.BRIEF).arrows
    assert call.forms == ("Call(reserve_seats_for_a_group(…))",)


@pytest.mark.parametrize(
    ("is_imported", "order"),
    [(True, ["Bank", "Shop", "Stock"]), (False, ["Stock", "Bank", "Shop"])],
)
def test_imported_roles_stand_beside_the_role_that_they_talk_to(
    explain, tmp_path, is_imported, order
):
    services = """message Go
role Stock { var done: bool = false; on Go { done := true } }
role Bank { var done: bool = false; on Go { done := true } }"""
    (tmp_path / "services.dsm").write_text(services)
    head = 'import "services.dsm"' if is_imported else services
    trace = explain(f"""{head}
role Shop {{ on start {{ send Go to Stock; send Go to Bank }} }}
invariant p {{ not (Stock.done and Bank.done) }}""")
    story = build_story(trace)
    assert list(map(story.name_lane, story.order)) == order


def test_a_thread_with_several_sagas_gives_its_name_to_none(explain):
    trace = explain("""history s: saga<1..2>
role Shop { process web { s[(self, 1)].begin; s[(self, 1)].end; s[(self, 0)].step(1); s[(self, 0)].end } }
guarantee all_or_compensated(s)""")
    assert "the saga of Shop ended" in trace.diagnosis.sentence
