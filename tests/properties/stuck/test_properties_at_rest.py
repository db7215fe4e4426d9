"""A property that holds at rest fails if a run gets stuck, and a correct retry gets only a note.

The designs in `tests/data/stuck/` are model-labelled.
"""

import pytest

from dsmc import Limits, Options, Overrides, load
from dsmc.checker.api import check
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.results import Vacuous
from dsmc.checker.strategies.stuck.proofs import Recurrence
from dsmc.checker.strategies.stuck.search import StuckSearch
from tests.support.common import ROOT

DESIGNS = {path.stem: path.read_text() for path in ROOT.glob("tests/data/stuck/*.dsm")}
#: The point of no return of each bug, and a step of its loop.
BUGS = {
    "deaf_server": ("S: crash", "C: retry"),
    "forgotten_outcome": ("Home: crash", "Away: inquire"),
    "frozen_cursor": ("Feed: compact", "Feed: on Fetch"),
    "orphan_lock": ("Worker.1: crash", "Worker.2: while not held"),
    "poison_message": ("Api: on start", "Worker: jobs: requeue malformed"),
    "polling_shard": ("Coord: on Vote from Shard.1, interrupted by a crash", "Shard.1: ask"),
    "short_watchdog": ("Pod: on start", "Pod: kill"),
    "silent_duplicate": ("Packed from Depot to Shop is lost", "Shop: resend"),
    "stale_epoch": ("Broker: crash", "Producer: on Fenced"),
    "stale_setting": ("Update(v: true) from Console to Agent is lost", "Agent: on Beat"),
    "stuck_saga": ("Depot: crash", "Shop: retry"),
    "stuck_undo": ("Bank: on Pay", "Bank: on Refund"),
}
NOTE = "retries are assumed to succeed in the end"
CALL = """import "std/rpc.dsm"
use rpc: RemoteCall<Shop, Bank, bool, bool>
role Shop {
  var paid: bool
  process { paid := rpc.call_until_answered(Bank.1, true) }
}
role Bank { on rpc.serve(shop, order) { return true } }
quiescent settled { Shop.1.paid }
"""
#: Its work ends after 4,096 steps, but no simple measure shows that.
LONG = """var n: 0..4095 = 1
fair action next_number when n != 0 { n := (5 * n + 1) mod 4096 }
quiescent back { n == 0 }
"""


@pytest.fixture
def run(spec):
    def check_text(text, *constants, cache=None, **options):
        (job,) = load(spec(text), Overrides(constants))
        options = Options(**{"threads": 1, "minimise": False} | options)
        return check(job, options, cache=cache)

    return check_text


def list_excuses(report):
    return [excuse for result in report.results for excuse in result.excuses]


def find_failed_reading(report):
    return next(result for result in report.results if result.reading)


def has_note(report):
    return any(NOTE in note for note in report.notes)


@pytest.mark.not_in_ci(but=["short_watchdog", "stuck_undo"])
@pytest.mark.parametrize("name", BUGS)
def test_a_bug_violates_the_reading_by_a_run_with_its_steps(run, name):
    report = run(DESIGNS[name])
    violated = [result for result in report.results if result.word != "holds"]
    trace = violated[0].trace
    assert violated[0].reading or "saga" in DESIGNS[name]  # a saga may never be stuck
    assert report.surprises

    def name_step(step):
        node = "" if step.lane is None or step.is_server_step else trace.lanes[step.lane].name
        return f"{node}: {step.title}" if node else step.title

    assert name_step(trace.steps[trace.decisive]).startswith(BUGS[name][0])
    assert any(BUGS[name][1] in name_step(step) for step in trace.steps[trace.loop + 1 :])
    assert not has_note(report)


@pytest.mark.not_in_ci(but=["short_watchdog", "stale_setting"])
@pytest.mark.parametrize("name", [name for name in BUGS if "const FIXED" in DESIGNS[name]])
def test_a_fix_gets_at_most_a_note(run, name):
    report = run(DESIGNS[name], "FIXED=true")
    assert {(r.word, r.vacuous, r.excuse_doubt) for r in report.results} == {
        ("holds", Vacuous.NO, "")
    }
    assert not list_excuses(report)
    has_loop = name != "short_watchdog"
    has_reading = name != "silent_duplicate"  # the guarantee of a saga itself rules out stuck runs
    assert has_note(report) == (has_loop and has_reading)


@pytest.mark.not_in_ci(but=["polling_shard"])
@pytest.mark.parametrize("name", ["forgotten_outcome", "polling_shard"])
def test_the_named_line_gives_a_violation(run, name):
    line = list_excuses(run(DESIGNS[name]))[0].statement
    report = run(DESIGNS[name].split("\nguarantee")[0] + f"\n{line}")
    assert "violated" in {result.word for result in report.results}


def test_a_plain_action_that_could_help_is_named(run):
    assert "`edit`" in find_failed_reading(run(DESIGNS["stale_setting"])).hint
    assert "fair" not in find_failed_reading(run(DESIGNS["bug_fixed_order"])).hint


@pytest.mark.parametrize(("faults", "is_stuck"), [("lose", False), ("crash Bank at most 1", True)])
def test_a_call_is_stuck_only_if_its_server_is_gone(run, faults, is_stuck):
    report = run(f"{CALL}faults {{ {faults} }}")
    assert bool(list_excuses(report)) == is_stuck
    assert has_note(report) != is_stuck


@pytest.mark.parametrize(("update", "word"), [("true", "holds"), ("not is_calm", "unknown")])
def test_a_proof_by_liveness_needs_a_condition_that_stays_true(run, monkeypatch, update, word):
    def try_liveness(search):
        search.driver.apply(Recurrence(search._prove))

    monkeypatch.setattr(StuckSearch, "_try_all_methods", try_liveness)
    report = run(f"""role Meter {{
  var is_calm: bool = false
  var parity: bool = false
  timeout sample {{ parity := not parity; is_calm := {update} }}
}}
quiescent calm {{ Meter.is_calm }}""")
    assert [result.word for result in report.readings] == [word]


def test_a_condition_that_keeps_turning_false_gets_advice_that_works(run):
    text = DESIGNS["ok_sweeper_lock"]
    result = run(text).result("released_never_stuck")
    assert result.word == "violated"
    assert "keeps turning false" in result.note
    assert "`never stuck released { … }`" in result.hint

    advised = run(text.replace("quiescent", "never stuck"))
    assert advised.result("released").word == "holds"
    assert not advised.warnings
    assert not advised.result("released").is_qualified


def test_an_undecided_loop_is_unknown(run):
    report = run(DESIGNS["bug_network_bound"])
    assert [unmet.unknown for unmet in report.surprises] == [True]
    assert list_excuses(report) == []
    (warning,) = report.warnings
    assert "may be stuck: a state has no way out within the `explore while` bound" in warning.label


def test_leaving_the_bound_does_not_settle_a_condition(run):
    text = """var lit: bool
    var tired: bool
    fair action blink when not tired { lit := not lit }
    fair action tire when lit { tired := true }
    quiescent q { lit }
    """
    assert not run(text).surprises
    assert run(text + "explore while not tired").result("q_never_stuck").word == "unknown"


def test_a_design_that_never_rests_is_still_vacuous_for_other_reasons(run):
    text = "var lit: bool\nvar n: 0..2\nfair action blink { lit := not lit; n := 1 }\n"
    assert not run(text + "quiescent q { n == 1 }").result("q").vacuity
    assert "n == 2" in run(text + "quiescent q { n == 2 implies lit }").result("q").vacuity.text


def test_only_an_accepted_reading_has_a_budget(run, monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.ACCEPTED_STUCK_WORK", 0)
    assert not run(LONG, engine="python").result("back").is_qualified
    accepted = run(LONG + "model m { expect back excuses stuck }", engine="python")
    assert accepted.result("back_never_stuck").word == "unknown"
    assert not accepted.surprises


@pytest.mark.parametrize(("engine", "outcome"), [("python", "proved"), ("c", "complete")])
@pytest.mark.usefixtures("no_work_edges")
def test_a_proof_that_work_ends_comes_first_unless_the_graph_is_cheap(run, engine, outcome):
    countdown = LONG.replace("(5 * n + 1) mod 4096", "n - 1").replace("= 1", "= 4095")
    report = run(countdown, engine=engine)
    outcomes = [entry.outcome for entry in report.attempts if entry.variant == "stuck states"]
    assert outcomes == [outcome]


@pytest.mark.parametrize("fixed", ["false", "true"])
def test_the_cache_gives_the_same_report(run, tmp_path, fixed):
    cache = Cache(Store(tmp_path / "answers"))
    first, second = (run(DESIGNS["stale_epoch"], f"FIXED={fixed}", cache=cache) for _ in range(2))
    assert list_excuses(first) == list_excuses(second)
    assert has_note(first) == has_note(second) == (fixed == "true")


@pytest.mark.not_in_ci("30000000")
@pytest.mark.parametrize("ticks", [30, 30_000_000])
def test_a_timed_retry_fails_in_any_unit(run, ticks):
    text = f"""role Shop {{ timer rest: 0..{ticks}; var paid: bool; var blocked: bool
      action block_card {{ blocked := true }}
      deadline retry when rest == 0 and not paid {{ rest := {ticks}; paid := not blocked }} }}
    quiescent settled {{ Shop.paid }}"""
    report = run(text, limits=Limits(states=100_000))
    assert [unmet.property for unmet in report.surprises] == ["settled_never_stuck"]
