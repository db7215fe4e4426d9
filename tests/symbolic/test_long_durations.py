"""Durations in milliseconds: verdicts, traces and scenarios do not cost a state or a step for each tick."""

import json

import pytest

from dsmc import Limits, Options, load
from dsmc.checker.api import check
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.run.engines import list_engines
from dsmc.frontend.variants import derive
from dsmc.reports.attempts import reductions_text
from dsmc.traces.formats import FORMATS
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.planted.edits import Edit
from tests.planted.planting import plant
from tests.support.common import words

HOUR = 3_600_000
LEASE = """spec lease
const LEASE = 3600000
const MARGIN = 0
message Grant
network unordered delay at most 100
role Master {
  timer wait: 0..LEASE + MARGIN = 0
  var granted: bool = false
  var leading: bool = false
  action grant when not granted { granted := true; wait := LEASE + MARGIN; send Grant to Holder }
  timeout take when granted and wait == 0 and not leading { leading := true }
}
role Holder {
  timer lease: 0..LEASE = 0
  on Grant { lease := LEASE }
}
invariant exclusive { not (Master.1.leading and Holder.1.lease > 50) }
"""
LATE = """const L = 3600000
role Leader {
  timer lease: 0..L = L
  var leading: bool = true
  timeout resign when leading and lease <= 1000 { leading := false }
}
role Standby {
  timer wait: 0..L + 5000 = L + 5000
  var leading: bool = false
  timeout take when not leading and wait == 0 { leading := true }
}
invariant one_leader { not (Leader.1.leading and Standby.1.leading) }
"""
NOTICE = """const DAY = 86400000
message Go
role A {
  timer t: 0..DAY = DAY
  var sent: bool = false
  deadline go when t == 0 and not sent { sent := true; send Go to B }
}
role B { var got: bool = false; on Go { got := true } }
eventually arrives { B.1.got }
"""
CLOCK = """const DAY = 86400000
role Site {
  clock now: 0..DAY
  var issued: bool = false
  var used: bool = false
  action issue when now == 0 { issued := true }
  action spend when issued and now <= 3630000 { used := true }
}
scenario waits { Site.issue; ...; expect Site.1.now == 3600007; tick Site; Site.spend }
scenario works { ...; expect Site.1.used and Site.1.now == 7200000 }
scenario late impossible { Site.issue; ...; expect Site.1.now == 3630001; Site.spend }
"""
BEATS = """message Beat
network unordered delay at most 1000
role Leader { punctual process { loop { send Beat to Follower; sleep 5000 } } }
role Follower { timer patience: 0..150000 = 150000; on Beat { patience := 150000 } }
"""
#: Specs in which `p` holds.
DRAFTS = {
    "month": """role A { clock now: 0..2**40; var done: bool
      punctual process { sleep 2**32; done := true } }
    invariant p { A.done implies A.now >= 2**32 }""",
    "time of day": """role A { clock now: 0..200000000; var at: 0..200000000
      punctual process { sleep 6; await now mod 86400000 == 5; at := now } }
    invariant p { A.at in {0, 86400005} }""",
    "wide parameter": """role A { timer t: 0..100000 = 100000; var got: 0..100000
      deadline d(k in 5000..100000) when got == 0 and k >= t and k <= 6000 { got := k } }
    invariant p { A.got in {0, 6000} }""",
    "delay bound": """message Pay delay at most 60000
    role A { var paid: bool; on start { send Pay to self }; on Pay { paid := true } }
    eventually p { A.paid }""",
}


@pytest.fixture
def load_text(tmp_path):
    def write(text):
        path = tmp_path / "spec.dsm"
        path.write_text(text, encoding="utf-8")
        return load(path)[0]

    return write


def run(job, engine="symbolic", **options):
    return check(job, Options(engine=engine, limits=Limits(states=500_000), **options))


def count_ticks(trace):
    return sum(step.leap or 1 for step in trace.steps if step.title.startswith("time passes"))


@pytest.mark.parametrize(("margin", "verdict"), [(49, "violated"), (50, "holds")])
def test_the_verdict_depends_on_a_single_tick(load_text, margin, verdict):
    report = run(load_text(LEASE.replace("MARGIN = 0", f"MARGIN = {margin}")))
    assert words(report) == {"exclusive": verdict}
    assert report.statistics.states < 100


def test_no_flag_is_needed(load_text):
    report = run(load_text(LEASE.replace("MARGIN = 0", "MARGIN = 50")), "auto")
    assert (words(report), report.statistics.engine.name) == ({"exclusive": "holds"}, "symbolic")


def test_a_long_wait_is_one_step_of_every_format(load_text):
    (result,) = run(load_text(LEASE)).results
    trace = result.trace
    assert (count_ticks(trace), result.shortest) == (HOUR, False)
    assert all(len(trace.render(format)) < 50_000 for format in FORMATS)
    assert f"t={HOUR}" in trace.render("svg")
    leaps = [step["leap"] for step in json.loads(trace.render("json"))["steps"] if "leap" in step]
    assert sum(leaps) + len(leaps) == HOUR


def test_a_run_of_few_ticks_lists_each(load_text):
    (result,) = run(load_text(LEASE.replace("3600000", "300"))).results
    assert (result.steps, count_ticks(result.trace)) == (303, 300)
    assert "leap" not in result.trace.render("json")


def test_a_cause_counts_the_ticks_of_leaps(load_text):
    (result,) = run(load_text(LATE)).results
    assert "could run `resign`, which is ready during 6000 ticks" in result.trace.render()


def test_a_saved_scenario_repeats_the_waits(load_text):
    job = load_text(LEASE)
    saved = export_scenario(job, run(job).results[0].trace, "spec.dsm")
    assert "3,599,949 ticks pass" in saved
    assert reproduces(job, saved)


@pytest.mark.not_in_ci("auto")
@pytest.mark.parametrize("engine", ["symbolic", "auto"])
def test_liveness(load_text, engine):
    assert words(run(load_text(NOTICE), engine, audit_length=0))["arrives"] == "holds"
    result = run(load_text(NOTICE + "faults { lose at most 1 }"), engine, audit_length=0).results[0]
    assert (result.word, count_ticks(result.trace)) == ("violated", 24 * HOUR)
    assert result.trace.needs[0].verdict == "holds"


def test_scenarios_pass_long_waits(load_text):
    report = run(load_text(CLOCK))
    assert words(report) == {"waits": "possible", "works": "possible", "late": "holds"}
    assert [count_ticks(result.trace) for result in report.results[:2]] == [HOUR + 8, 2 * HOUR]


@pytest.mark.parametrize("asked", [{"is_counted": True}, {"shortest": frozenset({0})}])
def test_counts_and_lengths_are_those_of_ticks(load_text, asked):
    system = derive(load_text(LEASE)).system
    assert next(list_engines(system, Query(Question(frozenset(), 0)))).query.facts.has_delays
    query = next(list_engines(system, Query(Question(frozenset(), 0, **asked)))).query
    assert (query.facts.has_delays, query.facts.width) == (False, 0)


def test_ticks_take_over_if_a_timer_must_be_known(load_text):
    text = """role A {
      timer t: 0..300 = 300
      var seen: map<0..300, bool>
      var paid: 0..1000000000 = 0
      action note(cents in 1..1000000000) when paid == 0 { paid := cents; seen[t] := true }
    }
    reachable noted { A.1.seen[298] }"""
    assert words(run(load_text(text), hunt=False)) == {"noted": "reachable"}


def test_the_audit_withdraws_a_proof_that_lacks_a_tick(load_text):
    too_short = Edit("reduce.delays.step", "Op.LE, self._ticks, timer", "Op.LT, self._ticks, timer")
    with plant([too_short]):
        (result, *_) = run(load_text(LEASE)).results
    assert result.word == "unknown"
    assert "its delay step differs from the ticks" in result.note


@pytest.mark.not_in_ci(but=["month"])
@pytest.mark.parametrize("name", DRAFTS)
def test_a_draft_needs_few_states(load_text, name):
    report = check(load_text(DRAFTS[name]), Options(engine="symbolic", limits=Limits(states=50)))
    assert words(report)["p"] == "holds"


def test_messages_that_pile_up_end_the_race(load_text):
    text = BEATS.replace("5000 }", "50000 }") + "faults { partition at most 1 }"
    report = check(load_text(text), Options(threads=1, limits=Limits(states=20_000_000)))
    assert words(report) == {"no_deadlock": "holds"}
    assert not any(entry.too_large for entry in report.attempts)


@pytest.mark.parametrize(
    ("line", "remedy"),
    [
        ("faults { drift at most 9 }", "choose the error once"),
        ("model m { expect states 9 }", "expect only the verdict"),
    ],
)
def test_an_unknown_result_says_why_ticks_were_kept(load_text, line, remedy):
    report = check(load_text(BEATS + line), Options(limits=Limits(states=100), hunt=False))
    assert f"spec.dsm:5); {remedy}" in report.notes[-1]
    assert f"spec.dsm:5); {remedy}" in reductions_text(report)


def test_unknown_liveness_names_the_step_that_repeats(load_text):
    report = run(load_text(BEATS + "always eventually p { Follower.patience > 0 }"), hunt=False)
    assert words(report)["p"] == "unknown"
    assert all(part in report.notes[-1] for part in ("`send Beat", "spec.dsm:3", "bound it by"))


def test_an_invariant_with_a_short_period_does_not_divide_a_wait(load_text):
    text = """role A { clock now: 0..86400000; var done: bool; action go { done := true } }
    invariant p { A.now mod 10 != 7 or A.now < 80000000 }"""
    (result,) = run(load_text(text)).results
    assert (count_ticks(result.trace), result.steps) == (80_000_007, 2)


@pytest.mark.not_in_ci("lose at most 1")
@pytest.mark.parametrize(("faults", "verdict"), [("", "holds"), ("lose at most 1", "violated")])
def test_the_race_goes_on_in_the_check_of_the_last_states(load_text, faults, verdict):
    text = f"""message Pay delay at most 60000
    role Shop {{ timer patience: 0..3600000 = 3600000; var sent: bool
      timeout pay when not sent {{ sent := true; send Pay to Bank }} }}
    role Bank {{ var paid: bool; on Pay {{ paid := true }} }}
    faults {{ {faults} }}
    eventually arrives {{ Bank.paid }}"""
    report = check(load_text(text), Options(threads=1, limits=Limits(states=20_000_000)))
    assert words(report) == {"arrives": verdict}
    assert not any(entry.too_large for entry in report.attempts)
