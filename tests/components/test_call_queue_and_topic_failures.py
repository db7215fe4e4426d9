"""The failures of calls, queues and topics, and how reports state them."""

import json

import pytest

from dsmc import Options, load
from dsmc.base.diagnostics import Mistakes
from dsmc.checker.api import check
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.results import list_needs, list_violated

QUEUE = """import "std/queue.dsm"
use jobs: Queue<Worker, 1..1> { const TIMEOUTS = 0 }
message Metric
var sent: 0..2 = 0
role Api {
  var told: bool = false
  on start { jobs.publish(1); send Metric to self }
  on Metric { told := true }
}
role Worker { on jobs.deliver(_) { jobs.ack(); sent := min(sent + 1, 2) } }
invariant at_most_once { sent <= 1 }
quiescent handled { sent >= 1 }
quiescent is_told { Api.1.told }
quiescent one_survives { sent >= 1 or Api.1.told }
"""
RETRIES = """import "std/rpc.dsm"
use rpc: RemoteCall<Client, Server, bool, bool> { const CALLS = 1 }
role Client { process { rpc.call_until_answered(Server.1, true) } }
role Server {
  stable runs: 0..2 = 0
  on rpc.serve(_, _) { work: runs := min(runs + 1, 2); return true }
}
eventually answered { Client.1.finished }
invariant once { Server.1.runs <= 1 }
"""
TRANSFER = """import "std/rpc.dsm"
use rpc: RemoteCall<Shop, Bank, bool, bool> { const CANCELLATIONS = 1; const CALLS = 1 }
role Shop { process { rpc.call(Bank.1, true) } }
role Bank {
  var a: 0..1 = 1
  var b: 0..1 = 0
  proc move() { a := 0; b := 1 }
  on rpc.serve(_, _) { BODY; return true }
}
quiescent money_kept { Bank.1.a + Bank.1.b == 1 }
"""
#: The consumer skips an item that equals the last one, which a replay of 1, 2, 1, 2 defeats.
REPLAY = """import "std/topic.dsm"
use events: Topic<Worker, 1..2> { const REBALANCES = 0 }
role Api { on start { events.publish(0, 1); events.publish(0, 2) } }
role Worker {
  stable latest: 0..2 = 0
  stable applied: 0..4 = 0
  on events.deliver(_, _, n) { atomic { if n != latest { latest := n; applied += 1 } } }
}
invariant applied_once { Worker.1.applied <= 2 }
"""


@pytest.mark.not_in_ci(but=["duplicate Metric", "violated2"])
@pytest.mark.parametrize(
    ("faults", "violated"),
    [
        ("lose at most 1", {"handled", "is_told"}),
        ("lose at most 2", {"handled", "is_told", "one_survives"}),
        ("lose jobs", {"handled"}),
        ("lose jobs, Metric at most 1", {"handled", "is_told"}),
        ("lose Metric", {"is_told"}),
        ("lose at most 1 when to == Api.1", {"is_told"}),
        ("lose jobs when Api.1.told", {"handled"}),
        ("duplicate", {"at_most_once"}),
        ("duplicate jobs at most 1", {"at_most_once"}),
        ("duplicate Metric", set()),
    ],
)
def test_faults_of_a_queue(checked, faults, violated):
    report = checked(f"{QUEUE}faults {{ {faults} }}")
    assert list_violated(report) == violated
    assert "D816" not in [warning.code for warning in report.warnings]


@pytest.mark.parametrize(
    ("fault", "violated"), [("lose", "handled"), ("duplicate", "at_most_once")]
)
def test_a_fault_without_a_target_strikes_an_imported_queue(checked, tmp_path, fault, violated):
    library = tmp_path / "library.dsm"
    library.write_text(QUEUE)
    report = checked(f'import "{library}"\nfaults {{ {fault} at most 1 }}')
    assert violated in list_violated(report)


def test_a_fault_without_a_target_strikes_a_nested_instance(checked):
    report = checked("""component Inner { shared var lost: bool; shared on lose { lost := true } }
        component Outer { use inner: Inner }
        role R { use outer: Outer }
        faults { lose at most 1 }
        invariant kept { not outer.inner.lost }""")
    assert list_violated(report) == {"kept"}


@pytest.mark.parametrize(("body", "warns"), [("stop", True), ("quit()", True), ("return", False)])
def test_stop_in_a_delivery_gets_a_warning(checked, body, warns):
    report = checked(f"""import "std/queue.dsm"
        use jobs: Queue<Worker, bool>
        role Worker {{
          proc quit() {{ stop }}
          process {{ quit() }}
          on jobs.deliver(_) {{ {body} }}
        }}""")
    assert ("D843" in [warning.code for warning in report.warnings]) == warns


def test_a_scenario_names_the_fault_of_a_queue(checked):
    scenarios = """faults { lose jobs; duplicate jobs }
        scenario lost { Api.1.start; lose jobs; expect jobs.items() == [] }
        scenario copied impossible { Api.1.start; duplicate jobs }"""
    verdicts = words(checked(QUEUE + scenarios))
    assert (verdicts["lost"], verdicts["copied"]) == ("possible", "holds")


def test_coverage_counts_the_fault_of_a_queue(run_dsmc, spec):
    path = spec(QUEUE + "faults { duplicate jobs at most 1 }")
    lines = run_dsmc("check", path, "--coverage").stdout.splitlines()
    (line,) = (line for line in lines if line.endswith("faults { duplicate jobs at most 1 }"))
    assert line.split()[0].isdigit()


def test_lineage_driven_search_refuses_the_faults_of_a_queue(spec):
    (job,) = load(spec(QUEUE + "faults { lose at most 1 }"))
    with pytest.raises(Mistakes, match="faults of components"):
        check(job, Options(strategy="lineage"))


def test_a_report_names_the_failures_that_a_run_uses(checked):
    report = checked(QUEUE + "faults { duplicate at most 1 }")
    assert list_needs(report, "at_most_once") == [
        "needs: jobs: duplicate 1, or another duplicate; at_most_once holds without duplicates"
    ]
    report = checked(QUEUE.replace("TIMEOUTS = 0", "TIMEOUTS = 1") + "faults { crash Api }")
    (need,) = list_needs(report, "at_most_once")
    assert (
        need == "needs: timeout of a delivery in jobs; at_most_once holds without failures of jobs"
    )


@pytest.mark.not_in_ci("duplicate-True", "fail work-False", "lose-False")
@pytest.mark.parametrize(
    ("faults", "is_answered"),
    [
        ("", True),
        ("lose at most 3", True),
        ("fail work at most 3", True),
        ("restart Server at most 2; duplicate at most 1", True),
        ("duplicate", True),
        ("lose", False),
        ("fail work", False),
        ("crash Server", False),
        ("partition at most 1", False),
    ],
)
def test_a_call_until_it_is_answered(checked, faults, is_answered):
    report = checked(f"{RETRIES}faults {{ {faults} }}")
    assert list_violated(report) - {"no_deadlock"} == {"once"} | (
        set() if is_answered else {"answered"}
    )


def test_a_loop_of_calls_is_pointed_to_the_right_form(checked):
    call = "rpc.call_until_answered(Server.1, true)"
    report = checked(
        RETRIES.replace(call, "loop { if rpc.call(Server.1, true) != none { break } }")
    )
    (result,) = (result for result in report.results if result.name.startswith("assert"))
    assert "call_until_answered" in result.trace.render("text")


@pytest.mark.not_in_ci(but=["atomic { move() }"])
@pytest.mark.parametrize("threads", ["", "[1]"])
@pytest.mark.parametrize(
    ("body", "violated"),
    [
        ("a := 0; b := 1", {"money_kept"}),
        ("move()", {"money_kept"}),
        ("try { move() } catch { a := 1 }", {"money_kept"}),
        ("atomic { move() }", set()),
    ],
)
def test_a_handler_is_cancelled_between_statements(checked, threads, body, violated):
    text = TRANSFER.replace("BODY", body).replace("on rpc", f"on{threads} rpc")
    text = text.replace("CANCELLATIONS = 1", "CANCELLATIONS = 2")
    assert list_violated(checked(text)) == violated


@pytest.mark.not_in_ci(but=["db.begin();"])
@pytest.mark.parametrize(
    ("begin", "commit", "violated"), [("", "", {"kept"}), ("db.begin();", "db.commit();", set())]
)
def test_a_cancellation_rolls_back(checked, begin, commit, violated):
    text = f"""import "std/rpc.dsm"
        import "std/database.dsm"
        use rpc: RemoteCall<Shop, Bank, bool, bool> {{ const CANCELLATIONS = 1; const RETRIES = 1 }}
        use db: Database<0..1, 0..1>
        init {{ db.rows[0] := 1; db.rows[1] := 0 }}
        role Shop {{ process {{ rpc.call(Bank.1, true) }} }}
        role Bank {{ on rpc.serve(_, _) {{ {begin} db.write(0, 0); db.write(1, 1); {commit} return true }} }}
        faults {{ lose at most 1 }}
        quiescent kept {{ db.rows[0] + db.rows[1] == 1 }}"""
    assert list_violated(checked(text)) == violated


def test_no_handler_is_cancelled_by_default(checked):
    assert not list_violated(
        checked(TRANSFER.replace("BODY", "move()").replace("const CANCELLATIONS = 1;", ""))
    )


def test_a_topic_replays_from_the_committed_offset(checked):
    assert not list_violated(checked(REPLAY))
    assert list_violated(checked(REPLAY + "faults { restart Worker at most 1 }")) == {
        "applied_once"
    }


def test_a_commit_in_revoked_may_succeed_or_be_too_late(checked):
    text = """import "std/topic.dsm"
        use events: Topic<Worker, bool> { const COMMIT = events.manual }
        role Api { start { events.publish(0, true) } }
        role Worker {
          var answer: option<bool> = none
          on events.deliver(_, _, _) { skip }
          on events.revoked(part) { answer := some(events.commit(part, 1)) }
        }
        invariant never_accepted { Worker.1.answer != some(true) }
        invariant never_refused { Worker.1.answer != some(false) }
        quiescent assigned_again { Worker.1.events.has(0) }"""
    assert list_violated(checked(text)) == {"never_accepted", "never_refused"}


def test_a_consumer_that_throws_also_gives_up_a_partition_that_it_has_lost(checked):
    text = """import "std/topic.dsm"
        use events: Topic<Worker, 1..2>
        role Api { start { events.publish(0, 1); events.publish(0, 2) } }
        role Worker {
          var has_skipped: bool = false
          on events.deliver(_, _, n) { if n == 1 { throw } else { has_skipped := true } }
        }
        invariant in_order { not Worker.1.has_skipped }"""
    assert not list_violated(checked(text))


def test_a_topic_rejects_concurrent_deliveries(checked):
    assert "assert_line_2" in list_violated(checked(REPLAY.replace("on events", "on[2] events")))


def test_each_group_reads_every_partition(checked):
    text = """import "std/topic.dsm"
        use events: Topic<Worker, 0..1> { const GROUPS = 2; const PARTITIONS = 2; const REBALANCES = 0 }
        role Api { start { events.publish(0, 0); events.publish(1, 1) } }
        role Worker[2] {
          var seen: seq<0..1, 2> = []
          start { events.join(if self == Worker.1 then 0 else 1) }
          on events.deliver(_, _, n) { seen += n }
        }
        quiescent everything { forall w in Worker: w.seen.len == 2 }
        reachable overtakes { Worker.1.seen == [1, 0] }"""
    assert not list_violated(checked(text))


def test_a_consumer_that_lost_its_partition_works_but_cannot_commit(checked):
    text = """import "std/topic.dsm"
        use events: Topic<Worker, bool> { const COMMIT = events.manual }
        role Api { start { events.publish(0, true) } }
        role Worker[2] {
          var is_working: bool = false
          var is_refused: bool = false
          on events.deliver(part, offset, _) {
            is_working := true
            atomic { is_refused := not events.commit(part, offset + 1); is_working := false }
          }
        }
        reachable both_work { forall w in Worker: w.is_working }
        reachable refusal { Worker.1.is_refused and events.committed[0][0] == 0 }
        quiescent committed { events.committed[0][0] == 1 }"""
    assert not list_violated(checked(text))


def test_every_format_lists_the_assumptions(run_dsmc, tmp_path):
    spec, page = tmp_path / "own.dsm", tmp_path / "report.html"
    spec.write_text("""component Cache {
          const TTL = 2
          assume "entries <b> expire after {TTL} ticks"
          assume "nothing is cached" when TTL == 0
        }
        role R { use cache: Cache { const TTL = 1 + 2 } }
        invariant fine { R.1.up }""")
    expected = "entries <b> expire after 3 ticks"
    text = run_dsmc("check", spec, "--html", page).stdout
    assert f"  note: cache assumes: {expected}\n" in text
    assert "expire after 3 ticks" in page.read_text()
    assert expected not in page.read_text()
    (data,) = json.loads(run_dsmc("check", spec, "--json").stdout)
    assert data["component_assumptions"] == {"cache": [expected]}


@pytest.mark.parametrize(
    ("member", "code"),
    [
        ("shared on corrupt { skip }", "D201"),
        ("shared on lose { skip }; shared on lose { n := 0 }", "D202"),
        ('assume "{m}"', "D201"),
        ('action a { emit error "x" }', "D201"),
    ],
)
def test_mistakes_in_a_component(checked, member, code):
    with pytest.raises(Mistakes) as caught:
        checked(f"component C {{ shared var n: 0..1; {member} }}\nrole R {{ use c: C }}")
    assert [one.code for one in caught.value.diagnostics] == [code]


@pytest.mark.not_in_ci("queue", "retries", "topic")
@pytest.mark.parametrize(
    "text",
    [
        QUEUE + "faults { lose at most 1; duplicate jobs at most 1 }",
        RETRIES + "faults { lose at most 2 }",
        TRANSFER.replace("BODY", "try { move() } catch { a := 1 }").replace("on rpc", "on[1] rpc"),
        REPLAY + "faults { restart Worker at most 1 }",
    ],
    ids=["queue", "retries", "cancellation", "topic"],
)
def test_the_reference_interpreter_agrees(text):
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


def test_the_callbacks_of_a_topic_may_wait(checked):
    report = checked("""import "std/topic.dsm"
        use events: Topic<Worker, bool> { const CAPACITY = 1 }
        role Api { start { events.publish(0, true) } }
        role Worker[2] {
          var is_loaded: bool
          on events.assigned(_) { await true; is_loaded := true }
          on events.revoked(_) { await true; is_loaded := false }
          on events.deliver(_, _, _) { assert is_loaded and events.is_current() }
        }
        quiescent one_owner { count(w for w in Worker if w.is_loaded and w.events.has(0)) == 1 }
        eventually consumed { events.committed[0][0] == 1 }""")
    assert list_violated(report) == set()
