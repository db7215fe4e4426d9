"""Which faults a violation needs: asked by searches without them."""

from __future__ import annotations

import json
from collections.abc import Callable
from pathlib import Path

import click
import pytest
from click.testing import CliRunner

from dsmc.base.frozen import replace
from dsmc.checker import nested
from dsmc.checker.api import Options, Report, check, load
from dsmc.checker.cache.store import Cache, Store
from dsmc.checker.strategies import explicit as checking
from dsmc.cli import main
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Overrides
from dsmc.reports.document import outcome
from dsmc.traces.model import Trace
from dsmc.traces.record.data import Need
from dsmc.traces.render import RENDERERS
from tests.support.common import ROOT

Write = Callable[[str], Path]
FORGETFUL = ROOT / "specs/forgetful_commit.dsm"
RESTARTS = "restart Coordinator at most 1"
#: By `a` and a crash, or by `b`, `c` and, if there are so many, `d`.
TWO_WAYS = """spec two_ways

role Worker {
  stable s: 0..9 = 0
  action a when s == 0 { s := 1 }
  action b when s == 0 { s := 2 }
  action c when s == 2 { s := {AFTER_C} }
  action d when s == 3 { s := 9 }
  on crash { if s == 1 { s := 9 } }
}
faults { crash Worker at most 1 }
invariant low { forall n in Worker: n.s < 9 }
"""
#: Two of three nodes have to be down.
MAJORITY = """spec majority

role Worker[3] {
  stable gone: bool = false
  on crash { gone := true }
}
faults { crash Worker at most 3 }
invariant most_are_up { not exists p in Worker, q in Worker: p != q and p.gone and q.gone }
"""
#: Two crashes are the shortest way; with one it takes three more steps.
SOONER = """spec sooner

role Worker[2] {
  stable gone: bool = false
  stable s: 0..3 = 0
  action a when s < 3 { s += 1 }
  on crash { gone := true }
}
faults { crash Worker at most 2 }
invariant low { not exists p in Worker, q in Worker: p != q and p.gone and (q.gone or q.s == 3) }
"""
#: It takes a crash of B; one of A saves steps.
TWO_ROLES = """spec two_roles

role A {
  stable s: 0..9 = 0
  action work when s < 3 { s += 1 }
  on crash { if s == 1 { s := 3 } }
}
role B {
  stable gone: bool = false
  on crash { gone := true }
}
faults { crash A at most 1; crash B at most 1 }
invariant sound { not (A.1.s == 3 and B.1.gone) }
"""


def report_of(path: Path, faults: str | None = None, options: Options = Options()) -> Report:  # noqa: B008
    (job,) = load(path, Overrides((), faults))
    return check(job, options)


def trace_of(path: Path, name: str, faults: str | None = None) -> Trace:
    trace = report_of(path, faults).result(name).trace
    assert trace is not None
    return trace


def texts(trace: Trace) -> list[str]:
    return [need.text for need in trace.needs]


def test_a_fault_that_is_needed() -> None:
    trace = trace_of(FORGETFUL, "agreement", RESTARTS)
    told = (
        "needs: restart of Coordinator in `on Vote(yes: true) from Participant.2`, or another restart;"
        " agreement holds without restarts"
    )
    (step,) = (s.number for s in trace.steps if s.fault)
    (need,) = trace.needs
    assert replace(need, restriction="") == Need("restart", (step,), 0, "holds", told)
    for ending in ("txt", "json"):
        assert "agreement holds without restarts" in RENDERERS[ending](trace)
    trigger = f"trigger in step {step}: without restarts, agreement would hold"
    for ending in ("svg", "dot"):
        assert trigger in RENDERERS[ending](trace)


def test_of_runs_of_the_same_length_one_without_faults(spec: Write) -> None:
    path = spec(TWO_WAYS.replace("{AFTER_C}", "9"))
    plain = report_of(path, options=Options(minimise=False)).result("low").trace
    trace = trace_of(path, "low")
    assert plain is not None
    assert [step.title for step in plain.steps[1:]] == ["a", "crash"]
    assert [step.title for step in trace.steps[1:]] == ["b", "c"]
    assert texts(trace) == ["needs no fault"]


def test_a_fault_that_only_makes_it_shorter(spec: Write) -> None:
    trace = trace_of(spec(TWO_WAYS.replace("{AFTER_C}", "3")), "low")
    assert [step.title for step in trace.steps[1:]] == ["a", "crash"]
    assert texts(trace) == [
        "does not need: crash of Worker after `a`; low is also violated without crashes, in 3 steps"
    ]


LONGER = TWO_WAYS.replace("{AFTER_C}", "3")
#: A crash ends the work at once; without one, the worker gives up after two steps.
NEVER_DONE = """spec never_done
role Worker {
  var s: 0..3 = 0
  fair action work when s < 2 { s += 1 }
}
faults { crash Worker at most 1 }
ltl done { eventually Worker.s == 3 }
"""


def test_the_run_without_faults_is_shown(spec):
    result = report_of(spec(LONGER)).result("low")
    assert result.steps == result.trace.length == 2
    assert [step.title for step in result.shown.steps[1:]] == ["b", "c", "d"]
    assert texts(result.shown) == ["needs no fault; low is also violated in 2 steps with a crash"]
    assert click.unstyle(outcome(result)) == "violated in 3 steps"


def test_a_run_without_faults_may_have_handlers(spec):
    text = """spec relay
message Step(n: 0..3)
role Relay {
  stable started: bool
  var seen: 0..3
  on start { started := true; send Step(1) to self }
  on restart { if started { seen := 3 } }
  on Step(n) { seen := n; if n < 3 { send Step(n + 1) to self } }
}
faults { restart Relay at most 1 }
invariant low { Relay.seen < 3 }
"""
    result = report_of(spec(text)).result("low")
    assert any(step.fault for step in result.trace.steps)
    assert [bool(step.received) for step in result.shown.steps[1:]] == [False, True, True, True]


def test_a_lasso_without_faults_is_shown(spec):
    result = report_of(spec(NEVER_DONE)).result("done")
    assert any(step.fault for step in result.trace.steps)
    assert [step.title for step in result.shown.steps[1:]] == ["work", "work"]


@pytest.mark.parametrize(("text", "name"), [(SOONER, "low"), (TWO_ROLES, "sound")])
def test_a_run_that_needs_a_fault_has_no_faultless_one(spec, text, name):
    assert report_of(spec(text)).result(name).faultless is None


def test_every_output_shows_the_run_without_faults(spec, tmp_path, monkeypatch):
    monkeypatch.setenv("DSMC_CACHE", str(tmp_path / "cache"))
    path = str(spec(LONGER))
    for folder in (tmp_path / "fresh", tmp_path / "cached"):
        printed = CliRunner().invoke(main, ["check", path, "--out", str(folder)]).stdout
        assert "low is violated after 3 steps" in printed
        assert "violated in 2 steps" in printed
        for ending in ("txt", "svg", "dot", "json"):
            assert "needs no fault" in (folder / "two_ways" / f"low.{ending}").read_text("utf-8")
    (report,) = json.loads(CliRunner().invoke(main, ["check", path, "--json"]).stdout)
    entry = report["properties"][0]
    assert len(entry["faultless"]["steps"]) == len(entry["trace"]["steps"]) + 1


def test_one_fewer_is_not_enough(spec: Write) -> None:
    trace = trace_of(spec(MAJORITY), "most_are_up")
    both = "crash of Worker.1 before its first step and crash of Worker.2 before its first step"
    assert texts(trace) == [
        f"needs: {both}, or other crashes; most_are_up holds with at most 1 crash"
    ]
    assert [need.most for need in trace.needs] == [1]


def test_of_two_one_is_enough_for_a_longer_run(spec: Write) -> None:
    trace = trace_of(spec(SOONER), "low")
    both = "crash of Worker.1 before its first step and crash of Worker.2 before its first step"
    assert texts(trace) == [
        "needs: a crash; low holds without crashes",
        f"does not need: {both}; low is also violated with at most 1 crash, in 4 steps with a crash",
    ]


def test_each_line_is_left_out(spec: Write) -> None:
    """Where two lines declare one kind of fault, one of them may not be needed."""
    trace = trace_of(spec(TWO_ROLES), "sound")
    assert texts(trace) == [
        "does not need: crash of A after `work`; sound is also violated without crashes of A, in 4 steps"
        " with a crash",
        "needs: crash of B before its first step, or another crash; sound holds without crashes of B",
    ]


def test_what_took_too_long_is_not_known(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(nested, "FAULT_STATES", 2)
    (need,) = trace_of(FORGETFUL, "agreement", RESTARTS).needs
    assert need.verdict == Verdict.UNKNOWN.value
    assert "it is unknown whether agreement holds without restarts" in need.text


#: Without the crash it has 4 ** 9 states unless it is reduced.
SYMMETRIC = """role Worker[9] {
  stable n: 0..3 = 0
  stable crashed: bool = false
  action count when n < 3 { n += 1 }
  on crash { crashed := true }
}
faults { crash Worker at most 1 }
invariant intact { forall w in Worker: not w.crashed }
"""


def test_a_large_search_without_the_fault_is_reduced_and_audited(spec):
    report = check(*load(spec(SYMMETRIC)))
    (need,) = report.result("intact").trace.needs
    assert need.verdict == Verdict.HOLDS.value
    attempts = [one for one in report.attempts if one.variant == "fault analysis"]
    assert "symmetry" in attempts[-2].statistics.applied
    assert attempts[-1].reason == "audit"


def test_a_search_that_runs_out_of_work_names_no_limit_of_the_user(spec, monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.FAULT_WORK", 0.1)
    report = check(*load(spec(SYMMETRIC)), Options(engine="python"))
    (need,) = report.result("intact").trace.needs
    assert need.text.endswith("(the fault analysis has used up its budget)")


def test_without_possible_faults_nothing_is_said() -> None:
    report = next(
        check(job) for job in load(ROOT / "models/peterson.dsm") if job.name == "turn_first"
    )
    trace = report.result("exclusion").trace
    assert trace is not None
    assert not trace.needs


def test_lossy_messages() -> None:
    """They are lost without a line that says so."""
    (job,) = (j for j in load(ROOT / "models/two_phase_commit.dsm") if j.name == "fenced_lossy")
    trace = check(job).result("everyone_decides").trace
    assert trace is not None
    assert texts(trace) == [
        "needs: loss of TakeOver from Backup to Participant.1, or another loss;"
        " everyone_decides holds without losses"
    ]


def test_it_is_kept_with_the_answer(tmp_path: Path) -> None:
    cache = Cache(Store(tmp_path / "answers"))
    (job,) = load(FORGETFUL, Overrides((), RESTARTS))
    first, again = (check(job, cache=cache) for _ in range(2))
    assert again.cached
    assert first.results == again.results
    assert first.result("agreement").trace.needs  # type: ignore[union-attr]


def test_no_minimise() -> None:
    arguments = ["check", str(FORGETFUL), "--faults", RESTARTS, "--json"]
    plain, told = (
        json.loads(CliRunner().invoke(main, [*arguments, *more]).stdout)[0]["properties"][0]
        for more in (["--no-minimise"], [])
    )
    assert "needs" not in plain["trace"]
    assert told["trace"]["needs"][0]["fault"] == "restart"
    assert told["steps"] == plain["steps"]


def test_ctrl_c_while_it_is_asked(monkeypatch: pytest.MonkeyPatch) -> None:
    """What was found is told; and nothing else is begun."""

    def pressed(*_: object, **__: object) -> None:
        raise KeyboardInterrupt

    monkeypatch.setattr(checking, "decide_with_fewer_faults", pressed)
    report = report_of(FORGETFUL, RESTARTS)
    assert report.interrupted
    assert report.result("agreement").steps == 8
    assert not report.result("agreement").trace.needs  # type: ignore[union-attr]


def test_an_assertion_keeps_its_needs_if_its_name_shifts(spec: Write) -> None:
    """Without the fault, the first assertion is not compiled, and the second takes its name."""
    text = """spec shifting
    var n: 0..3 = 0
    action go when n < 3 {
      try { work: n += 1 } catch { assert n > 0 }; assert n < 3
    }
    faults { fail work at most 1 }
    """
    report = check(*load(spec(text)), Options(to_the_end=True))
    needs = {r.steps: r.trace.needs[0].verdict for r in report.results if r.trace}
    assert needs == {1: "holds", 3: "violated"}


#: A crash is enough, and so is a partition.
EITHER = """spec either_fault
message M
role A { start { send M to B.1 } }
role B {
  var got: bool = false
  on M { got := true }
}
faults { crash B at most 1; partition at most 1 }
quiescent arrived { B.1.got }
"""
#: Two crashes do it in two steps, the protocol alone in four.
NEITHER = """spec neither

role A {
  stable s: 0..2 = 0
  action work when s < 2 { s += 1 }
  on crash { s := 2 }
}
role B {
  stable s: 0..2 = 0
  action work when s < 2 { s += 1 }
  on crash { s := 2 }
}
faults { crash A at most 1; crash B at most 1 }
invariant low { A.1.s + B.1.s < 4 }
"""


def test_one_of_two_faults_is_enough(spec: Write) -> None:
    """Neither run takes the place of the other, again and again; and some fault there must be."""
    assert texts(trace_of(spec(EITHER), "arrived")) == [
        "needs: at least one fault; arrived holds without any fault",
        "does not need: crash of B before its first step; arrived is also violated without crashes, in 1 step"
        " with a partition",
    ]


def test_no_fault_is_needed(spec: Write) -> None:
    """Each of the two could be left out alone; so can both."""
    assert texts(trace_of(spec(NEITHER), "low")) == [
        "does not need: crash of A before its first step and crash of B before its first step; low is"
        " also violated without any fault, in 4 steps"
    ]


def test_an_omission_that_fails_counts_as_one(checked):
    text = """message Ping(n: option<0..1>)
        role Peer { var load: option<0..1>; start { send Ping(none) to self }; on Ping(_) { skip } }"""
    (result,) = checked(text, "omit receive Peer when load? > 0").results
    assert [need.text.partition("; ")[2] for need in result.trace.needs] == [
        "no_range_error holds without receive omissions"
    ]


def test_a_fault_in_the_cycle_is_not_counted_as_if_it_ended(spec):
    text = """message M
    role A { var odd: bool; timeout beat { odd := not odd; send M to B.1 } }
    role B { var got: bool; on M { got := true } }
    faults { lose }
    explore while network.len <= 1
    eventually arrives { B.1.got }"""
    needs = check(*load(spec(text))).result("arrives").trace.needs
    assert "loss of M from A to B, again and again" in needs[-1].text
    assert not any(" times" in need.text for need in needs)
