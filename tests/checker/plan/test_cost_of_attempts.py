"""The plan makes no attempt that would cost more than it gives."""

import pytest

from dsmc import Limits, Options, Overrides, Reductions, Verdict, load
from dsmc.backends.python.observed_values import estimate_observer_calls
from dsmc.checker.api import check
from dsmc.checker.findings import skip_search
from dsmc.checker.plan import schedule
from dsmc.checker.plan.explanation_budget import ExplanationBudget
from dsmc.checker.plan.requests import AuditRequest, SearchSnapshot, follow
from dsmc.checker.plan.safety import BreakEven, WorkLimit
from dsmc.checker.run import runner
from dsmc.checker.run.context import RunState
from dsmc.checker.run.turns import SymbolicTurns
from dsmc.reduce.plan import at_once
from tests.support.common import ROOT, system_of

#: 4 ** 8 states, or 4 with reductions.
COUNTERS = """role Worker[8] {
  var n: 0..3 = 0
  action count when n < 3 { n += 1 }
}
invariant low { forall w in Worker: w.n <= 3 }
"""
LOST_ITEM = """symbols Item[2]
var stored: set<Item> = {}
var listed: set<Item> = {}
role Adder[2] {
  process {
    for n in 1..2 {
      pick item in Item
      if item not in stored { stored += item; listed += item }
    }
  }
}
role Cleaner {
  process {
    let found = listed
    for item in found { stored -= item }
    listed := {}
  }
}
quiescent all_listed { stored subset listed }
"""
CRASH = """role Worker {
  stable crashed: bool = false
  on crash { crashed := true }
}
faults { crash Worker at most 1 }
invariant intact { not Worker.crashed }
"""
WIDE_TOKEN = """role Leader {
  var token: 0..2**64 - 1 = 0
  timer left: 0..3_600_000 = 3_600_000
  deadline step_down when token == 0 and left == 0 { token += 1 }
}
invariant first_term { Leader.token == 0 }
"""


def abandons(supervisor, *, work, states=100, growth=1.0):
    now = SearchSnapshot(states=states, growth=growth, work=work, own_work=work)
    return follow(supervisor.advise(None, now), lambda request: None)


def test_the_first_search_ends_once_its_forecast_exceeds_the_price():
    break_even = BreakEven(states=100, price=2)
    assert not abandons(break_even, work=10, states=99)
    assert not abandons(break_even, work=10)
    assert not abandons(break_even, work=11)
    assert abandons(break_even, work=11, growth=1.3)
    assert abandons(break_even, work=13)


@pytest.mark.parametrize(
    ("price", "options", "states"),
    [
        (10, Options(threads=1), 4**8),
        (0, Options(threads=1), 4),
        (10, Options(threads=1, reductions=Reductions(after=4_000)), 4),
        (10, Options(threads=1, limits=Limits(60_000)), 4),
        (10, Options(threads=1, limits=Limits(110_000)), 4),
    ],
)
def test_reductions_begin_when_they_pay_or_are_needed(spec, monkeypatch, price, options, states):
    monkeypatch.setattr(runner, "estimate_reducing", lambda system: price)
    report = check(*load(spec(COUNTERS)), options)
    assert report.result("low").verdict is Verdict.HOLDS
    assert report.statistics.states == states


def test_a_search_beyond_the_price_is_followed_by_a_reduced_one(spec, monkeypatch):
    monkeypatch.setattr(runner, "estimate_reducing", lambda system: 0.001)
    report = check(*load(spec(COUNTERS.replace("[8]", "[12]"))), Options(threads=1))
    assert report.result("low").verdict is Verdict.HOLDS
    assert "symmetry" in report.statistics.applied
    assert 50_000 < report.attempts[1].statistics.states < schedule.MOST_UNREDUCED_STATES


@pytest.mark.parametrize(("deciding", "allowed"), [(1, 2), (10, 5)])
def test_explanations_share_half_the_work_of_the_verdicts(deciding, allowed):
    budget = ExplanationBudget()
    budget.total = deciding
    assert budget.allow(most=100) == allowed
    with budget.spend(1.5) as limit:
        budget.total += 1
        assert not abandons(limit, work=0.25)
        assert abandons(limit, work=0.5)
    assert budget.allow(most=100) == allowed - 1


@pytest.mark.parametrize("first", [False, True])
def test_the_first_counterexample_is_not_shortened(spec, first):
    options = Options(threads=1, first=first, reductions=at_once(Reductions()))
    report = check(*load(spec(LOST_ITEM)), options)
    assert report.result("all_listed").verdict is Verdict.VIOLATED
    assert any(entry.reason == "shortest_trace" for entry in report.attempts) is not first


@pytest.mark.not_in_ci("True")
@pytest.mark.parametrize(("fully", "first"), [(False, False), (True, False), (True, True)])
def test_only_a_full_explanation_goes_beyond_the_budget(spec, monkeypatch, fully, first):
    monkeypatch.setattr(schedule, "LEAST_EXPLAINING_WORK", 0)
    monkeypatch.setattr(schedule, "EXPLAINING_SHARE", 0)
    options = Options(threads=1, first=first, explain_fully=fully, reductions=at_once(Reductions()))
    assert check(*load(spec(LOST_ITEM)), options).result("all_listed").shortest is fully
    (need,) = check(*load(spec(CRASH)), options).result("intact").trace.needs
    assert need.text.endswith("has used up its budget)") is not fully


def test_a_symbolic_proof_does_not_wait_for_another_turn_to_be_audited():
    def plan():
        return (yield AuditRequest(claims=frozenset(), switches=(), transitions=0))

    turns = SymbolicTurns(plan(), lambda request: skip_search(), RunState(Limits()))
    assert turns.proceed(work=0).has_ended


def test_python_does_not_pass_an_hour_in_milliseconds(spec):
    report = check(*load(spec(WIDE_TOKEN)), Options(threads=1))
    assert report.result("first_term").verdict is Verdict.VIOLATED
    engines = {entry.statistics.engine.name for entry in report.attempts if entry.statistics}
    assert engines == {"symbolic"}


def test_a_costly_first_search_goes_on_only_if_its_levels_shrink():
    limit = WorkLimit(2)
    assert not abandons(limit, work=1, growth=3)
    assert not abandons(limit, work=5, growth=0.9)
    assert abandons(limit, work=2, growth=1.1)


def test_observers_end_the_first_search_at_the_same_point_in_each_check(monkeypatch, second_worker):
    second_worker.is_miniature = True
    monkeypatch.setattr(schedule, "MOST_UNREDUCED_WORK", 0.2)
    (job,) = load(ROOT / "bench/mechanisms/side_work/hold_back.dsm", Overrides(("N=4",)))
    # The second check finds the observers' answers in their memo tables.
    first, second = (check(job, Options(("causal_order",), threads=n)) for n in (1, 2))
    assert first.result("causal_order").verdict is Verdict.HOLDS
    assert first.attempts[1].statistics.states < 20_000
    assert first.attempts[1].work == pytest.approx(second.attempts[1].work)


WRITER = """history h: register<0..1_000_000> = 0
role Writer {{
  var most: 0..1_000_000 = 5_000
  on start {{ pick n in 1..{top}; most := n; begin h.write({value}); end h.write }}
}}
guarantee linearizable(h)
"""


@pytest.mark.parametrize(
    ("top", "value", "calls"),
    [(1_000_000, "n", 1_000_000), ("most", "n", 5_000), (1_000_000, 7, 0), (3, "n", 0)],
)
def test_only_wide_values_that_reach_a_history_are_charged(top, value, calls):
    system = system_of(WRITER.format(top=top, value=value))
    assert estimate_observer_calls(system) == calls


@pytest.mark.not_in_ci("2", "3", "4", "6", "7", "8")
@pytest.mark.parametrize("digits", range(1, 10))
def test_amounts_of_any_size_in_a_history_need_few_states(digits):
    (job,) = load(
        ROOT / "bench/mechanisms/side_work/wide_transfer.dsm", Overrides((f"TOP={10**digits}",))
    )
    report = check(job, Options(threads=1))
    assert {result.verdict for result in report.results} == {Verdict.HOLDS}
    assert report.most_states < 20_000
