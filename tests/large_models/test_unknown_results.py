"""What an unknown result says, and how a model expects one."""

import itertools
import re
from types import SimpleNamespace

import pytest

import dsmc
from dsmc import Limits, Options, load
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.base.phases import phase, time_phases
from dsmc.checker import api
from dsmc.checker.api import check
from dsmc.checker.explanations.advice.next_steps import list_next_steps
from dsmc.checker.explanations.explosion import explain_explosion
from dsmc.checker.explanations.time_spent import list_activities
from dsmc.checker.results import LogEntry
from dsmc.engine.stop import Cause, Stop, time_limit
from dsmc.reports.commands.check import report_text
from dsmc.reports.json import as_data
from dsmc.traces.formats import Detail

# ----------------------------------------------------------------
# An unknown result says where the time went, and gives a few hints that apply.

COUNTERS = """role A[2] { var n: 0..9 = 0; fair action up when n < 9 { n += 1 } }
invariant low { A.1.n < 10 }
quiescent full { A.1.n == 9 }
eventually done { A.1.n == 9 }
"""


def test_side_work_keeps_the_time_of_its_own_searches(monkeypatch):
    ticking = SimpleNamespace(perf_counter=itertools.count().__next__)
    monkeypatch.setattr("dsmc.base.phases.time", ticking)
    with phase("outside"), time_phases() as clock:
        with phase("searching"), phase("hunting for bugs"), phase("searching"):
            pass
        activities = [(activity.name, activity.seconds) for activity in list_activities(clock)]
    assert activities == [("hunting for bugs", 3), ("doing other work", 2), ("searching", 2)]


@pytest.mark.parametrize(
    ("options", "activity"),
    [
        (Options(limits=Limits(5)), "searching"),
        (Options(limits=Limits(seconds=1e-9)), "doing other work"),
        (Options(engine="z3", depth=1), "bounded model checking"),
    ],
)
def test_every_unknown_result_accounts_for_its_time(spec, options, activity):
    report = check(*load(spec(COUNTERS)), options)
    assert activity in as_data(report)["time_spent"]
    text = report_text(report, detail=Detail.FULL)
    assert re.search(r"time: \d+\.\d\d s, with \d+\.\d\d s [a-z ]+ing", text)


@pytest.mark.parametrize("first", [False, True])
def test_a_check_that_did_what_was_asked_does_not(spec, first):
    report = check(*load(spec(COUNTERS + "invariant zero { A.1.n == 0 }")), Options(first=first))
    assert "time:" not in report_text(report)


@pytest.fixture
def advise(spec):
    """Return the hints for a slow check with few states. It had one other attempt, of the same length."""
    report = check(*load(spec(COUNTERS)), Options(limits=Limits(5)))

    def list_hints(stop, engine="c", other="audit", **options):
        used = replace(report.statistics.engine, name=engine)
        statistics = replace(report.statistics, stopped=stop, engine=used)
        attempts = (
            LogEntry("initial", "", "", 30.0, statistics, work=30.0),
            LogEntry(other, "", "", 30.0, report.statistics if other == "initial" else None),
        )
        slow = replace(report, statistics=statistics, attempts=attempts)
        return explain_explosion(slow, Options(**options)).advice

    return list_hints


def test_there_is_one_hint_of_each_kind(advise):
    same_instance, smaller, command = advise(time_limit(60))
    assert same_instance.endswith("-p low")
    assert smaller.startswith("use fewer nodes")
    assert "dsmc simulate" in command


def test_the_hints_follow_what_took_the_time(advise):
    stop = time_limit(60)
    assert "--engine symbolic" in advise(stop, "symbolic", other="initial")[0]
    assert "--engine symbolic" not in advise(stop, "symbolic")[0]
    assert "dsmc prove" in advise(stop, other="random")[-1]


def test_no_command_is_advised_for_never_stuck(spec):
    text = COUNTERS.splitlines()[0] + "\nnever stuck full { A.1.n == 9 }"
    report = check(*load(spec(text)), Options(limits=Limits(5)))
    random_runs = LogEntry("random", "", "", 30.0, None)
    hints = list_next_steps(replace(report, attempts=(random_runs,)), Options())
    assert hints
    assert not any("dsmc " in hint for hint in hints)


def test_fingerprints_are_advised_only_where_they_would_change_something(advise):
    stop = Stop(Cause.OUT_OF_MEMORY)
    assert "fingerprint" in advise(stop)[0]
    for setting in ({"store": "fingerprint"}, {"checkpoint": "saved"}, {"engine": "symbolic"}):
        assert "fingerprint" not in advise(stop, **setting)[0]


# ----------------------------------------------------------------
# A check that a limit ends before its first verdict lists every property as unknown.

SPEC = """
history tx: transactions<0..0, 0..1>
role Peer {
  var sent: bool = false
  action talk when not sent { sent := true; s.begin; s.step(0); s.step(1); s.end }
  var saved: bool = false
  action save when not saved { saved := true; tx.begin; tx.write(0, 1); tx.commit }
}
invariant trivial { true }
no deadlock
history s: saga<0..1>
guarantee all_or_compensated(s)
guarantee serializable(tx)
no lost_update(tx)
"""


def reach_limit(*_):
    raise LimitReached("time", 1)


@pytest.fixture
def job(tmp_path):
    (tmp_path / "spec.dsm").write_text(SPEC)
    return dsmc.load(tmp_path / "spec.dsm")[0]


def test_the_names_are_those_of_a_finished_check(job, monkeypatch):
    finished = api.check(job, dsmc.Options(limits=dsmc.Limits(states=100)))
    monkeypatch.setattr("dsmc.checker.known.KnownResults.begin", reach_limit)
    abandoned = api.check(job)
    assert {result.verdict for result in abandoned.results} == {dsmc.Verdict.UNKNOWN}
    names = {result.name for result in abandoned.results}
    assert names == {result.name for result in finished.results}
    assert "all_or_compensated_at_rest" in names


def test_guarantees_are_listed_as_written_if_the_types_are_not_checked_in_time(job, monkeypatch):
    monkeypatch.setattr("dsmc.frontend.compile.check_spec", reach_limit)
    names = [result.name for result in api.check(job).results]
    assert names == [
        "trivial",
        "no_deadlock",
        "all_or_compensated",
        "serializable",
        "no_lost_update",
    ]


# ----------------------------------------------------------------
# `expect P unknown` excuses only P and the implicit properties.

#: `not_far` is violated, but only beyond the limit.
GRID = """
var x: 0..60 = 0
var y: 0..60 = 0
action right when x < 60 { x += 1; assert x > 0 }
action up when y < 60 { y += 1 }
invariant in_range { x + y <= 120 }
invariant not_far { x + y < 120 }
model ci { explore at most 100 states; expect in_range unknown; LINES }
"""
SAGA = """
history s: saga<1..1>
role Api {
  var x: 0..60 = 0
  on start { s[self].begin; s[self].step(1) }
  timeout count when x < 60 { x += 1; if x == 60 { s[self].end } }
}
guarantee all_or_compensated(s)
model ci { explore at most 20 states; expect all_or_compensated unknown; expect all hold }
"""
QUICK = ("--no-cache", "--no-reductions")


@pytest.mark.parametrize(
    ("lines", "flags"),
    [("expect all hold", ()), ("expect all hold", ("--strict",)), ("", ())],
    ids=["all hold", "both", "strict"],
)
def test_another_unknown_property_fails(run_dsmc, spec, lines, flags):
    result = run_dsmc("test", spec(GRID.replace("LINES", lines)), *QUICK, *flags)
    assert result.exit_code == 3
    assert "expected: not_far holds; found: unknown" in result.output


def test_a_passing_row_names_what_stayed_unknown(run_dsmc, spec):
    lines = "expect not_far unknown; expect all hold"
    result = run_dsmc("test", spec(GRID.replace("LINES", lines)), *QUICK)
    assert result.exit_code == 0
    assert "still unknown: in_range, not_far" in result.output


def test_the_line_of_a_guarantee_excuses_its_second_part(run_dsmc, spec):
    result = run_dsmc("test", spec(SAGA), *QUICK)
    assert result.exit_code == 0, result.output
    assert "all_or_compensated_at_rest" in result.output
