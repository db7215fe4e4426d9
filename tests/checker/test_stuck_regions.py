"""Stuck states with wide ranges: the verdicts, the audit of a proof, and what is said if there is none."""

import pytest

from dsmc import Limits, Options, check, load
from dsmc.base.defects import STRICT
from dsmc.checker.strategies.stuck import region_graphs
from dsmc.checker.strategies.stuck.regions import NearestRegions, RegionGraph
from dsmc.engine.doubts import ReductionError
from dsmc.search.symbolic.escapes.backward import GoodValues
from tests.support.common import ROOT
from tests.support.laws.stuck_methods import WAYS, run_alone
from tests.support.specs.debts import DEBTS, write_debt

IN_PYTHON = WAYS["in Python"]
PAYMENTS = ROOT / "tests/data/wide_stuck"
BLINK = "\nvar lit: bool\ntimeout blink when due > 0 { lit := not lit }"
#: Its graph has over a thousand symbolic states.
SLOW_PAYMENT = """var ticks: map<1..2, 0..39>
timeout tick(n in 1..2) when due > 0 { ticks[n] := (ticks[n] + 1) mod 40 }
timeout pay when due > 5 and ticks[1] == 39 { due := 0 }
timeout waive when due <= 5 and ticks[2] == 39 { due := 0 }"""


@pytest.fixture
def job(spec):
    return lambda text: load(spec(text))[0]


@pytest.mark.not_in_ci(but=["limit_ok", "rounding_bug", "third_copy_bug"])
@pytest.mark.parametrize("name", sorted(path.stem for path in PAYMENTS.glob("*.dsm")))
def test_a_payment_with_real_amounts_is_decided(name):
    options = Options(threads=1, hunt=False, fail_on_caveats=True)
    report = check(*load(PAYMENTS / f"{name}.dsm"), options)
    words = {result.word for result in report.results}
    assert ("violated" in words) == name.endswith("_bug")
    assert bool(report.surprises) == name.endswith("_bug")


@pytest.mark.parametrize("name", DEBTS)
def test_the_method_alone(job, name):
    """The audit is off, so that it cannot make up for a wrong proof."""
    code, verdict = DEBTS[name]
    verdicts = run_alone(RegionGraph(), job(write_debt(code)), IN_PYTHON)
    assert verdicts.get("settles", "unknown") == verdict


def test_the_counterexample_has_the_least_stuck_amount(job):
    code, _ = DEBTS["one amount is refused"]
    result = check(job(write_debt(code)), Options(threads=1)).result("settles")
    assert "777" in result.trace.steps[1].title


def test_a_range_error_leaves_no_proof(job):
    code = "timeout pay when due > 0 { due := 0 }\ntimeout fee when due > 0 { due += 1 }"
    assert run_alone(RegionGraph(), job(write_debt(code)), IN_PYTHON) == {}


def test_a_bound_leaves_no_proof(job):
    text = write_debt(DEBTS["instalments"][0]) + "explore while Shop.due < 5000"
    assert run_alone(RegionGraph(), job(text), IN_PYTHON) == {}


@pytest.fixture
def credulous(monkeypatch):
    """Plant a bug that makes every value good."""
    monkeypatch.setattr(GoodValues, "spread", lambda values: values.open.clear())


@pytest.mark.parametrize("method", [NearestRegions(), RegionGraph()], ids=["nearest", "whole"])
def test_the_audit_finds_a_wrong_proof(job, credulous, method):
    stuck = job(write_debt("timeout pay when due > 1000 { due := 0 }"))
    assert run_alone(method, stuck, IN_PYTHON) == {"settles": "holds"}
    with pytest.raises(ReductionError, match="without a way out or a lower rank"):
        run_alone(method, stuck, IN_PYTHON, is_audited=True)


def test_a_failed_audit_withdraws_the_proof(job, monkeypatch):
    monkeypatch.delenv(STRICT)
    monkeypatch.setattr("dsmc.checker.strategies.stuck.regions.audit_solution", lambda *_: "no")
    report = check(job(write_debt(DEBTS["instalments"][0] + BLINK)), Options(threads=1))
    assert report.result("settles").word == "unknown"
    assert "D825" in [warning.code for warning in report.warnings]


@pytest.fixture
def small_budget(monkeypatch):
    monkeypatch.setattr(region_graphs, "MOST_WORK", 0.4)


def test_a_design_beyond_the_budget_gets_a_model_with_small_amounts(run_dsmc, spec, small_budget):
    outcome = run_dsmc("check", spec(write_debt(SLOW_PAYMENT)), "--threads", "1", "--no-cache")
    assert outcome.exit_code == 3
    assert "unknown (the budget for stuck states with wide ranges" in outcome.stdout
    assert "model ci {\n        const MAX = " in outcome.stdout


def test_a_limit_on_states_replaces_the_budget(job, small_budget):
    options = Options(threads=1, limits=Limits(states=100_000))
    report = check(job(write_debt(SLOW_PAYMENT)), options, on_smaller=None)
    assert report.result("settles").word == "holds"


def test_an_undecided_reading_is_no_excuse(job, small_budget):
    text = write_debt(SLOW_PAYMENT + BLINK, form="quiescent")
    report = check(job(text), Options(threads=1, fail_on_caveats=True), on_smaller=None)
    result = report.result("settles")
    assert (result.word, result.excuses) == ("holds", ())
    assert [failure.unknown for failure in report.surprises] == [True]
