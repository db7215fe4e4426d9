"""What a long check shows on the way."""

import json
import pkgutil
import time

import click
import pytest

import dsmc
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.base.phases import get_phases
from dsmc.checker.api import Options, check, load
from dsmc.checker.findings import skip_search
from dsmc.checker.ledger import Ledger
from dsmc.checker.review import warnings
from dsmc.checker.run import runner
from dsmc.checker.run.searching import Searcher
from dsmc.cli.process import progress
from dsmc.cli.process.progress import join_fields, list_figures
from dsmc.engine.progress import Progress
from dsmc.engine.stop import Cause, Stop, time_limit
from dsmc.reports.commands.check import report_text
from dsmc.traces.formats import Detail
from tests.support.specs import TWO_COUNTERS


def list_events(path, monkeypatch, **options):
    """Return the announcements and the reasons of the searches in their order, and the report."""
    events, search = [], Searcher._search

    def record(self, attempt):
        events.append(attempt.reason.name)
        found = search(self, attempt)
        events.append("end")
        return found

    monkeypatch.setattr(Searcher, "_search", record)
    (job,) = dsmc.load(path)
    report = dsmc.check(
        job, dsmc.Options(**options), announce=lambda r: events.append(f"{r.name} {r.word}")
    )
    for result in report.results:
        assert {e for e in events if e.startswith(f"{result.name} ")} <= {
            f"{result.name} {result.word}"
        }
    return events, report


@pytest.mark.parametrize("engine", ["python", "c"])
@pytest.mark.parametrize("reduces", [False, True])
def test_violation_is_announced_during_the_search(engine, reduces, spec, monkeypatch):
    path = spec(
        "spec s\nrole R[3] { var n: 0..20; action a when n < 20 { n += 1 } }\n"
        "invariant low { forall r in R: r.n < 3 }\n"
        "invariant ok { exists r in R: (r.n != 7 or (forall q in R: q.n != 21)) }"
    )
    options = {"engine": engine, "reductions": dsmc.Reductions(after=0 if reduces else 10**6)}
    events, report = list_events(path, monkeypatch, **options)
    assert events.index("low violated") < events.index("end")
    assert bool(report.statistics.applied) is reduces
    silent = dsmc.check(report.job, dsmc.Options(**options))
    assert [r.trace for r in silent.results] == [r.trace for r in report.results]
    assert silent.statistics.transitions == report.statistics.transitions


def test_safety_is_announced_before_liveness(spec, monkeypatch):
    path = spec(TWO_COUNTERS.replace("action", "fair action") + "eventually top { x + y == 198 }")
    events, _ = list_events(
        path, monkeypatch, keep_going=True, reductions=dsmc.Reductions(after=0, quiescence=False)
    )
    assert events.index("deep holds") < events.index("LIVENESS") < events.index("top holds")


def test_nothing_holds_early_if_a_range_error_may_follow(spec, monkeypatch):
    path = spec(
        TWO_COUNTERS + "var z: 0..9\nfair action over { z += 1 }\neventually top { z == 9 }"
    )
    events, report = list_events(path, monkeypatch, reductions=dsmc.Reductions(after=0))
    assert report.result("deep").word == "unknown"
    assert "deep holds" not in events


def test_a_narrow_line_drops_whole_fields():
    fields = list_figures(Progress(1_234_567, 0, 12, 45_678, 100.0), 125, 1 << 30)
    fields |= {"phase": "searching", "model": "模型"}
    assert join_fields(fields, 79) == (
        "1,234,567 states in this search, depth 12, 2 min 5 s, 1,024 MiB, searching"
    )
    for width in range(31, 110):
        line = join_fields(fields, width)
        assert len(line.replace("模型", "wide")) <= width
        assert line.startswith("1,234,567 states")
        assert set(line.split(", ")) <= set(fields.values())


@pytest.mark.parametrize("options", [[], ["--json"]])
def test_long_check_shows_progress_and_each_trace_once(run_dsmc, options, spec, monkeypatch):
    args = ["check", str(spec(TWO_COUNTERS)), *options]
    short = run_dsmc(*args)
    monkeypatch.delenv("DSMC_PROGRESS")
    for name, value in (("_TICK", 0.01), ("_QUIET", 0), ("_FIRST_LINE", 0), ("_LONGEST_GAP", 0)):
        monkeypatch.setattr(progress, name, value)
    monkeypatch.setattr(runner._Execution, "record_bounds", lambda _: time.sleep(0.3) or Ledger())
    long = run_dsmc(*args)
    assert (short.stderr, long.stderr.count("shallow violated")) == ("", 1)
    assert " MiB" in long.stderr
    if options:
        assert json.loads(long.stdout)[0]["properties"] == json.loads(short.stdout)[0]["properties"]
    else:
        assert long.stdout.split("states,")[0] == short.stdout.split("states,")[0]


@pytest.mark.parametrize("stop", [KeyboardInterrupt(), LimitReached("time", 1), MemoryError()])
@pytest.mark.parametrize(
    "phase",
    [
        "strategies.apart.Apart.check",
        "strategies.explicit.build_results",
        "plan.safety.audit_round",
    ],
)
def test_announced_verdicts_survive_a_stop_in_any_phase(phase, stop, spec, monkeypatch):
    def fail(*_):
        raise stop

    monkeypatch.setattr(f"dsmc.checker.{phase}", fail)
    (job,) = dsmc.load(spec(TWO_COUNTERS.replace("99", "9") + "no deadlock"))
    announced = {}
    options = dsmc.Options(reductions=dsmc.Reductions(after=0), engine="python")
    report = dsmc.check(job, options, announce=lambda r: announced.update({r.name: r.word}))
    words = {r.name: r.word for r in report.results}
    assert announced.items() <= words.items()
    assert words.keys() == {"shallow", "deep", "no_deadlock"}
    assert (words["shallow"], report.result("shallow").steps) == ("violated", 2)
    assert [s.unknown for s in report.surprises if s.property == "shallow"] == [False]
    assert any(s.unknown for s in report.surprises)
    assert "violated in 2 steps" in click.unstyle(report_text(report))


def test_a_proof_is_not_announced_as_a_verdict(run_dsmc, spec, monkeypatch):
    lines, facts = [], []
    monkeypatch.setattr(progress.Display, "add", lambda _, line, *rest: lines.append(line))
    monkeypatch.setattr(progress, "keep", lambda **kept: facts.append(kept))
    loop = "var last: 0..2 = 0\naction scan { for n in {1, 2} { last := n } }\n"
    result = run_dsmc("check", spec(loop + "invariant ascending { last != 1 }"))
    assert "error[D881]" in result.stderr
    assert lines == []
    kept = [entry for fact in facts for entry in fact.get("verdicts", {}).values()]
    assert {entry["verdict"] for entry in kept} == {"unknown"}


def test_ctrl_c_keeps_no_proof_about_a_spec_with_a_doubt(spec, monkeypatch):
    def interrupt(*_):
        raise KeyboardInterrupt

    monkeypatch.setattr("dsmc.checker.strategies.explicit.build_results", interrupt)
    loop = "var last: 0..2 = 0\naction scan { for n in {1, 2} { last := n } }\n"
    text = TWO_COUNTERS.replace("99", "9") + loop + "invariant ascending { last != 1 }"
    announced = {}
    options = dsmc.Options(reductions=dsmc.Reductions(after=0), engine="python")
    report = dsmc.check(
        *dsmc.load(spec(text)), options, announce=lambda r: announced.update({r.name: r.word})
    )
    assert (announced["ascending"], report.result("ascending").word) == ("holds", "unknown")


@pytest.mark.parametrize(
    "phase", ["strategies.explicit.build_results", "explanations.explosion.explain_explosion"]
)
def test_one_ctrl_c_after_the_search_loses_no_verdict(phase, spec, monkeypatch):
    real, stops = pkgutil.resolve_name(f"dsmc.checker.{phase}"), [KeyboardInterrupt()]

    def fail_once(*args):
        if stops:
            raise stops.pop()
        return real(*args)

    monkeypatch.setattr(f"dsmc.checker.{phase}", fail_once)
    (job,) = dsmc.load(spec(TWO_COUNTERS))
    report = dsmc.check(job, dsmc.Options(limits=dsmc.Limits(100)))
    assert (stops, report.interrupted, report.result("shallow").word) == ([], True, "violated")


@pytest.mark.parametrize(
    ("stop", "deep"), [(Stop(Cause.TIME_LIMIT, 1), "holds"), ("a doubt", "unknown")]
)
def test_announced_evidence_decides_what_a_stopped_search_has_lost(stop, deep, spec, monkeypatch):
    real = runner.Runner.decide
    monkeypatch.setattr(runner.Runner, "decide", lambda *args: real(*args) and skip_search(stop))
    (job,) = dsmc.load(spec(TWO_COUNTERS.replace("99", "9") + "eventually top { x + y == 18 }"))
    options = dsmc.Options(reductions=dsmc.Reductions(after=0, quiescence=False), engine="python")
    report = dsmc.check(job, options, announce=lambda _: None)
    assert (report.result("shallow").steps, report.result("deep").word) == (2, deep)


def test_the_line_says_when_the_time_limit_is_reached():
    display = progress.Display("s", 8)
    times = [display._list_fields(elapsed)["time"] for elapsed in (7, 9)]
    assert times == ["7 s", "9 s (limit reached, finishing)"]


def test_the_time_of_a_search_is_told_from_the_limit_of_the_check(spec):
    report = dsmc.check(*dsmc.load(spec("var b: bool\ninvariant i { not b }")))
    stopped = replace(report.statistics, complete=False, seconds=2, stopped=time_limit(8))
    text = report_text(replace(report, statistics=stopped), detail=Detail.FULL)
    assert "this search took 2.00 s" in text
    assert "the whole check stopped: the limit of 8 seconds" in text


# ----------------------------------------------------------------
# The progress line names the work that follows a search.


def test_the_search_for_warnings_is_a_phase(spec, monkeypatch):
    seen = []
    monkeypatch.setattr(warnings, "_generate", lambda *_, **__: seen.extend(get_phases()) or ())
    check(load(spec("var x: bool\naction a { x := true }"))[0], Options(engine="python"))
    assert seen == ["looking for warnings"]
