"""An unknown result of a design that repeats has true counts, names the cause, and offers a line."""

from unittest.mock import Mock

import pytest

from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.explanations.advice.next_steps import list_next_steps
from dsmc.checker.explanations.counts import show_largest_search
from dsmc.checker.explanations.smaller.instances import proves_all
from dsmc.checker.options import Growth, SmallerInstance
from dsmc.checker.results import Aim, LogEntry
from dsmc.engine.stop import time_limit
from dsmc.reports.commands.check import report_text
from tests.support.common import words

OPTIONS = Options(threads=1, engine="python", limits=Limits(states=2_000))
HEARTBEATS = """network fifo
message Heartbeat(time: 0..12) MODE
message Update MODE
message Hello
role Site {
  var now: 0..12 = 0
  on start { send Update to Remote; send Hello to Log }
  timeout beat when now < 12 { now += 1; either { send Heartbeat(now) to Remote } or { skip } }
}
role Remote { var heard: 0..12 = 0; on Heartbeat(time) { heard := time }; on Update { skip } }
role Log { on Hello { skip } }
invariant behind { Remote.heard <= Site.now }
"""
CALLS = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, 1..5, bool> { const WORKERS = 2; BUDGET }
role Client { process { for n in 1..5 { let answer = api.call(Server, n) } } }
role Server {
  var last: 0..5 = 0
  on api.serve(_, n) { last := n; last := 0; return true }
}
invariant low { Server.last <= 5 }
"""
RETRIES = """import "std/rpc.dsm"
use api: RemoteCall<Client, Server, 1..1, bool>
role Client {
  var begun: bool = false
  var done: bool = false
  process {
    begun := true
    while not done { let answer = api.call(Server, 1); if answer != none { done := true } }
  }
}
role Server { var last: 0..1 = 0; on api.serve(_, n) { last := n; return true } }
invariant idle { not Client.begun }
invariant low { Server.last <= 1 }
never stuck finishes { Client.done }
"""


@pytest.fixture(autouse=True)
def explain_small_searches(monkeypatch):
    monkeypatch.setattr("dsmc.checker.explanations.explosion.LEAST_STATES", 0)


def test_the_advice_on_old_heartbeats_leads_to_a_verdict(spec):
    report = check(*load(spec(HEARTBEATS.replace("MODE", ""))), OPTIONS, on_smaller=None)
    assert report.explosion.values[0][0] == "Heartbeat, Update messages from Site to Remote"
    assert "declare `Heartbeat` and `Update` `synchronous`" in report.explosion.advice[0]

    followed = check(*load(spec(HEARTBEATS.replace("MODE", "synchronous"))), OPTIONS)
    assert words(followed) == {"behind": "holds"}


def test_a_link_without_repeated_messages_gets_no_such_advice(spec):
    text = HEARTBEATS.replace("MODE", "").replace("timeout beat", "action beat")
    report = check(*load(spec(text)), replace(OPTIONS, limits=Limits(20)), on_smaller=None)
    assert not any("synchronous" in hint for hint in report.explosion.advice)


@pytest.mark.parametrize(("mode", "faults"), [("lossy", ""), ("", "faults { lose Update }")])
def test_a_message_that_may_be_lost_cannot_be_made_synchronous(spec, mode, faults):
    text = HEARTBEATS.replace("MODE", mode) + faults
    report = check(*load(spec(text)), replace(OPTIONS, limits=Limits(20)), on_smaller=None)
    assert report.explosion.values[0][0] == "Heartbeat, Update messages from Site to Remote"
    assert not any("synchronous" in hint for hint in report.explosion.advice)


def test_a_budget_of_timeouts_that_is_not_set_cannot_be_lowered(spec):
    def list_hints(budget):
        job = load(spec(CALLS.replace("BUDGET", budget)))[0]
        report = check(job, replace(OPTIONS, limits=Limits(20)), on_smaller=None)
        growth = Growth("api.SLOW_TIMEOUTS", 0, 1, 9.0, is_exact=True, fault="")
        return " ".join(list_next_steps(replace(report, growth=(growth,)), OPTIONS))

    assert "lower api.SLOW_TIMEOUTS" in list_hints("const SLOW_TIMEOUTS = 2")
    assert "lower api.SLOW_TIMEOUTS" not in list_hints("")


def test_a_property_that_another_violation_has_left_open_is_not_proved(spec):
    job = load(spec(HEARTBEATS.replace("MODE", "") + "invariant early { Site.now == 0 }"))[0]
    report = check(job, replace(OPTIONS, first=True))
    instance = SmallerInstance("", job, report.results, report.statistics)
    assert instance.is_decided
    assert not proves_all(instance, {"behind"})


@pytest.mark.parametrize("first", [False, True])
def test_only_the_user_can_end_a_check_at_its_first_violation(spec, first):
    """The variant that proves `low` ends at its own first violation. That says nothing about the check."""
    report = check(*load(spec(RETRIES)), replace(OPTIONS, first=first))
    assert words(report)["idle"] == "violated"
    assert words(report)["finishes"] == ("unknown" if first else "holds")


def test_the_largest_budget_of_timeouts_that_holds_is_the_advice(spec):
    report = check(*load(spec(CALLS.replace("BUDGET", ""))), OPTIONS)
    assert report.explosion.values[0][0] == "the threads of `api.serve` on Server"
    ((_, budget),) = report.timeout_budgets
    line = f"const SLOW_TIMEOUTS = {budget}"
    assert budget > 0
    assert f"hold with `{line}` in `use api`; that leaves out" in report.explosion.advice[0]

    followed = check(*load(spec(CALLS.replace("BUDGET", line))), OPTIONS)
    assert words(followed)["low"] == "holds"


def test_a_budget_that_was_tried_in_vain_is_not_advised(spec):
    counter = "var k: 0..5000 = 0\naction up when k < 5000 { k += 1 }\ninvariant few { k <= 5000 }"
    report = check(*load(spec(CALLS.replace("BUDGET", "") + counter)), OPTIONS)
    assert report.timeout_budgets == ()
    assert not any("const SLOW_TIMEOUTS" in hint for hint in report.explosion.advice)


def test_the_counts_are_those_of_the_largest_search(spec):
    report = check(*load(spec(HEARTBEATS.replace("MODE", ""))), replace(OPTIONS, limits=Limits(5)))

    def log(reason, variant, states, aim=Aim.VERDICTS):
        return LogEntry(
            reason, "", variant, 1.0, replace(report.statistics, states=states), aim=aim
        )

    attempts = [
        log("initial", "", 100),
        log("static_reductions", "requests resent at any time", 700),
        log("random", "", 9_000),
        log("initial", "fault analysis", 9_000, Aim.REVIEW),
    ]
    late = replace(report, statistics=replace(report.statistics, states=0, stopped=time_limit(45)))
    statistics = show_largest_search(late, attempts).statistics
    assert (statistics.states, statistics.stopped) == (700, time_limit(45))


def test_advice_needs_nothing_of_the_allowance(spec, monkeypatch):
    """Smaller instances use it up on a busy machine."""
    monkeypatch.setattr(
        "dsmc.checker.explanations.stage.use_allowance", Mock(side_effect=MemoryError)
    )
    job = load(spec(HEARTBEATS.replace("MODE", "")))[0]
    report = check(job, replace(OPTIONS, limits=Limits(20)), on_smaller=None)
    assert "to try next" in report_text(report)
    assert "advice may be missing" not in report_text(report)


def test_the_log_tells_reviews_from_the_searches_for_verdicts(spec):
    text = """
    message Pay
    role Customer { on start { send Pay to Till } }
    role Till { var cash: 0..2 = 0; on Pay { cash += 1 } }
    faults { duplicate Pay at most 1 }
    invariant paid_once { Till.cash <= 1 }
    """
    aims = {entry.variant: entry.aim for entry in check(*load(spec(text))).attempts}
    assert (aims[""], aims["fault analysis"]) == (Aim.VERDICTS, Aim.REVIEW)
