"""Stuck states with wide ranges: the verdicts, the audit of a proof, and what is said if there is none."""

import pytest

from dsmc import Limits, Options, check, load
from dsmc.backends.accelerated.wide import build_machine
from dsmc.base.defects import STRICT
from dsmc.base.work import add_work
from dsmc.checker.api import compile_job, program_of
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.stuck import region_graphs
from dsmc.checker.strategies.stuck.compiled_regions import CompiledRegions
from dsmc.checker.strategies.stuck.driver import Driver
from dsmc.checker.strategies.stuck.methods import StuckQuestion
from dsmc.checker.strategies.stuck.regions import NearestRegions, RegionGraph
from dsmc.engine.doubts import ReductionError
from dsmc.search.symbolic.escapes.backward import GoodValues
from dsmc.search.symbolic.escapes.solving import solve
from dsmc.traces.runs.stuck import get_work_explorer
from tests.support.common import ROOT
from tests.support.laws.stuck_methods import WAYS, answer_alone, run_alone
from tests.support.specs.debts import DEBTS, REMEMBER, write_debt

IN_PYTHON = WAYS["in Python"]
IN_C = WAYS["in C, with reductions and threads"]
PAYMENTS = ROOT / "tests/data/wide_stuck"
BLINK = "\nvar lit: bool\ntimeout blink when due > 0 { lit := not lit }"
SPLIT_AND_JOINED = write_debt("""var is_sent: bool
action small when due > 0 and due < 500 { is_sent := true }
action large when due >= 500 { is_sent := true }
var is_slow: bool
timeout wait when due > 0 and not is_sent { is_slow := true }
timeout post when is_slow { is_slow := false; is_sent := true }
timeout retry when is_sent and due > 0 { is_slow := true; is_sent := false }
timeout pay when is_sent and due >= 500 { due := 0 }""")
REPAIRED_ROWS = """const MAX = 1_000_000_000
history tx: transactions<0..0, 0..MAX> = 0
role Server {
  stable rows: map<0..0, 0..MAX> = [k: 0 for k in 0..0]
  var is_damaged: bool = false
  on start { tx.begin; tx.write(0, 1); rows[0] := 1; tx.commit }
  action damage(n in 1..MAX) when not is_damaged and rows[0] == 1 { rows[0] := n; is_damaged := true }
  timeout repair when rows[0] > 1 { rows[0] := 1 }
}
guarantee durability(tx, Server.rows) never stuck
"""
#: Its graph has over a thousand symbolic states.
SLOW_PAYMENT = """var ticks: map<1..2, 0..39>
timeout tick(n in 1..2) when due > 0 { ticks[n] := (ticks[n] + 1) mod 40 }
timeout pay when ticks[1] == 39 and ticks[2] == 39 { due := 0 }"""
#: No single step serves all amounts, so C leaves these states to Python.
SLOW_BY_HALVES = SLOW_PAYMENT.replace("pay when", "pay when due > 5 and") + (
    "\ntimeout waive when due <= 5 and ticks[2] == 39 { due := 0 }"
)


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


@pytest.mark.parametrize("name", DEBTS)
def test_c_proves_only_what_holds(job, name):
    code, verdict = DEBTS[name]
    # Without widening, the search of a debt that changes in small steps takes a round for each.
    text = write_debt(code).replace("1_000_000_000", "800" if "5000" not in code else "5010")
    verdicts = run_alone(CompiledRegions(), job(text), IN_C)
    assert verdicts == ({"settles": "holds"} if verdict == "holds" else {})


def test_c_needs_no_help_if_all_branches_have_a_way_out(job, monkeypatch):
    monkeypatch.setattr("dsmc.search.handles.escapes._MOST_REMAINING", 0)
    text = write_debt(DEBTS["two branches that both pay"][0])
    assert run_alone(CompiledRegions(), job(text), IN_C, is_audited=True) == {"settles": "holds"}


def test_c_follows_a_successor_that_only_several_states_cover(job):
    """The amounts below 500 are stuck. They arrive together with the others, after both parts are stored."""
    assert run_alone(CompiledRegions(), job(SPLIT_AND_JOINED), IN_C) == {}
    paid = SPLIT_AND_JOINED.replace("is_sent and due >= 500", "is_sent")
    assert run_alone(CompiledRegions(), job(paid), IN_C) == {"settles": "holds"}


def test_c_decides_a_design_beyond_the_budget_of_python(job, small_budget):
    report = check(job(write_debt(SLOW_PAYMENT)), Options(threads=1), on_smaller=None)
    assert report.result("settles").word == "holds"
    assert report.attempts[-1].description == CompiledRegions.name


@pytest.mark.parametrize("method", [RegionGraph(), CompiledRegions()], ids=["python", "c"])
@pytest.mark.parametrize(("price", "settles"), [("777", False), ("MAX + 1", True)])
def test_a_condition_that_turns_false_again_for_one_price(job, method, price, settles):
    code = f"{REMEMBER}timeout bill when due == 0 and spare + 0 == {price} {{ due := spare }}"
    reading = job(write_debt(code, form="quiescent"))
    question = StuckQuestion(program_of(reading), compile_job(reading), ("settles",))
    answer = answer_alone(method, reading, IN_C, question).get("settles")
    if settles:
        assert (bool(answer.proof), answer.unsettled_loop) == (True, ())
    elif method.is_general:
        assert set(answer.unsettled_loop) == {"Shop: pay", "Shop: bill"}
    else:
        assert answer is None


@pytest.mark.parametrize(
    ("name", "is_stuck"), [("a wide choice in work", False), ("no bid is accepted", True)]
)
def test_the_validator_considers_every_value_of_a_wide_choice(job, name, is_stuck):
    system = compile_job(job(write_debt(DEBTS[name][0])))
    machine = build_machine(system)
    (start,), _ = machine.initial()
    state = machine.encode(machine.decode(start) | {"Shop.due": (777,)})
    explorer = get_work_explorer(machine, system.properties[0])
    assert explorer.is_stuck_loop([state]) == is_stuck


def test_the_counterexample_has_the_least_stuck_amount(job):
    code, _ = DEBTS["one amount is refused"]
    result = check(job(write_debt(code)), Options(threads=1)).result("settles")
    assert "777" in result.trace.steps[1].title


@pytest.mark.parametrize("method", [RegionGraph(), CompiledRegions()], ids=["python", "c"])
def test_wide_rows_that_no_event_has_reported_are_judged(job, method):
    assert list(run_alone(method, job(REPAIRED_ROWS), IN_C).values()) == ["holds"]
    stuck = REPAIRED_ROWS.replace("rows[0] > 1", "rows[0] > 1 and rows[0] != 4242")
    verdicts = run_alone(method, job(stuck), IN_C)
    assert list(verdicts.values()) == (["violated"] if method.is_general else [])


def test_a_goal_that_cannot_be_evaluated_is_named(job):
    code = "var seen: map<0..999, bool>\ntimeout pay when due > 0 { seen[0] := true }"
    text = write_debt(code + BLINK).replace(
        "Shop.due == 0 }", "not Shop.seen[Shop.due mod 999 + 1] }"
    )
    keyed = job(text)
    question = StuckQuestion(program_of(keyed), compile_job(keyed), ("settles",))
    driver = Driver(CheckContext(keyed, IN_PYTHON, Runner(IN_PYTHON.limits)), question)
    driver.apply(RegionGraph())
    assert "the symbolic engine cannot handle" in driver.answers["settles"].doubt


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
    monkeypatch.setattr(
        "dsmc.checker.strategies.stuck.region_cases.audit_solution", lambda *_: "no"
    )
    report = check(job(write_debt(DEBTS["instalments"][0] + BLINK)), Options(threads=1))
    assert report.result("settles").word == "unknown"
    assert "D825" in [warning.code for warning in report.warnings]


@pytest.fixture
def small_budget(monkeypatch):
    monkeypatch.setattr(region_graphs, "MOST_WORK", 0.4)
    monkeypatch.setattr("dsmc.search.handles.escapes._MOST_REMAINING", 100)


def test_a_design_beyond_the_budget_gets_a_model_with_small_amounts(
    run_dsmc, spec, small_budget, monkeypatch
):
    monkeypatch.setattr("dsmc.checker.explanations.smaller.order.FIRST_WORK", 1.5)
    monkeypatch.setattr("dsmc.checker.plan.schedule.LAST_INSTANCES_WORK", 1.0)
    outcome = run_dsmc("check", spec(write_debt(SLOW_BY_HALVES)), "--threads", "1", "--no-cache")
    assert outcome.exit_code == 3
    assert "unknown (the budget for stuck states with wide ranges" in outcome.stdout
    assert "model ci {\n        const MAX = " in outcome.stdout


def test_a_limit_on_states_replaces_the_budget(job, small_budget):
    options = Options(threads=1, limits=Limits(states=100_000))
    report = check(job(write_debt(SLOW_BY_HALVES)), options, on_smaller=None)
    assert report.result("settles").word == "holds"


def test_an_undecided_reading_is_no_excuse(job, small_budget):
    text = write_debt(SLOW_BY_HALVES + BLINK, form="quiescent")
    report = check(job(text), Options(threads=1, fail_on_caveats=True), on_smaller=None)
    result = report.result("settles")
    assert (result.word, result.excuses) == ("holds", ())
    assert [failure.unknown for failure in report.surprises] == [True]


def test_a_search_for_ways_out_that_outlasts_its_first_try_is_repeated(spec, monkeypatch):
    def solve_slowly(*arguments):
        add_work(2.0)
        return solve(*arguments)

    monkeypatch.setattr(region_graphs, "solve", solve_slowly)
    (job,) = load(spec(write_debt("timeout pay when due > 0 { due -= 1 }" + BLINK)))
    report = check(job, Options(threads=1))
    assert {result.word for result in report.results} == {"holds"}
