"""A large check shows its bug soon: by a burst of random runs, or right after a spurious run."""

import pytest

from dsmc import Limits, Options, Reductions
from dsmc.base.frozen import replace
from dsmc.checker.api import check_design
from dsmc.checker.options import Shortcut
from dsmc.checker.plan import variants
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.engine.stop import GROWS
from tests.support.generator import load_text
from tests.support.hunts import run_at_once

#: No breadth-first search reaches the bug, which needs a restart and 40 other steps.
DEEP = """role A {
  stable lives: 0..1 = 0
  stable x: map<0..11, 0..9>
  on restart { lives := 1 }
  action count(i in 0..11) when x[i] < 9 { x[i] += 1 }
}
faults { restart A at most 1 }
invariant small { A.lives == 0 or sum(A.x[i] for i in 0..11) < 40 }
invariant bounded { sum(A.x[i] for i in 0..11) < 200 - A.lives }
"""
OPTIONS = Options(threads=1, reductions=Reductions(after=5_000), limits=Limits(states=300_000))


def list_attempts(report):
    return [entry for entry in report.attempts if not entry.variant.startswith("fault analysis")]


def test_a_burst_ends_the_check_before_its_first_analysis():
    report = check_design(load_text(DEEP), OPTIONS)
    assert report.result("small").word == "violated"
    assert report.result("bounded").is_unchecked
    attempts = list_attempts(report)
    assert [entry.reason for entry in attempts if entry.decided] == ["random"]
    searches = [entry.reason for entry in attempts if entry.statistics and entry.statistics.states]
    assert searches[-1] == "random"


def test_the_first_burst_costs_less_than_the_analysis_of_a_small_spec():
    correct = DEEP.replace("< 40", "< 200")
    attempts = list_attempts(
        check_design(load_text(correct), replace(OPTIONS, limits=Limits(states=20_000)))
    )
    burst = next(entry for entry in attempts if entry.reason == "random")
    assert 0 < burst.work < 0.2


def test_its_run_is_minimised_and_names_its_faults():
    result = check_design(load_text(DEEP), OPTIONS).result("small")
    assert (result.steps, result.shortest) == (42, False)
    assert "restart" in " ".join(need.text for need in result.trace.needs)


def test_bursts_are_repeatable_on_any_threads():
    reports = [check_design(load_text(DEEP), replace(OPTIONS, threads=n)) for n in (1, 2)]
    first, second = (report.result("small").trace.states for report in reports)
    assert first == second


@pytest.mark.parametrize(
    ("model", "changes"),
    [
        ("", {"hunt": False}),
        ("", {"keep_going": True}),
        ("model m { expect small violated }", {}),
    ],
)
def test_the_analysis_comes_first_if_a_violation_would_not_end_the_check(model, changes):
    options = replace(OPTIONS, limits=Limits(states=20_000), **changes)
    reasons = [entry.reason for entry in check_design(load_text(DEEP + model), options).attempts]
    assert "random" not in reasons[: reasons.index("static_reductions")]


#: The bug needs a resend, for which the abstraction takes a copy. `bounded` keeps its search going.
RESENT = """message Pay
role Shop {
  var is_open: bool = false
  action open { is_open := true }
  timeout resend when is_open { send Pay to Bank }
}
role Bank {
  var paid: 0..2 = 0
  var x: map<0..11, 0..9>
  on Pay { paid := min(paid + 1, 2) }
  action count(i in 0..11) when paid == 2 and x[i] < 9 { x[i] += 1 }
}
invariant once { Bank.paid < 2 }
invariant bounded { sum(Bank.x[i] for i in 0..11) < 200 - Bank.paid }
"""


def test_a_spurious_run_starts_the_search_for_a_real_one(monkeypatch):
    # The search of the program itself would find the bug, so the check begins with its abstraction.
    plan = variants.plan_variants
    shortcut = Shortcut(GROWS, frozenset({"Pay"}))
    monkeypatch.setattr(
        "dsmc.checker.strategies.explicit.plan_variants",
        lambda original, **named: plan(replace(original, shortcut=shortcut), **named),
    )
    report = check_design(load_text(RESENT), replace(OPTIONS, minimise=False))
    result = report.result("once")
    assert (result.word, result.steps, result.trace.copies) == ("violated", 5, False)
    assert report.most_states < 20_000


def test_a_smaller_instance_ends_with_the_check(monkeypatch):
    monkeypatch.setattr("dsmc.checker.run.bursts.Bursts.is_due", False)
    run_at_once(monkeypatch, SideWorkKind.SMALLER, first=1e4)
    text = """const N = 9
    role A[N] { var x: map<0..3, 0..9>; action count(i in 0..3) when x[i] < 9 { x[i] += 1 } }
    invariant small { A.1.x[0] + A.2.x[1] < 6 }
    invariant bounded { sum(a.x[0] + a.x[1] + a.x[2] + a.x[3] for a in A) < 999 }"""
    report = check_design(load_text(text), OPTIONS)
    assert report.result("small").word == "violated"
    (instance,) = (entry for entry in report.attempts if entry.reason == "smaller")
    assert instance.statistics.states < OPTIONS.limits.states
