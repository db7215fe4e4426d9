"""The budgets of the static analyses, and what a report says about the phases of a check."""

from pathlib import Path

import pytest

from dsmc import Limits, Options, Reductions, load
from dsmc.base.frozen import replace
from dsmc.base.work import limit_work, measure_work
from dsmc.checker.api import check, compile_job
from dsmc.checker.plan import schedule
from dsmc.checker.plan.escalation import Reanalyser
from dsmc.checker.plan.query import Query, Question
from dsmc.checker.plan.requests import (
    Attempt,
    Preparation,
    PreparedSystems,
    Reason,
    SearchSnapshot,
    follow,
)
from dsmc.checker.plan.side_work import Scheduler
from dsmc.engine.outcome import SearchConfig
from dsmc.engine.stop import Cause, cause_of
from dsmc.reduce.interface import Goal, Reduced, list_names, list_switches
from dsmc.reduce.passes import reduce_system
from dsmc.reduce.plan import NO_REDUCTIONS, at_once
from dsmc.smt.workspace import new_workspace
from tests.support.common import system_of, words
from tests.support.specs.reductions import SPECS

CASES = Path(__file__).parents[2] / "data" / "planning"
OPTIONS = Options(engine="python", minimise=False)
AT_ONCE = replace(OPTIONS, reductions=at_once(Reductions()))


def reduce(system, work):
    """Return the switches that take effect, whether the allowance ran out, and the work done."""
    names, before = list_names(system.properties), measure_work()
    with limit_work(work) as allowance:
        (part,) = reduce_system(system, Goal(names, names, Reductions()))
    return list_switches(part.applied), allowance.is_exhausted, measure_work() - before


def test_instalments_continue_the_analysis_and_repeat_none_of_it():
    system = system_of(f"spec s\n{SPECS['voting'][0]}")
    with new_workspace():
        complete, is_exhausted, work = reduce(system, 100)
        assert "dead_messages" in complete
        assert not is_exhausted
    with new_workspace():
        switches, is_exhausted, _ = reduce(system, work / 10)
        assert "dead_messages" not in switches
        assert is_exhausted
        assert reduce(system, 100)[:2] == (complete, False)
        assert reduce(system, work / 10)[:2] == (complete, False)


@pytest.mark.not_in_ci(but=["counting-0.004", "counting-0.02", "witnesses-0.001"])
@pytest.mark.parametrize("work", [0.001, 0.004, 0.02])
@pytest.mark.parametrize("name", ["voting", "counting", "ballots", "calls", "witnesses"])
def test_an_analysis_may_be_cut_short_anywhere(spec, monkeypatch, name, work):
    monkeypatch.setattr(schedule, "ANALYSIS_WORK", work)
    (job,) = load(spec(f"spec s\n{SPECS[name][0]}"))
    report = check(job, replace(OPTIONS, reductions=Reductions(after=0)))
    assert words(report) == words(check(job, replace(OPTIONS, reductions=NO_REDUCTIONS)))
    if work == 0.001:
        assert report.attempts[0].outcome.endswith("(the analysis reached its budget)")


def supervise(result, seconds):
    """Return the instalments during an invented search, and whether it was abandoned."""
    request = Preparation(Reason.STATIC_REDUCTIONS, frozenset({0}), Reductions())
    finder = Reanalyser(request, PreparedSystems((Reduced(None),), is_partial=True))
    scheduler = Scheduler(Query(Question(request.properties, 1)), [finder])
    attempt, works = Attempt(request.reason, request.properties, SearchConfig()), []
    for second in range(1, seconds + 1):
        advice = scheduler.advise(attempt, SearchSnapshot(second * 10**6, 1.0, second, second))
        if follow(advice, lambda asked: works.append(asked.work) or result):
            return works, True
    return works, False


@pytest.mark.parametrize("seconds", [20, 60, 600])
def test_instalments_take_at_most_half_of_the_search(seconds):
    works, is_abandoned = supervise(PreparedSystems((Reduced(None),), is_partial=True), seconds)
    assert seconds / 10 - schedule.ANALYSIS_WORK <= sum(works) <= seconds / 2
    assert not is_abandoned


@pytest.mark.parametrize(("system", "is_abandoned"), [(None, False), ("smaller", True)])
def test_a_search_restarts_only_for_another_system(system, is_abandoned):
    assert supervise(PreparedSystems((Reduced(system),)), 600) == ([8], is_abandoned)


def test_a_long_loop_is_not_encoded():
    with new_workspace():
        switches, is_exhausted, _ = reduce(compile_job(load(CASES / "forward_all.dsm")[0]), 1)
    assert "dead_messages" in switches
    assert not is_exhausted


def test_a_local_variable_names_no_node():
    report = check(load(CASES / "nobody_named.dsm")[0], AT_ONCE)
    (reason,) = (d.reason for d in report.attempts[0].declined if d.switch == "symmetry")
    assert "indices" in reason


def test_an_alarm_is_not_a_request_for_the_first_violation():
    report = check(load(CASES / "early_read.dsm")[0], AT_ONCE)
    causes = {a.statistics.cause for a in report.attempts if a.statistics}
    assert causes == {Cause.ALARM, None}


def test_an_unknown_verdict_names_the_limit_of_an_abstraction():
    options = replace(OPTIONS, reductions=NO_REDUCTIONS, limits=Limits(1_000))
    report = check(load(CASES / "resend_then_limit.dsm")[0], options)
    assert cause_of(report.result("bounded").note) is Cause.STATE_LIMIT


ATTEMPTS = """spec attempts
message Ask(n: 1..2)
message Ack(n: 1..2)
role Server[2] { var got: set<1..2>; on Ask(n) { got += n; reply Ack(n) } }
role Client {
  var n: 1..2 = 1
  var done: set<1..2>
  process {
    for i in 1..2 {
      n := i
      broadcast Ask(n) to Server
      receive { 2 of Ack(== PATTERN) from Server { done += PATTERN }  timeout { } }
    }
  }
  EXTRA
}
invariant stored { forall s in Server: forall k in Client.1.done: k in s.got }
"""


def test_the_votes_of_an_earlier_iteration_cause_no_second_search(spec):
    report = check(load(spec(ATTEMPTS.replace("PATTERN", "i").replace("EXTRA", "")))[0], AT_ONCE)
    (search,) = (a.statistics for a in report.attempts if a.statistics and not a.variant)
    assert "quorums" in search.applied
    assert words(report)["stored"] == "holds"


def test_a_vote_counts_although_its_pattern_has_changed(spec):
    text = ATTEMPTS.replace("PATTERN", "n").replace("EXTRA", "action hurry { n := 2 }")
    (job,) = load(spec(text))
    plain = check(job, replace(OPTIONS, reductions=NO_REDUCTIONS))
    assert words(check(job, AT_ONCE)) == words(plain)
    assert words(plain)["stored"] == "violated"
