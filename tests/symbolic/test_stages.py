"""The stages around the search, on ranges that no stage could enumerate."""

import json

import pytest

from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, check, load
from dsmc.checker.cache.last import retrace
from dsmc.checker.cache.store import cache
from dsmc.engine.outcome import Limits
from dsmc.frontend.compile import compile_job
from dsmc.frontend.project import Overrides
from dsmc.ir import evaluate, ops
from dsmc.reduce.plan import Reductions
from dsmc.traces.render import OPTIONAL, RENDERERS
from dsmc.traces.scenarios.export import export_scenario, reproduces
from tests.support.common import words

MONEY = "const TOP = 1000000000\ntype Money = 0..TOP\nrecord Order { id: 0..1, cents: Money }\n"
BANK = (
    MONEY
    + """const CHECKED = false
const SQUARES = [k: k * k for k in 0..299]
var balance: Money
var fee: Money = 0
var paid: Money = 0
var phase: 0..3 = 0
init { pick b in Money where b >= 5000; balance := b }
action order(o in Order) when phase == 0 and o.cents > 777 { paid := o.cents; phase := 1 }
action charge when phase == 1 { pick f in 0..balance where f > 123; fee := f; phase := 2 }
action pay(c in Money) when phase == 2 and c >= paid and (not CHECKED or c + fee <= balance) {
  paid := c; phase := 3
}
action never(c in Money) when c > balance and c < 10 { phase := 0 }
invariant covered { phase == 3 implies paid + fee <= balance }
"""
)
TRANSFER = (
    MONEY
    + """message Pay(cents: Money)
message Ack(cents: Money)
message Void
role Client {
  var asked: Money = 0
  var acked: Money = 0
  action ask(c in Money) when asked == 0 and c > 100 { asked := c; send Pay(c) to Bank }
  on Ack(c) { acked := c }
  on Void { acked := 0 }
}
role Bank {
  on Pay(c) from s when c < 50000 { send Ack(c) to s; if c == 7 { send Void to s } }
}
"""
)


@pytest.fixture(autouse=True)
def _refuse_enumeration(monkeypatch):
    """Generated code refuses such ranges by itself. The interpreter would fill the memory."""
    info = ops.OPS[ops.Op.RANGE]

    def list_range(low, high):
        assert high - low < 100_000, "a stage enumerates a wide range"
        return info.evaluate(low, high)

    monkeypatch.setattr(
        evaluate, "OPS", {**ops.OPS, ops.Op.RANGE: replace(info, evaluate=list_range)}
    )


@pytest.fixture
def run(run_dsmc, spec):
    def run(text, *flags):
        result = run_dsmc("check", spec(text), "--max-time", "60", *flags)
        assert result.exception is None or isinstance(result.exception, SystemExit)
        return result.output

    return run


def check_text(spec, text, **options):
    (job,) = load(spec(text))
    return check(job, Options(limits=Limits(seconds=60), **options))


def test_a_counterexample_has_the_smallest_values_and_its_cause(run, tmp_path):
    output = run(BANK, "--html", str(tmp_path / "page.html"))
    for text in ("balance = 5000", "778)", "fee: 0 → 124", "c = 4877", "CHECKED is false"):
        assert text in output
    assert (tmp_path / "page.html").stat().st_size > 0


def test_a_counterexample_is_drawn_and_saved_as_a_scenario(spec):
    report = check_text(spec, BANK)
    trace = report.results[0].trace
    assert all("4877" in render(trace) for render in (RENDERERS | OPTIONAL).values())
    saved = export_scenario(report.job, trace, "spec.dsm")
    assert reproduces(report.job, saved)
    (fixed,) = load(spec(saved, "saved.dsm"), Overrides(("CHECKED=true",)))
    assert words(check(fixed)) == {"covered": "holds", "covered_regression": "holds"}


@pytest.mark.not_in_ci(but=["expect balance == 700000"])
@pytest.mark.parametrize(
    ("script", "verdict"),
    [
        ("{ expect balance == 700000; order; charge; expect fee == 4711; pay(99999) }", "possible"),
        ("{ ...; expect phase == 3 and paid == fee + 31337 }", "possible"),
        ("{ order; charge; pay(5) }", "impossible"),
        ("impossible { order; charge; pay(500000) }", "violated"),
        ("impossible { ...; never }", "holds"),
        (
            "impossible { order; charge; expect SQUARES[paid mod 300] == 7 }",
            "unknown",
        ),
    ],
)
def test_a_scenario_is_judged_for_all_values(spec, script, verdict):
    assert words(check_text(spec, f"{BANK}scenario s {script}", properties=("s",))) == {
        "s": verdict
    }


def test_a_scenario_finds_the_choice_behind_a_message(spec):
    text = (
        TRANSFER
        + """scenario late { Client.ask; Bank on Pay(4242) from Client }
        scenario large impossible { Client.ask; Bank on Pay(50000) from Client }"""
    )
    assert words(check_text(spec, text)) == {"late": "possible", "large": "holds"}


def test_a_deadlock_is_explained(run):
    text = (
        MONEY
        + """var order: Order = Order(0, 0)
        var left: Money = 100000
        init { pick first in Order where first.cents > 9; order := first }
        action spend(c in 1000..left) when left == 100000 { left := left - c }
        fair action refund(r in Order) when r.cents > left and r.cents < 0 { left := 100000 }
        no deadlock"""
    )
    output = run(text)
    assert "order = Order(0, 10)" in output
    assert "`left == 100000` is false" in output
    assert "no value of `r` lets it run" in output


@pytest.mark.parametrize(("escape", "is_inevitable"), [("b == 77777", False), ("false", True)])
def test_a_violation_is_inevitable_only_for_all_values(run, escape, is_inevitable):
    """The escape needs a value that the step which chooses it does not distinguish."""
    text = (
        MONEY
        + f"""var phase: 0..4 = 0
        var b: Money = 0
        fair action good when phase == 0 {{ phase := 4 }}
        fair action bad when phase == 0 {{ phase := 1 }}
        fair action bid(c in Money) when phase == 1 {{ b := {"0" if is_inevitable else "c"}; phase := 2 }}
        fair action close when phase == 2 {{ phase := if {escape} then 4 else 3 }}
        quiescent ends_well {{ phase == 4 }}"""
    )
    assert ("after step 1, the violation is inevitable" in run(text)) is is_inevitable


def test_needed_faults_and_liveness(run):
    text = (
        TRANSFER
        + """faults { lose Ack at most 1 }
        quiescent small { Client.1.asked < 50000 implies Client.1.acked == Client.1.asked }"""
    )
    assert "needs: loss of Ack(cents: 101)" in run(text)
    text = (
        TRANSFER + "ltl paid { always (Client.1.asked > 0 implies eventually Client.1.acked > 0) }"
    )
    assert "Bank does not accept it: `c < 50000` is false" in run(text)


def test_vacuity_unused_handlers_and_impossible_faults(run):
    text = TRANSFER + "invariant idle { Client.1.acked == 60000 implies Client.1.asked == 1 }\n"
    output = run(text)
    assert "unknown (vacuous: " in output
    assert "Client.Void" in output
    assert "error[D816]" in run(text + "faults { lose Void at most 1 }")


def test_a_timelock_is_found_beside_a_wide_choice(run):
    text = (
        MONEY
        + """role A {
          timer lease: 0..1 = 1
          var cents: Money = 0
          action pay(c in Money) when cents == 0 { cents := c }
          deadline warn when lease == 0 { skip }
        }
        invariant paid { A.1.cents >= 0 }"""
    )
    assert "error[D813]" in run(text)


def test_an_endless_run_is_found(run):
    text = (
        MONEY
        + """role A {
          var cents: Money = 0
          var flag: bool = false
          action pay(c in Money) when cents == 0 and c > 9 { cents := c }
          action pay_more(c in Money) when cents == 0 and c > 500 { cents := c }
          process { await cents > 0; while cents > 500 { flag := not flag } }
        }
        quiescent small { A.1.cents <= 500 }"""
    )
    assert "small_never_stuck is violated: the run repeats steps 3 to 6 forever" in run(text)


def test_coverage_says_what_runs(run):
    (report,) = json.loads(run(BANK, "--coverage", "--json"))
    coverage = report["coverage"]
    assert (coverage["counted"], coverage["complete"]) == (False, True)
    assert [point["name"] for point in coverage["points"] if not point["steps"]] == ["never"]
    assert [one["text"] for one in coverage["never_true"]] == ["c < 10"]


def test_a_cached_counterexample_is_the_same(spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    (job,) = load(spec(BANK))
    first, second = (check(job, cache=cache()) for _ in range(2))
    assert second.cached
    assert second.results[0].trace.states == first.results[0].trace.states


def test_a_run_of_a_smaller_instance_is_replayed_by_its_choices(spec):
    path = spec(
        """const TOP = 1000000000
        var x: 0..TOP
        var y: 0..TOP = 0
        var z: 0..TOP = 0
        init { pick first in 0..TOP; x := first }
        action give(n in 0..TOP) when y == 0 { y := n }
        action take when y > 0 and z == 0 { pick n in 0..TOP; z := n }
        invariant other { not (x == 3 and y == 4 and z == 5) }"""
    )
    (small,), (large,) = load(path, Overrides(("TOP=6",))), load(path)
    trace, machine = check(small).results[0].trace, build_machine(compile_job(large))
    found = retrace(machine, 0, trace)
    assert machine.decode(found.states[-1]) == {"x": 3, "y": 4, "z": 5}


@pytest.mark.not_in_ci(but=["10000-m * m == 10000", "10000-m * m == 10001", "1000000000"])
@pytest.mark.parametrize(
    ("top", "guard", "is_fair"),
    [
        (10_000, "m > x * 100 and m < TOP", False),
        (10**9, "m > x * 100 and m < TOP", False),
        (10_000, "m * m == 10000", False),
        (10_000, "m * m == 10001", True),
        (10_000, "m < 300 and SQUARES[m] == 10000", False),
        (10_000, "m < 300 and SQUARES[m] == 10001", True),
        (10**9, "m > TOP + x", True),
    ],
)
def test_a_lasso_must_be_fair_to_the_values_that_are_not_sampled(spec, top, guard, is_fair):
    path = spec(
        f"""const TOP = {top}
        const SQUARES = [k: k * k for k in 0..299]
        var x: 3..4 = 3
        var done: bool = false
        fair action flip when not done {{ x := 7 - x }}
        fair action finish(m in 0..TOP) when not done and {guard} {{ done := true }}
        ltl ends {{ eventually done }}"""
    )
    (small,), (large,) = load(path, Overrides(("TOP=6",))), load(path)
    trace, machine = check(small).results[0].trace, build_machine(compile_job(large))
    assert (retrace(machine, 0, trace) is not None) == is_fair


def test_an_unfair_action_is_named_although_no_sampled_value_enables_it(spec):
    (job,) = load(
        spec("""const SQUARES = [k: k * k for k in 0..299]
        var done: bool = false
        action finish(m in 0..5000) when m < 300 and SQUARES[m] == 49 { done := true }
        ltl ends { eventually done }""")
    )
    text = check(job).results[0].trace.render("text")
    assert "`finish (m = 7)` is enabled, but no fairness constraint requires it to run" in text


def test_a_smaller_instance_finds_a_bug_behind_an_unsupported_step(spec):
    text = """const TOP = 1000000
        const SQUARES = [k: k * k for k in 0..299]
        var area: 0..TOP * TOP = 0
        action size(w in 0..TOP, h in 0..TOP) when area == 0 { area := w * SQUARES[h mod 300] }
        invariant other { area != 1 }"""
    assert words(check_text(spec, text, first=True))["other"] == "violated"


def test_a_run_is_lifted_although_the_slice_samples_other_values(spec):
    text = """var x: 0..1000000000 = 0
        var noise: 0..1000000000 = 0
        action give(n in 0..1000000000) when x == 0 { x := n; if n > 5 { noise := n } }
        invariant small { x < 900 }"""
    report = check_text(spec, text, reductions=Reductions(after=0))
    assert "slice" in " ".join(report.statistics.applied)
    assert report.results[0].trace.states[-1] == {"x": 900, "noise": 900}
    assert not report.warnings
