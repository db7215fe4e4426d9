"""Where a component differs from a product, a constant offers that behaviour or the report says so."""

import pytest

import dsmc
from dsmc.checker import api
from tests.support.common import words
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

TOPIC = 'import "std/topic.dsm"\nuse events: Topic<Reader, bool> { %s }\n'
HANDLER = """
var handled: bool = false
role Api { on start { events.publish(0, true) } }
role Reader { on events.deliver(_, _, _) { work: handled := true } }
quiescent safe { handled }
"""
SAVER = """
role Api { on start { events.publish(0, true); events.publish(0, false) } }
role Reader[2] {
  var unsaved: option<0..2>
  on events.assigned(_) { unsaved := none }
  on events.deliver(_, offset, _) { unsaved := some(offset + 1) }
  timeout save when unsaved != none { events.commit(0, unsaved?); unsaved := none }
}
transition safe { events.committed[0][0] >= old(events.committed[0][0]) }
"""
FAILURE = "faults { fail work at most 1 }\n"
#: For each constant: the other constants, a spec that it breaks, and the assumption without it.
OPTIONS = {
    "STALE_COMMITS": ("const COMMIT = events.manual", SAVER, "only a partition's owner can commit"),
    "COMMIT_ON_THROW": ("const REBALANCES = 0", HANDLER + FAILURE, "a throw commits nothing"),
    "START_AT_END": ("const REBALANCES = 0", HANDLER, "groups start at offset 0"),
}
THROWER = (
    TOPIC % "const REBALANCES = 0; const COMMIT = events.manual; const PARTITIONS = 2"
    + """
role Api { on start { events.publish(0, true) } }
role Reader {
  var lost: set<0..1> = {}
  var is_refused: bool = false
  on events.deliver(_, _, _) { work: events.commit(0, 1) }
  on events.revoked(part) { lost += part; is_refused := not events.commit(part, 0) }
}
faults { fail work at most 1 }
reachable both_revoked { Reader.1.lost == {0, 1} }
invariant in_time { not Reader.1.is_refused }
quiescent resumed { events.committed[0][0] == 1 and Reader.1.events.has(1) }
"""
)


def write_option(name, value):
    constants, text, _ = OPTIONS[name]
    return TOPIC % f"{constants}; const {name} = {value}" + text


def list_assumptions(report):
    return "; ".join(text for _, text in report.configuration.assumptions)


@pytest.mark.not_in_ci(but=["START_AT_END"])
@pytest.mark.parametrize("name", OPTIONS)
@pytest.mark.parametrize(("value", "verdict"), [("false", "holds"), ("true", "violated")])
def test_an_option_of_a_topic_replaces_its_assumption(name, value, verdict, checked):
    report = checked(write_option(name, value))
    assert words(report)["safe"] == verdict
    assert (OPTIONS[name][2] in list_assumptions(report)) == (value == "false")


def test_the_options_of_a_topic_cost_nothing_by_default(unpack_release):
    jobs = dsmc.load(unpack_release("0.3.0.dev0-3") / "topic.dsm")
    (job,) = (job for job in jobs if job.name == "early")
    found = api.check(job, dsmc.Options(to_the_end=True, threads=1)).statistics
    assert (found.states, found.transitions) == (342, 1132)


def test_a_topic_names_every_assumption_by_default(checked):
    found = list_assumptions(checked(TOPIC % "const REBALANCES = 0" + HANDLER))
    assert all(text in found for *_, text in OPTIONS.values())
    assert "reordered" in found


def test_a_consumer_that_missed_a_rebalance_cannot_commit_even_with_stale_commits(checked):
    text = (
        TOPIC % "const COMMIT = events.manual; const STALE_COMMITS = true"
        + """
    role Api { on start { events.publish(0, true) } }
    role Reader {
      var is_refused: bool = false
      on events.deliver(part, _, _) { is_refused := not events.commit(part, 1) }
    }
    reachable refusal { Reader.1.is_refused }"""
    )
    assert words(checked(text))["refusal"] == "reachable"


def test_the_run_and_the_report_say_that_a_group_starts_at_the_end(checked):
    report = checked(write_option("START_AT_END", "true"))
    assert "skips all earlier items (START_AT_END)" in list_assumptions(report)
    titles = [step.title for step in report.result("safe").trace.steps]
    assert any("skip the earlier items" in title for title in titles)


def test_a_group_that_has_committed_does_not_start_at_the_end(checked):
    text = (
        TOPIC % "const START_AT_END = true; const COMMIT = events.manual"
        + """
    var is_ready: bool = false
    var handled: bool = false
    role Api { process { await is_ready; events.publish(0, true) } }
    role Reader {
      on events.assigned(part) { if not is_ready { is_ready := events.commit(part, 0) } }
      on events.deliver(_, _, _) { handled := true }
    }
    quiescent safe { handled }"""
    )
    assert words(checked(text))["safe"] == "holds"


def test_a_consumer_that_throws_runs_revoked_for_each_partition_and_joins_again(checked):
    found = words(checked(THROWER))
    assert (found["both_revoked"], found["in_time"], found["resumed"]) == (
        "reachable",
        "holds",
        "holds",
    )


@pytest.mark.not_in_ci(but=["START_AT_END"])
@pytest.mark.parametrize("name", [*OPTIONS, "revoked"])
def test_the_reference_interpreter_agrees(name):
    with open_text(write_option(name, "true") if name in OPTIONS else THROWER) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


@pytest.mark.parametrize("consumers", [1, 2])
def test_the_reference_interpreter_agrees_on_prefetched_items(consumers):
    text = f"""import "std/queue.dsm"
    use jobs: Queue<Worker, bool> {{ const PREFETCH = true; const TIMEOUTS = 0 }}
    role Source {{ start {{ jobs.publish_ordered(0, false); jobs.publish_ordered(0, true) }} }}
    role Worker[{consumers}] {{ var last: bool = false; on jobs.deliver(item) {{ work: last := item }} }}"""
    with open_text(f"{text}\n{FAILURE}") as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


@pytest.mark.parametrize("value", ["false", "true"])
def test_gap_locks_say_what_they_omit(value, checked):
    text = f"""import "std/database.dsm"
    use db: Database<0..1, bool> {{ const GAP_LOCKS = {value} }}
    role User {{ process {{ db.read_for_update(0) }} }}"""
    found = list_assumptions(checked(text))
    assert ("that key only" in found) == ("unlike in MySQL" in found) == (value == "true")


UNHANDLED = """import "std/topic.dsm"
use events: Topic<C, bool> { const REBALANCES = 0 }
role P { process { events.publish(0, true) } }
role C { var n: 0..2
  on events.deliver(_, _, _) { if n == 0 { n := 1; throw }; n := 2 } }
invariant never { C.1.n < 2 }
"""


def test_a_throw_without_a_revoked_handler_keeps_its_released_counts(checked):
    report = checked(UNHANDLED + "model m { expect never violated in 10 steps; expect states 14 }")
    assert (report.result("never").steps, report.statistics.states) == (10, 14)
    with open_text(UNHANDLED) as sample:
        outcome = compare(sample)
    assert outcome.agrees, outcome


#: Item 0 is parked by a handler that then throws. The producer's code decides where item 1 is by then.
PARKER = """
var seen: set<bool> = {}
role Api { %s }
role Reader { on events.deliver(_, _, item) { seen += item; if not item { throw } } }
quiescent none_lost { seen == {false, true} }
"""
TOGETHER = "on start { atomic { events.publish(0, false); events.publish(%d, true) } }"
AFTER_THE_FETCH = (
    "process { events.publish(0, false); await false in seen; events.publish(0, true) }"
)


@pytest.mark.parametrize(
    ("constants", "producer", "verdict"),
    [
        ("const COMMIT_ON_THROW = true", TOGETHER % 0, "violated"),
        ("const COMMIT_ON_THROW = true; const PARTITIONS = 2", TOGETHER % 1, "violated"),
        ("const COMMIT_ON_THROW = true", AFTER_THE_FETCH, "holds"),
    ],
)
def test_a_closing_consumer_commits_the_items_that_its_batch_can_hold(
    constants, producer, verdict, checked
):
    report = checked(TOPIC % f"const REBALANCES = 0; {constants}" + PARKER % producer)
    assert words(report)["none_lost"] == verdict
