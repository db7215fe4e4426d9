"""An unknown result names smaller instances that were decided, and they prove nothing about it."""

import json
import re
import shlex
from functools import partial

import pytest

from dsmc.base import limits
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.explanations import explosion
from dsmc.checker.explanations.explosion import explain_explosion
from dsmc.checker.explanations.smaller import schedule, trials
from dsmc.checker.explanations.smaller.order import FIRST_WORK, Size, list_dimensions, plan_trials
from dsmc.checker.options import Growth, SmallerInstance
from dsmc.checker.plan.schedule import SearchKind, SideWorkKind
from dsmc.checker.results import LogEntry
from dsmc.checker.run.context import RunState
from dsmc.checker.strategies import searching
from dsmc.engine.outcome import Limits, Statistics
from dsmc.engine.stop import time_limit
from dsmc.frontend.project import Overrides
from dsmc.reduce.plan import Reductions
from dsmc.reports.commands.check import report_text
from dsmc.reports.smaller import describe_instance
from tests.support.hunts import check_instances_early, edit_share

#: It has (TOP + 1) ** DIGITS * (SIDE + 1) states.
DIGITS = """spec digits
const DIGITS: 1..9 = 4
const TOP: 4..9 = 4
const SIDE = 2
var digits: map<1..DIGITS, 0..TOP>
var side: 0..SIDE = 0
action raise(d in 1..DIGITS) when digits[d] < TOP { digits[d] += 1 }
action turn { side := if side < SIDE then side + 1 else 0 }
"""
TOTAL = "sum(digits[d] for d in 1..DIGITS)"
#: Only the last states of the requested instance violate it.
DEEP = f"invariant deep {{ {TOTAL} < 16 }}\n"
LIMITED = Options(limits=Limits(1_000), engine="python")
FLAGS = ("--max-states", "1000", "--engine", "python", "--no-cache")


@pytest.fixture
def run(run_dsmc):
    return partial(run_dsmc, "check")


@pytest.fixture
def eager(monkeypatch):
    """Check smaller instances at the first pause of a search."""
    check_instances_early(monkeypatch, first=1e4)


@pytest.mark.usefixtures("eager")
@pytest.mark.parametrize(("fault", "is_tried"), [("lose", False), ("duplicate", True)])
def test_no_pause_lowers_only_a_fault_that_the_reductions_remove(spec, fault, is_tried):
    text = f"""message Ping
role A[2] {{
  var sent: 0..2 = 0
  var got: 0..3 = 0
  action ping when sent < 2 {{ sent += 1; broadcast Ping to others }}
  on Ping {{ got += 1 }}
}}
invariant few {{ A.1.got <= A.2.sent + 1 }}
faults {{ {fault} at most 1 }}"""
    report = check(*load(spec(text)), Options(reductions=Reductions(after=0)))
    assert report.result("few").word == "holds"
    assert any(entry.reason == "smaller" for entry in report.attempts) == is_tried


def test_a_proof_in_a_smaller_instance_leaves_the_verdict_unknown(run, spec):
    path = spec(DIGITS + DEEP)
    output = run(path, *FLAGS, "--json")
    (report,) = json.loads(output.stdout)
    assert output.exit_code == 3
    assert {one["verdict"] for one in report["properties"]} == {"unknown"}
    largest = report["smaller_instances"][0]
    assert (largest["flags"], largest["states"], largest["decided"]) == ("-D DIGITS=3", 375, True)
    assert largest["properties"][0]["verdict"] == "holds"
    factors = [(one["name"], one["factor"], one["exact"]) for one in report["growth"]]
    assert factors == [("DIGITS", 5, True), ("SIDE", 1.5, True)]
    advice = report["explosion"]["advice"][0]
    assert advice == "lower DIGITS"


def test_a_factor_has_its_own_counts_and_no_advice_is_given_twice(run, spec):
    output = run(spec(DIGITS + DEEP), *FLAGS, "--detail", "full").output
    counts = re.search(r"DIGITS from 1 to 2 multiplies the states by 5  \((\d+) to (\d+),", output)
    assert int(counts[2]) == 5 * int(counts[1])
    assert "start from a decided instance" not in output


def test_a_search_goes_on_after_a_proof_in_a_smaller_instance(spec, eager):
    seen = []
    (job,) = load(spec(DIGITS + DEEP))
    report = check(job, Options(engine="python"), on_smaller=seen.append)
    assert [one.results[0].word for one in seen][-1:] == ["holds"]
    assert (report.result("deep").steps, report.smaller) == (16, ())


def test_quick_checks_and_no_hunt_try_no_instance(spec, monkeypatch):
    monkeypatch.setattr(schedule.Schedule, "_load", None)
    (job,) = load(spec(DIGITS + DEEP))
    assert check(job).result("deep").steps == 16
    assert check(job, replace(LIMITED, hunt=False)).smaller == ()
    assert check(job, LIMITED, on_smaller=None).smaller == ()


def test_a_violation_that_does_not_replay_is_labelled_and_decides_nothing(run, spec, tmp_path):
    path = spec(DIGITS + f"invariant full {{ {TOTAL} < DIGITS * TOP }}\n")
    out, page = tmp_path / "out", tmp_path / "page.html"
    output = run(path, *FLAGS, "--out", out, "--html", page, "--save-scenarios", tmp_path / "saved")
    label = "in the smaller instance with -D DIGITS=3"
    assert output.exit_code == 3
    assert f"full is violated after 12 steps, {label}" in output.stdout
    assert "violated with -D DIGITS=3" in output.stdout
    assert label in page.read_text()
    assert label in (out / "digits-smaller" / "full.txt").read_text()
    assert "full was not saved: its counterexample is in a smaller instance" in output.stderr
    picture = out / "digits-smaller" / "full.svg"
    assert run(path, *FLAGS, "--out", out, "--no-hunt").exit_code == 3
    assert "In a smaller instance: full" in picture.read_text()
    assert run(path, "--out", out).exit_code == 1
    assert not list((out / "digits-smaller").iterdir())


#: The search of the requested instance needs more than 1,000 states to reach this violation.
REPLAYS = f"invariant low {{ {TOTAL} < 12 }}\n"


def test_a_violation_that_replays_decides_the_property(spec):
    path = spec(DIGITS + REPLAYS + DEEP + "model m { expect low violated; expect deep holds }")
    report = check(*load(path), LIMITED)
    low = report.result("low")
    assert (low.word, low.steps, low.shortest) == ("violated", 12, False)
    assert len(low.trace.states[-1]["digits"]) == 4
    assert [one.property for one in report.surprises] == ["deep", "no_range_error"]
    assert "smaller instance with" not in report_text(report)


@pytest.mark.parametrize("is_abandoned", [False, True])
def test_instances_after_the_time_limit_decide_and_keep_the_report(spec, monkeypatch, is_abandoned):
    def search_until_the_limit(*arguments):
        found = search(*arguments)
        if not expired:
            expired.append(True)
            arguments[0].runner.seconds_left = lambda: 0
            for scope in limits._local.canceller.scopes:
                scope.began -= 1e6 + 1e3  # only its overtime is left
            if is_abandoned:
                raise limits.LimitReached("time", 1e6)
        return found

    expired, search = [], searching._search
    monkeypatch.setattr(searching, "_search", search_until_the_limit)
    monkeypatch.setattr(limits, "_SLACK", 0)
    options = replace(LIMITED, limits=Limits(1_000, seconds=1e6))
    report = check(*load(spec(DIGITS + REPLAYS + DEEP)), options)
    assert (report.result("low").steps, report.result("deep").word) == (12, "unknown")
    assert report.smaller[0].flags == "-D DIGITS=3"
    assert report.statistics.states >= 1_000
    assert any(one.expected == "the check finishes" for one in report.surprises) == is_abandoned


@pytest.mark.parametrize("hunt", [False, True])
def test_a_check_that_is_abandoned_before_any_verdict_keeps_its_counts(spec, monkeypatch, hunt):
    def search_and_stop(*arguments):
        found = search(*arguments)
        if found.statistics.stopped:
            raise limits.LimitReached("time", 1)
        return found

    search = searching._search
    monkeypatch.setattr(searching, "_search", search_and_stop)
    monkeypatch.setattr(explosion, "LEAST_STATES", 1_000)
    report = check(*load(spec(DIGITS + DEEP)), replace(LIMITED, hunt=hunt))
    assert (report.result("deep").word, report.statistics.states >= 1_000) == ("unknown", True)
    assert f"{report.statistics.states:,} states" in report_text(report)


@pytest.mark.parametrize(("guard", "word"), [("d == 1", "violated"), ("true", "unknown")])
def test_a_lasso_decides_only_if_it_is_fair_in_the_requested_instance(spec, guard, word):
    text = f"""fair action spin {{ side := 1 - min(side, 1) }}
    fair action push(d in 1..DIGITS) when {guard} and digits[d] < TOP {{ digits[d] += 1 }}
    stuck: {TOTAL} == 12 leads to {TOTAL} > 12
    """
    report = check(*load(spec(DIGITS + text)), LIMITED)
    assert report.result("stuck").word == word
    names = [result.name for result, _ in report.list_smaller_violations()]
    assert names == (["stuck"] if word == "unknown" else [])


def test_a_replayed_violation_ends_a_search_for_the_first(spec, eager):
    (job,) = load(spec(DIGITS + REPLAYS), Overrides(("DIGITS=5",)))
    options = Options(engine="python", first=True)
    report, alone = check(job, options), check(job, replace(options, hunt=False))
    assert (report.result("low").steps, report.surprises) == (12, alone.surprises)
    assert report.statistics.states < alone.statistics.states / 2


def test_expected_counts_and_lengths_do_not_change(spec, eager):
    model = "model m { expect low violated in 12 steps; expect states 1875 }"
    report = check(*load(spec(DIGITS + REPLAYS + model)), Options(engine="python"))
    assert any(entry.reason == "smaller" for entry in report.attempts)
    assert (report.surprises, report.result("low").shortest) == ((), True)


def test_vacuity_in_a_smaller_instance_is_stated(run, spec):
    text = f"invariant capped {{ {TOTAL} > 15 implies digits[1] == TOP }}\n"
    text += f"reachable high {{ {TOTAL} > 15 }}\nmodel m {{ expect high unreachable }}"
    lines = run(spec(DIGITS + text), *FLAGS).stdout.partition("decided with -D DIGITS=3")[2]
    assert "capped holds, but vacuously" in lines
    assert "high unreachable" in lines


def test_a_smaller_instance_names_the_properties_that_hold(run, spec):
    path = spec(DIGITS + DEEP + "invariant broken { side < 1 }")
    assert "\n    deep holds with -D DIGITS=3" in run(path, *FLAGS, "--keep-going").stdout
    (report,) = json.loads(run(path, *FLAGS, "--keep-going", "--json").stdout)
    assert report["smaller_instances"][0]["holding"] == ["deep"]


def test_no_smaller_instance_follows_an_unexpected_violation(run, spec):
    path = spec(DIGITS + DEEP + "invariant broken { side < 1 }")
    (report,) = json.loads(run(path, *FLAGS, "--json").stdout)
    assert not report["smaller_instances"]


def test_the_first_violation_is_enough_even_after_a_limit(spec):
    text = """action check { assert side + digits[1] <= SIDE + TOP }
    model m { const DIGITS = 6; explore until first violation; expect low violated }"""
    report = check(*load(spec(DIGITS + REPLAYS + text)), LIMITED)
    assert any(entry.reason == "smaller" for entry in report.attempts)
    assert (report.result("low").shortest, report.surprises) == (False, ())
    assert not report.is_limited


def test_decided_properties_are_left_out(spec, eager):
    (job,) = load(spec(DIGITS + DEEP + "reachable last { sum(1 for d in 1..DIGITS) <= 4 }"))
    report = check(job, LIMITED)
    assert (report.result("last").word, report.smaller[0].results[0].name) == ("reachable", "deep")
    assert "last" not in {r.name for one in report.smaller for r in one.results}


def test_a_time_limit_brings_the_first_instances_forward(spec, monkeypatch):
    edit_share(monkeypatch, SideWorkKind.SMALLER, start=0, during=SearchKind.ANY)
    monkeypatch.setattr(schedule, "_LATE_TIME", 1e-5)
    (job,) = load(spec(DIGITS + DEEP))
    for seconds, is_tried in ((600, True), (1e9, False)):
        report = check(job, Options(engine="python", limits=Limits(seconds=seconds)))
        assert any(entry.reason == "smaller" for entry in report.attempts) == is_tried


def test_a_value_that_adds_no_states_is_no_growth(spec):
    text = "const STEP = 2\naction idle when side > 9 * STEP { side := 0 }\n"
    report = check(*load(spec(DIGITS + text + DEEP)), LIMITED)
    assert ([one.name for one in report.growth], report.unmeasured) == (["DIGITS", "SIDE"], ())


def test_unmeasured_constants_are_advised_before_faults(spec):
    report = check(*load(spec(DIGITS + DEEP)), replace(LIMITED, hunt=False))
    crash = Growth("crash A at most 2", 0, 1, 2.7, True, "crash")
    smaller = (SmallerInstance("-D N=1", report.job, (), report.statistics),)
    report = replace(report, smaller=smaller, growth=(crash,), unmeasured=("N", "OPS"))
    assert explain_explosion(report).advice[:2] == (
        "lower N or OPS",
        "lower `crash A`",
    )


QUEUES = """import "std/queue.dsm"
use jobs: Queue<Worker, 0..2>
role Origin { process { jobs.publish(0); jobs.publish(1); jobs.publish(2) } }
role Worker[2] { var last: 0..2 = 0; on jobs.deliver(job) { last := job } }
invariant any { forall w in Worker: w.last <= 2 }
"""


def test_a_default_of_a_component_that_multiplies_the_states_is_named(spec):
    report = check(*load(spec(QUEUES)), LIMITED)
    assert report.explosion.advice[1].startswith("lower jobs.TIMEOUTS")


def test_constants_are_named_even_if_no_instance_finishes_in_time(spec, monkeypatch):
    def run_out_of_time(*_):
        raise limits.LimitReached("time", 1)

    monkeypatch.setattr(trials.Trial, "run", run_out_of_time)
    monkeypatch.setattr("dsmc.checker.explanations.explosion.LEAST_STATES", 0)
    report = check(*load(spec(QUEUES)), LIMITED)
    assert not report.smaller
    assert report.explosion.advice[1] == "lower jobs.TIMEOUTS"


def test_simulation_is_advised_for_the_same_instance_and_not_for_liveness(run_dsmc, run, spec):
    path = spec(DIGITS + DEEP + "ends: side == 9 leads to side == 0\nmodel m { const DIGITS = 5 }")
    (report,) = json.loads(run(path, *FLAGS, "-D", "SIDE=1", "--json").stdout)
    words = shlex.split(report["explosion"]["advice"][-1].partition(": dsmc ")[2])
    assert words[:6] == ["simulate", str(path), "--model", "m", "-D", "SIDE=1"]
    assert "deep is violated" in run_dsmc(*words, "--no-minimise").stdout
    output = run(path, *FLAGS, "-p", "ends")
    assert "to try next" in output.stdout
    assert "simulate" not in output.stdout


def test_the_flags_work_when_pasted(run, spec):
    text = """spec nodes
    const N = 4
    const TOP = 9
    role A[N] { stable n: 0..TOP = 0; action count when n < TOP { n += 1 } }
    faults { crash A at most 1 }
    invariant low { sum(a.n for a in A) < 99 }
    """
    path = spec(text)
    given = ("-D", "TOP=5", "--faults", "crash A at most 2; restart A when true")
    (report,) = json.loads(run(path, *FLAGS, *given, "--json").stdout)
    assert report["smaller_instances"]
    for instance in report["smaller_instances"]:
        output = run(path, *FLAGS, *shlex.split(instance["flags"]), "--json")
        (pasted,) = json.loads(output.stdout)
        assert output.exit_code == (0 if instance["decided"] else 3)
        assert pasted["statistics"]["states"] == instance["states"]
    assert "crash" in report["explosion"]["faults"]


def test_an_instance_is_decided_after_ctrl_c(spec, monkeypatch):
    monkeypatch.setattr(schedule, "_LATE_SECONDS", 600)

    def interrupt(now):
        if now.states > 1_000 and not now.note:
            raise KeyboardInterrupt

    report = check(*load(spec(DIGITS + DEEP)), Options(engine="python"), interrupt)
    assert (report.interrupted, report.result("deep").word) == (True, "unknown")
    assert report.smaller[0].is_decided


def test_ctrl_c_in_a_smaller_instance_ends_the_check(spec, eager):
    def interrupt(now):
        if "DIGITS=3" in now.note:
            raise KeyboardInterrupt

    report = check(*load(spec(DIGITS + DEEP)), Options(engine="python"), interrupt)
    assert (report.interrupted, report.result("deep").word) == (True, "unknown")
    assert report.smaller[0].is_decided


def test_the_time_for_instances_is_not_called_the_limit(spec, monkeypatch):
    run = trials.Trial.run

    def run_out_of_time(one, *arguments):
        (found, size), stop = run(one, *arguments), time_limit(0.48)
        results = tuple(replace(result, note=stop) for result in found.results)
        statistics = replace(found.statistics, stopped=stop)
        return SmallerInstance(found.flags, found.job, results, statistics), size

    monkeypatch.setattr(trials.Trial, "run", run_out_of_time)
    report = check(*load(spec(DIGITS + DEEP)), LIMITED)
    stops = [entry.statistics.stopped for entry in report.attempts if entry.reason == "smaller"]
    assert stops == ["the plan moved on"]


def test_no_instance_follows_one_that_runs_out_of_memory(spec, monkeypatch):
    run = trials.Trial.run

    def run_without_memory(*arguments):
        monkeypatch.setattr("dsmc.search.loop.is_full", lambda _: True)
        return run(*arguments)

    monkeypatch.setattr(trials.Trial, "run", run_without_memory)
    report = check(*load(spec(DIGITS + DEEP)), LIMITED)
    (stop,) = (entry.statistics.stopped for entry in report.attempts if entry.reason == "smaller")
    assert "memory" in stop


def test_an_instance_stops_when_its_work_runs_out(spec):
    (job,) = load(spec(DIGITS + DEEP))
    one = trials.Trial(job, Overrides(("DIGITS=8",)), Options(engine="python"), RunState(Limits()))
    found, size = one.run(0.0)
    assert (found.is_decided, size.needs_work) == (False, True)
    assert found.statistics.states < 5_000
    stops = {entry.statistics.stopped for entry in size.attempts if entry.statistics}
    assert stops == {found.statistics.stopped} == {"the plan moved on"}


def test_what_can_be_lowered(spec):
    text = """spec s
    import "std/queue.dsm"
    const N: 2..5 = 4
    const F = 1
    const QUORUM = 2
    const TWICE = 2 * N
    const CAPACITY = 9
    const FIXED = true
    use jobs: Queue<A, 1..2>
    role A[N] {
      var n: 0..CAPACITY = 0
      var seen: set<A> = {}
      action go when FIXED and seen.len >= QUORUM and n < TWICE { jobs.publish(1) }
      on jobs.deliver(job) { n := job }
    }
    faults { crash A at most F; restart A at most 2; pause A }
    """
    found = {one.name: one for one in list_dimensions(*load(spec(text)))}
    assert {name: one.values for name, one in found.items()} == {
        "restart A at most 2": (0, 1, 2),
        "pause A": (0, None),
        "N": (2, 3, 4),
        "F": (0, 1),
        "QUORUM": (1, 2),
        "jobs.TIMEOUTS": (0, 1),
    }
    assert [name for name, one in found.items() if one.is_threshold] == ["QUORUM"]


def test_assumptions_are_respected(spec):
    (job,) = load(spec(DIGITS + DEEP + "assume DIGITS > SIDE\nassume SIDE != 1"))
    tried = [e.description for e in check(job, LIMITED).attempts if e.reason == "smaller"]
    assert tried == ["-D DIGITS=3"]


def follow(top, count, most, thresholds=(), faults=()):
    """Return the first trials of a plan, where a unit of work decides `most` states."""
    kept = {n: top[n] for n in thresholds}
    plan, size, tried = plan_trials((0,) * len(top), top, lambda _: True, kept, faults), None, []
    for _ in range(30):
        try:
            point, work = plan.send(size)
        except StopIteration:
            break
        fits = count(*point) <= most * work
        searched = Statistics(count(*point), 0, 0, 0, 0, complete=fits)
        size = Size([LogEntry("initial", "", "", 0, searched)], fits, not fits, fits)
        tried.append((point, work, fits))
    return tried


def test_the_plan_lowers_the_most_expensive_value():
    tried = follow((5, 3), lambda cheap, dear: 2**cheap * 100**dear, 50_000)
    assert max(point for point, work, fits in tried if fits and work == FIRST_WORK) == (5, 2)
    assert len(tried) <= 7


def test_constants_are_measured_alone_and_faults_with_the_largest():
    tried = follow((2, 2, 2, 2), lambda a, b, f, g: 9**a * 2 ** (b + f + g), 100, faults=[2, 3])
    points = [point for point, _, _ in tried[1:5]]
    assert points == [(1, 0, 0, 0), (0, 1, 0, 0), (1, 0, 1, 0), (1, 0, 1, 1)]


def test_a_threshold_is_lowered_only_if_nothing_else_helps():
    assert follow((2, 2), lambda n, quorum: 10**n, 100, [1])[0][0] == (0, 2)
    tried = follow((2, 2), lambda n, bound: 100**bound, 100, [1])
    assert [(point, fits) for point, _, fits in tried[:2]] == [((0, 2), False), ((0, 0), True)]


@pytest.mark.parametrize(
    ("guarantee", "is_advised"), [("linearizable(r)", True), ("all_or_compensated(h)", False)]
)
def test_a_guarantee_is_advised_alone_only_if_that_leaves_out_quiescence(
    spec, guarantee, is_advised
):
    text = f"""enum Step {{ pay }}
history h: saga<Step>
history r: register<bool>
role Runner {{
  var done: bool = false
  action run when side == 9 and not done {{
    done := true; h.begin; h.step(pay); h.end; begin r.write(true); end r.write
  }}
}}
guarantee {guarantee}
quiescent ends {{ side >= 0 }}
"""
    report = check(*load(spec(DIGITS + text)), replace(LIMITED, hunt=False))
    smaller = (SmallerInstance("-D N=1", report.job, (), report.statistics),)
    advice = explain_explosion(replace(report, smaller=smaller)).advice
    expected = "check linearizable alone, which needs fewer states: -p linearizable"
    assert [line for line in advice if "alone" in line] == [expected] * is_advised


def test_the_list_of_attempts_is_not_advised_where_it_is_shown(run, spec, monkeypatch):
    monkeypatch.setattr("dsmc.reports.search_notes._NOTICEABLE", 0)
    path = spec(DIGITS + DEEP)
    assert " attempts" not in run(path, *FLAGS).output
    assert "--explain-reductions lists them" in run(path, *FLAGS, "--detail", "full").output
    explained = run(path, *FLAGS, "--detail", "full", "--explain-reductions").output
    assert "lists them" not in explained


#: The fee always fits in the opening balance, and nothing but a limit leaves the check undecided.
FEE = """const OPENING = 500
var balance: 0..OPENING = OPENING
var charged: bool
action charge when not charged { charged := true; balance -= 499 }
invariant solvent { balance >= 0 }
"""


def test_a_range_error_that_lowering_causes_is_not_shown(spec, eager):
    announced = []
    report = check(*load(spec(DIGITS + FEE)), LIMITED, on_smaller=announced.append)
    assert any("OPENING" in one.description for one in report.attempts)
    assert not [one for one in (*announced, *report.smaller) if one.violations]
    assert not [one for one in report.smaller if "OPENING" in one.flags]
    assert not [one for one in report.growth if one.name == "OPENING"]
    assert "out of range" not in report_text(report)


def test_a_range_error_that_the_requested_instance_has_too_is_shown(spec):
    text = DIGITS + f"var small: 0..1\naction spill when {TOTAL} >= 12 {{ small := side + 2 }}\n"
    report = check(*load(spec(text)), LIMITED)
    assert [result.name for result, _ in report.list_smaller_violations()] == ["no_range_error"]


def test_the_assertions_of_components_are_not_listed(spec):
    queue = 'import "std/queue.dsm"\nuse jobs: Queue<Worker, bool>\n'
    worker = "role Worker { on start { jobs.publish(true) }; on jobs.deliver(_) { skip } }\n"
    results = check(*load(spec(queue + worker))).results
    assert any("assert_line" in result.name for result in results)

    instance = replace(check(*load(spec(DIGITS + DEEP)), LIMITED).smaller[0], results=results)
    assert describe_instance(instance) == ["no_deadlock holds with -D DIGITS=3  (375 states)"]
