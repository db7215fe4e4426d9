"""Stricter readings share the search of their guarantee."""

from functools import partial
from random import Random
from types import SimpleNamespace

import pytest

import dsmc
from dsmc.base.defects import STRICT
from dsmc.checker import api
from dsmc.checker.readings import half_transactions, sharing
from dsmc.checker.run.runner import Runner
from dsmc.frontend.static_warnings import list_unconfirmed_suspects
from dsmc.smt.abstraction import Prover
from tests.support.generator.shapes.announcements import write_announcements
from tests.support.laws.early_end import compare_with_whole_check
from tests.support.laws.law import AGREES
from tests.support.specs.transactions import UNDECIDED_VOTER

RELIABLE = UNDECIDED_VOTER.replace("lose at most 1", "")
#: The shard votes yes and never decides, but the coordinator keeps asking. So no run comes to rest.
STUCK_VOTER = """history k: commit<Shard>
message Ping
role Coordinator { process { loop { send Ping to Shard; receive { Ping { } } } } }
role Shard {
  on start { k.vote(true) }
  on Ping { send Ping to Coordinator }
}
guarantee atomicity(k)
"""
#: The second post overtakes the first, and both may arrive twice. The counter makes the spec endless.
OVERTAKEN = """history b: broadcast<1..2>
message Post(n: 1..2)
var ticks: 0..1_000_000 = 0
action tick when ticks < 1_000_000 { ticks += 1 }
role Author { start { b.send(1); send Post(1) to Reader; b.send(2); send Post(2) to Reader } }
role Reader { on Post(n) { b.deliver(n) } }
guarantee fifo_order(b)
"""
SAGA = """history s: saga<1..1>
role Shop {
  var stage: 0..2 = 0
  on start { stage := 1 }
  timeout finish when stage == 1 { s.begin; s.step(1); s.end(true); stage := 2 }
}
guarantee exactly_once(s)
"""


@pytest.fixture
def run(spec):
    return lambda text, **options: dsmc.check(dsmc.load(spec(text))[0], dsmc.Options(**options))


def list_words(results):
    return [(result.name, result.word) for result in results]


def has_second_system(report):
    return any(entry.variant.startswith("extra properties") for entry in report.attempts)


def test_a_correct_design_needs_no_second_system(run):
    report = run(RELIABLE)
    assert list_words(report.results) == [("atomicity", "holds")]
    assert list_words(report.readings) == [("no_blocking", "holds")]
    assert not has_second_system(report)
    assert has_second_system(run(RELIABLE, keep_going=True))


@pytest.mark.parametrize("text", [UNDECIDED_VOTER, STUCK_VOTER], ids=["at rest", "stuck"])
def test_a_violated_reading_gets_its_run(run, text):
    report = run(text)
    assert list_words(report.results[-2:]) == [("atomicity", "holds"), ("no_blocking", "violated")]
    assert report.result("no_blocking").trace
    assert has_second_system(report) == (text is STUCK_VOTER)


def test_the_readings_of_a_violated_guarantee_keep_no_search_going(run):
    report = run(OVERTAKEN, engine="python")
    assert list_words(report.results) == [("fifo_order", "violated")]
    assert report.statistics.states < 200
    assert "not checked" not in str(report)


def test_a_limit_shows_no_reading(run):
    text = OVERTAKEN.replace("message Post", "network fifo\nmessage Post")
    report = run(text, limits=dsmc.Limits(states=50), hunt=False, engine="python")
    assert "no_duplication" not in str(report)
    assert report.result("fifo_order").word == "unknown"


def test_a_reading_turns_no_event_into_a_step(run):
    text = SAGA.replace("  timeout", "  timeout announce when stage == 1 { s.begin }\n  timeout")
    report = run(text + "ltl at_once { always (Shop.stage == 1 implies next Shop.stage == 2) }")
    assert report.result("at_once").word == "holds"
    assert not report.surprises


@pytest.mark.parametrize(
    ("text", "name"),
    [(SAGA, "all_or_compensated_at_rest"), (RELIABLE, "no_blocking_at_rest")],
    ids=["two parts", "one part"],
)
def test_a_property_may_have_the_name_of_a_part_of_a_reading(run, text, name):
    report = run(text + f"var is_fine: bool = false\ninvariant {name} {{ is_fine }}")
    assert [unmet.property for unmet in report.surprises] == [name]


def test_a_model_cannot_name_a_part_of_a_shared_reading(run):
    with pytest.raises(dsmc.SpecError, match="D407"):
        run(SAGA + "model m { expect all_or_compensated_at_rest holds }")


#: The two loops have one safe form.
LOOPS = """history b: broadcast<1..2>
role Site {{
  var first: 1..2 = 1
  var second: 1..2 = 1
  var ticks: 0..50 = 0
  action tick when first == 1 and second == 2 and ticks < 50 {{ ticks += 1 }}
  process {{
    atomic {{ for n in {{1, 2}} {{ first := n }} }}
    atomic {{ for n in {{1, 2}} {{ second := n }} }}
    b.send(1); b.send(2)
    {deliveries}
  }}
}}
guarantee fifo_order(b)
guarantee no_creation(b)
"""
IN_ORDER = "b.deliver(1); b.deliver(2)"


@pytest.fixture
def searches(monkeypatch):
    """The label and the number of states of each search for a doubt or a reading."""
    found = []
    decide = Runner.decide

    def record(runner, machine, query, label="", *rest):
        outcome = decide(runner, machine, query, label, *rest)
        if label.startswith(("warnings", "extra properties")):
            found.append((label, outcome.statistics.states))
        return outcome

    monkeypatch.setattr(Runner, "decide", record)
    return found


@pytest.mark.parametrize(
    ("deliveries", "count", "is_doubted"),
    [
        (IN_ORDER, 1, False),
        ("b.deliver(3 - first); b.deliver(first)", 1, True),
        (IN_ORDER + "; if first == 1 { b.deliver(2) }", 2, True),
    ],
    ids=["harmless", "guarantee violated", "reading violated"],
)
def test_a_safe_form_is_searched_with_its_readings(spec, searches, deliveries, count, is_doubted):
    report = api.check(*dsmc.load(spec(LOOPS.format(deliveries=deliveries))), ends_early=True)
    assert list_words(report.readings) == [("no_duplication", "holds")]
    assert [warning.code for warning in report.warnings] == (["D881"] * 2 if is_doubted else [])
    assert [label for label, _ in searches] == ["warnings"] * count

    _, states = searches[0]
    assert (states < 100) == is_doubted, "a violation must end the search"


def test_the_places_of_a_partial_write_have_one_search(spec, searches):
    writes = (f"atomic {{ tx.write({key}, 1); staged[{key}] := 1 }}" for key in (1, 2, 3))
    text = f"""history tx: transactions<1..3, 0..1> = 0
    role Store {{
      stable staged: map<1..3, 0..1>
      stable rows: map<1..3, 0..1>
      process {{ tx.begin; {"; ".join(writes)}; atomic {{ rows := staged; tx.commit }} }}
      on restart {{ tx.recover(rows) }}
    }}
    faults {{ restart Store at most 1 }}
    guarantee atomicity(tx)"""
    (job,) = dsmc.load(spec(text))
    assert [one.warning.code for one in list_unconfirmed_suspects(job)] == ["D865"] * 2
    assert not api.check(job, ends_early=True).warnings
    assert [label for label, _ in searches].count("warnings") == 1


@pytest.mark.parametrize(
    ("sending", "codes", "count"),
    [
        ("b.send(n); send Line(n) to Reader", [], 0),
        ("send Line(n) to Reader; b.send(n)", ["D887"], 1),
        ("if n == 1 { b.send(n) }; send Line(n) to Reader", [], 1),
    ],
    ids=["in order", "late", "never sent"],
)
def test_the_main_search_refutes_a_late_send(spec, searches, sending, codes, count):
    text = f"""history b: broadcast<1..2>
    message Line(n: 1..2) synchronous
    role Writer {{ on start {{ for n in 1..2 {{ {sending} }} }} }}
    role Reader {{ on Line(n) {{ b.deliver(n) }} }}
    guarantee fifo_order(b)"""
    report = api.check(*dsmc.load(spec(text)), ends_early=True)
    assert list_words(report.results) == [("fifo_order", "holds")]
    assert [warning.code for warning in report.warnings] == codes
    assert [label for label, _ in searches] == ["warnings"] * count
    assert "no creation" not in str(report)


HANDED_OVER = """history b: broadcast<1..2>
role Member {
  var inbox: set<1..2> = {}
  on start { b.send(1); b.send(2); inbox := {1, 2} }
  timeout hand_over(number in inbox) { inbox -= number; b.deliver(number) }
}
guarantee total_order(b)
guarantee reliable(b)
"""


def list_shared(job):
    variant = sharing.share_readings(job, dsmc.Options())
    return [promise.property for promise in variant.guarantees] if variant else []


def test_the_solver_shows_that_a_step_is_progress_anyway(spec, run):
    assert "no_duplication" in list_shared(*dsmc.load(spec(HANDED_OVER)))
    report = run(HANDED_OVER)
    assert ("no_duplication", "holds") in list_words(report.readings)
    assert not has_second_system(report)


#: Only the reading remembers `begin`. So without it, the next step after the start is `finish`.
IDLE_ANNOUNCEMENT = """history s: saga<1..1>
role Shop {
  var stage: 0..2 = 0
  var jobs: set<1..2> = {}
  on start { stage := 1 }
  timeout announce(job in 1..2) when stage == 1 { jobs -= job; s.begin }
  timeout finish when stage == 1 { s.begin; s.step(1); s.end(true); stage := 2; jobs := {1} }
}
guarantee exactly_once(s)
ltl at_once { always (Shop.stage == 1 implies next Shop.stage == 2) }
"""


def test_a_write_that_may_change_nothing_is_no_progress(run):
    assert run(IDLE_ANNOUNCEMENT).result("at_once").word == "holds"


def test_the_audit_refutes_a_false_claim_of_progress(run, monkeypatch):
    def prove_anything(prover, claim):
        prover._report_to_audit(claim)
        return True

    monkeypatch.setattr(Prover, "_decide", prove_anything)
    monkeypatch.delenv(STRICT)
    report = run(IDLE_ANNOUNCEMENT)
    assert report.result("at_once").word == "holds"
    (defect,) = (warning for warning in report.warnings if warning.code == "D847")
    assert "a random state refutes" in defect.message


@pytest.mark.parametrize("seed", range(16))
def test_sharing_changes_no_verdict_on_an_announcement(spec, seed):
    (job,) = dsmc.load(spec(write_announcements(Random(seed))))
    outcomes = list(compare_with_whole_check(SimpleNamespace(job=job), None))
    assert AGREES in outcomes
    assert not any(outcome.differences for outcome in outcomes)


#: A crash between the two writes leaves `{stored}` in the first row.
TWO_ROWS = """history tx: transactions<1..2, 0..1> = 0
role Store {{
  stable rows: map<1..2, 0..1>
  var stage: 0..3 = 0
  on start {{ tx.begin; stage := 1 }}
  timeout first when stage == 1 {{ atomic {{ tx.write(1, 1); rows[1] := {stored}; stage := 2 }} }}
  timeout second when stage == 2 {{
    atomic {{ tx.write(2, 1); rows := [k: 1 for k in 1..2]; tx.commit; stage := 3 }}
  }}
}}
faults {{ crash Store at most 1 }}
guarantee atomicity(tx, Store.rows)
"""
WHOLE_ROWS = TWO_ROWS.format(stored=0)
HALF_ROWS = TWO_ROWS.format(stored=1)


def test_half_transactions_share_the_main_search(run):
    report = run(WHOLE_ROWS)
    assert ("half_transaction", "holds") in list_words(report.readings)
    assert not has_second_system(report)


@pytest.mark.parametrize(("text", "word"), [(WHOLE_ROWS, "holds"), (HALF_ROWS, "violated")])
def test_a_half_transaction_in_the_main_search_is_only_a_suspicion(run, monkeypatch, text, word):
    # Without a sample, even the rows of a committed transaction look like half a transaction.
    monkeypatch.setattr(half_transactions, "_sample_shapes", lambda *_: set())
    report = run(text)
    assert ("half_transaction", word) in list_words(report.readings)


def test_the_main_search_does_not_excuse_half_a_transaction(run):
    report = run(HALF_ROWS)
    assert report.result("atomicity").word == "holds"
    assert report.result("half_transaction").trace


@pytest.fixture
def run_long(run, monkeypatch):
    """Check a spec as if it had much code, and more states than a first attempt can visit."""
    monkeypatch.setattr(sharing, "estimate_reducing", lambda _: 1.0)
    return partial(run, reductions=dsmc.Reductions(after=4))


@pytest.mark.parametrize(
    ("text", "name"),
    [(WHOLE_ROWS, "half_transaction"), (HANDED_OVER, "no_duplication")],
    ids=["sample", "solver"],
)
def test_costly_readings_join_after_the_first_attempt(spec, run_long, text, name):
    assert name not in list_shared(*dsmc.load(spec(text)))
    report = run_long(text)
    assert (name, "holds") in list_words(report.readings)
    assert name not in [result.name for result in report.results]
    assert not has_second_system(report)


@pytest.mark.parametrize("text", [WHOLE_ROWS, HANDED_OVER], ids=["sample", "solver"])
def test_a_failing_check_does_not_pay_for_sharing(run_long, text):
    report = run_long(text + "invariant never { false }")
    assert report.result("never").word == "violated"
    assert not {"half_transaction", "no_duplication"} & {p.name for p in report.system.properties}


def test_a_reading_that_joins_late_gets_its_run(run_long):
    assert run_long(HALF_ROWS).result("half_transaction").trace
    repeated = HANDED_OVER.replace("b.deliver(number)", "b.deliver(number); b.deliver(number)")
    assert run_long(repeated).result("no_duplication").trace


@pytest.mark.parametrize(
    ("lines", "is_shared"),
    [
        ("expect atomicity holds", True),
        ("expect all hold", True),
        ("", False),
    ],
    ids=["named", "all others", "left open"],
)
def test_a_model_with_a_bug_shares_the_readings_that_it_demands(run, lines, is_shared):
    model = f"model m {{\n expect never violated\n {lines}\n }}"
    report = run(f"{RELIABLE}\ninvariant never {{ false }}\n{model}")
    assert not report.surprises
    assert list_words(report.readings) == [("no_blocking", "holds")]
    assert has_second_system(report) != is_shared


def test_the_readings_of_an_expected_violation_stay_out(spec):
    text = OVERTAKEN + "model m { expect fifo_order violated; expect all hold }"
    assert not list_shared(*dsmc.load(spec(text)))


def test_a_model_with_a_bug_still_fails_for_a_shared_reading(run):
    model = "model m { expect never violated; expect atomicity holds }"
    report = run(f"{UNDECIDED_VOTER}\ninvariant never {{ false }}\n{model}")
    assert [unmet.property for unmet in report.surprises] == ["no_blocking"]
    assert report.result("no_blocking").trace
