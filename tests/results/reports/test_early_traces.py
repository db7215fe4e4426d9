"""A verdict is announced before it is explained, and the explanation does not depend on when."""

import re
import threading
from unittest.mock import Mock

import pytest

from dsmc import Options, check, load
from dsmc.base.frozen import replace
from dsmc.base.limits import LimitReached
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.results import UNEXPLAINED
from dsmc.checker.strategies import searching
from dsmc.checker.tracing import trace_building
from dsmc.cli.process import progress
from dsmc.cli.process.progress import Display
from dsmc.reports.commands.check import report_text
from dsmc.traces.explanation import causes

RACE = """spec race
var x: 0..2 = 0
role Writer[2] {
  var done: bool = false
  process { let seen = x; x := seen + 1; done := true }
}
invariant both { (forall w in Writer: w.done) implies x == 2 }
"""
PING = """spec ping
message Ping
role A { start { send Ping to B.1 } }
role B { var heard: bool = false; on Ping { heard := true } }
invariant silent { not B.1.heard }
"""


def test_required_faults_refer_to_a_printed_trace(spec):
    def crash(node):
        text = f"spec s\nrole R[2] {{}}\nfaults {{ crash R.{node} at most 1 }}\n"
        return check(load(spec(text + "invariant p { forall r in R: r.up }"))[0])

    report, other = crash(1), crash(2)
    same, different = (
        report_text(report, printed={"p": replace(early.result("p").trace, needs=())})
        for early in (report, other)
    )
    assert same.startswith("p:\n  needs: crash of R.1")
    assert "R.1 is down" not in same
    assert "R.1 is down" in different
    assert "needs: crash of R.1" in different


def test_a_trace_is_printed_again_if_its_explanation_has_changed(spec):
    report = check(load(spec(RACE))[0])
    trace = report.result("both").trace
    assert "race on x" not in report_text(report, printed={"both": trace})
    assert "race on x" in report_text(report, printed={"both": replace(trace, causes=())})


def test_the_announced_trace_is_that_of_the_report_and_is_explained_once(spec, monkeypatch):
    calls, add_causes = [], causes.add_causes
    monkeypatch.setattr(causes, "add_causes", lambda *args: calls.append(1) or add_causes(*args))
    announced = []
    report = check(load(spec(RACE))[0], announce=announced.append)
    assert (announced[0].trace, len(calls)) == (report.result("both").trace, 1)
    assert "race on x" in announced[0].trace.render()


def test_a_slow_check_prints_and_saves_what_a_fast_and_a_cached_one_do(
    run_dsmc, spec, tmp_path, monkeypatch
):
    def run(*options):
        args = ["check", str(spec(RACE)), "--out", str(tmp_path / "out"), *options]
        printed = run_dsmc(*args).stdout
        (saved,) = tmp_path.glob("out/*/both.txt")
        _, steps, _ = saved.read_text().split("\n\n")
        numbered = re.compile(r"(?m)^ +\d+ +Writer\.\d")
        assert numbered.findall(printed) == numbered.findall(steps) != []
        return printed.split("states;")[0], steps

    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    fast, cached = run(), run()
    printed, add, announce = threading.Event(), Display.add, Display._announce
    monkeypatch.delenv("DSMC_PROGRESS")
    monkeypatch.setattr(progress, "_QUIET", 0)
    monkeypatch.setattr(Display, "add", lambda *args: add(*args) or (args[2] and printed.wait(60)))
    monkeypatch.setattr(
        Display, "_announce", lambda *args: announce(*args) or (args[2] and printed.set())
    )
    assert run("--no-cache") == fast == cached
    assert printed.is_set()
    assert fast[0].count("race on x") == 1


@pytest.mark.parametrize("stop", [KeyboardInterrupt(), LimitReached("time", 1)])
def test_a_stop_after_the_announcement_keeps_its_explanation(stop, spec, monkeypatch):
    job = load(spec(RACE))[0]
    whole = check(job).result("both").trace

    def announce(_):
        for name in (
            "checker.strategies.counterexamples.minimise",
            "traces.explanation.causes.add_causes",
        ):
            monkeypatch.setattr(f"dsmc.{name}", Mock(side_effect=stop))

    report = check(job, announce=announce)
    assert report.result("both").trace == whole
    assert any(note.startswith("minimisation stopped") for note in report.notes)


def test_causes_that_a_limit_cuts_short_are_reported_as_missing(spec, monkeypatch):
    monkeypatch.setattr(causes, "add_causes", Mock(side_effect=LimitReached("time", 1)))
    result = check(load(spec(RACE))[0]).result("both")
    assert result.note == "the search for its causes stopped: the limit of 1 seconds"
    assert (result.word, result.trace.causes) == ("violated", ())


@pytest.mark.parametrize("stop", [KeyboardInterrupt(), LimitReached("time", 1), MemoryError()])
@pytest.mark.parametrize("announce", [None, lambda _: None])
@pytest.mark.parametrize(
    "options",
    [Options(), Options(engine="z3"), Options(strategy="lineage")],
    ids=["bfs", "z3", "ldfi"],
)
def test_no_stop_during_the_explanation_loses_a_violation(
    options, announce, stop, spec, monkeypatch
):
    monkeypatch.setattr(trace_building, "record", Mock(side_effect=stop))
    report = check(load(spec(PING))[0], options, announce=announce)
    result = report.result("silent")
    assert (result.word, result.steps, result.trace) == ("violated", 1, None)
    assert UNEXPLAINED in report_text(report)
    assert [s.unknown for s in report.surprises if s.property == "silent"] == [False]


def test_a_stop_does_not_lose_a_cached_violation(spec, tmp_path, monkeypatch):
    job, cache = load(spec(PING))[0], Cache(Store(tmp_path / "answers"))
    check(job, cache=cache)
    monkeypatch.setattr(trace_building, "record", Mock(side_effect=MemoryError))
    monkeypatch.setattr(searching, "_search", Mock(side_effect=AssertionError))
    assert check(job, cache=cache).result("silent").word == "violated"


def test_unrelated_work_that_makes_a_check_slow_does_not_hide_a_cause(spec):
    ballast = "var ballast: 0..999\naction grow when ballast < 999 { ballast += 1 }\n"
    report = check(load(spec(RACE + ballast))[0], Options(properties=("both",)))
    assert "race on x" in report.result("both").trace.render()
