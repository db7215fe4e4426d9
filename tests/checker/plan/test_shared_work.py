"""How a check shares its work between variants, groups of properties and explanations."""

import pytest

from dsmc import Limits, Options, Reductions
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.plan.schedule import SideWorkKind
from dsmc.checker.run import hunts
from dsmc.checker.strategies import counterexamples
from dsmc.engine import pumps
from dsmc.engine.outcome import SearchConfig
from dsmc.engine.simulate import Plan, simulate
from dsmc.engine.stop import Cause, cause_of
from dsmc.reduce.plan import at_once
from dsmc.search.goal import Goal
from dsmc.traces import minimal
from dsmc.traces.explanation import turning_point
from tests.support.common import system_of
from tests.support.generator import load_text
from tests.support.hunts import switch_off

RESEND = """spec resend
message Ping
role Sender { timeout again { send Ping to Receiver } }
role Receiver {
  var a: 0..99
  var b: 0..99
  on Ping { either { a := min(a + 1, 99) } or { b := min(b + 1, 99) } }
}
invariant low { Receiver.a + Receiver.b < BAD }
"""
EARLY = Options(threads=1, compiler="tcc", engine="c", reductions=Reductions(after=100))


def list_variants(report):
    return list(dict.fromkeys(attempt.variant for attempt in report.attempts))


def test_a_limit_is_reached_once_and_the_report_counts_that_search():
    report = check(load_text(RESEND.replace("BAD", "999")), Options(limits=Limits(600), hunt=False))
    assert [a.statistics.cause for a in report.attempts].count(Cause.STATE_LIMIT) == 1
    assert report.statistics.states >= 600
    assert cause_of(report.result("low").note) is Cause.STATE_LIMIT
    assert "`Sender again` sends Ping" in report.notes[0]


def test_no_variant_follows_the_first_violation():
    text = RESEND.replace("Receiver.a + Receiver.b < BAD", "n < 18").replace("99", "1") + (
        "var n: 0..18\naction up when n < 18 { n += 1 }\ninvariant high { Receiver.a < 2 }"
    )
    report = check(load_text(text), Options(first=True))
    assert report.result("low").word == "violated"
    assert cause_of(report.result("high").note) is Cause.FIRST_FOUND
    causes = [attempt.statistics.cause for attempt in report.attempts]
    assert causes == [Cause.UNBOUNDED_CHANNEL, Cause.FIRST_FOUND]


#: Thirty late pings violate `few`. Without duplicates, the beats are a second unbounded channel.
NESTED = """spec nested
message Ping
message Beat
var stopped: bool
var go: bool
role Sender {
  timeout again when not stopped { send Ping to Receiver }
  action halt when not stopped { stopped := true }
  timeout beat when stopped and go { send Beat to Receiver }
}
role Receiver {
  var late: 0..30
  var b: bool
  on Ping { if stopped { late := min(late + 1, 30); go := true } }
  on Beat { b := not b }
}
invariant few { Receiver.late < 30 }
"""


def test_no_abstraction_of_an_under_approximation_announces_a_proof():
    announced = []
    report = check(load_text(NESTED), announce=announced.append, on_smaller=None)
    assert [result.word for result in (*announced, report.result("few"))] == ["unknown"] * 2


NESTED_LOSSY = """spec lossy
message Ping
message Beat
message M(v: 0..1)
role Sender {
  var t: 0..250
  timeout again when t == 0 { send Ping to Receiver }
  timeout beat when t == 16 { send Beat to Receiver }
  timeout tick when t < 250 { t += 1; if t == 250 { send M(0) to Receiver; send M(1) to Receiver } }
}
role Receiver {
  var a: bool
  var b: bool
  var got: bool
  on Ping { a := false }
  on Beat { b := false }
  on M(v) { got := true }
}
faults { lose at most 1 }
quiescent one { Receiver.got }
"""


def test_no_nested_abstraction_announces_a_run_with_too_many_losses():
    announced, options = [], Options(engine="python", minimise=False, limits=Limits(60_000))
    check(load_text(NESTED_LOSSY), options, announce=announced.append, on_smaller=None)
    assert {result.word for result in announced} == {"holds"}


LOSSY = """spec lossy
message Ping
role Sender { timeout again { send Ping to Receiver } }
role Receiver {
  var x: map<0..11, 0..9>
  on Ping { pick i in 0..11; x[i] := min(x[i] + 1, 9) }
}
faults { lose at most 1 }
invariant low { sum(Receiver.x[i] for i in 0..11) < 25 }
"""


@pytest.mark.not_in_ci("True")
@pytest.mark.parametrize("first", [False, True])
def test_an_abstraction_is_paused_for_random_runs_of_the_original(monkeypatch, first):
    # The first burst then comes after the search of the original has ended at its growing channel.
    is_due = property(lambda self: any(entry.variant for entry in self._runner.log))
    monkeypatch.setattr("dsmc.checker.run.bursts.Bursts.is_due", is_due)
    monkeypatch.setattr("dsmc.checker.plan.schedule.SHORTEN_WORK", 0)
    monkeypatch.setattr("dsmc.checker.countdown.SMALL_WORK", 0)
    switch_off(monkeypatch, SideWorkKind.STUCK_STATES, SideWorkKind.HUNTS, SideWorkKind.SMALLER)
    monkeypatch.setattr(pumps, "ENOUGH", 1_000)
    reductions = replace(EARLY.reductions, saturation=False)
    options = replace(EARLY, reductions=reductions, first=first, limits=Limits(500_000))
    announced = []
    report = check(load_text(LOSSY), options, announce=announced.append)
    result = report.result("low")
    assert (result.word, result.steps, result.shortest) == ("violated", 50, False)
    assert not result.trace.copies
    assert [need.text for need in result.trace.needs] == ["needs no fault"]
    assert list_variants(report)[:2] == ["", "identical messages merged"]
    assert not announced[0].trace.needs  # it came before its explanation


def test_postponed_faults_strike_late_in_a_run():
    system = system_of(
        "spec s\nrole A { stable n: 0..40; stable late: bool\n"
        "action up when n < 40 { n += 1 }; on restart { late := n in 30..39 } }\n"
        "faults { restart A at most 1 }\ninvariant never_late { not A.1.late }"
    )
    machine, plan = PythonMachine(system), Plan(60, 100)
    assert not simulate(machine, frozenset({0}), plan).decided
    assert simulate(machine, frozenset({0}), replace(plan, postpone_from=2)).decided


STARVED = """spec starved
message M(v: 0..1)
role A {
  start { send M(1) to B.1 }
  timeout beat { send M(0) to B.1 }
}
role B { var got: bool; on M(v) { if v == 1 { got := true } } }
eventually arrives { B.1.got }
"""


def test_the_search_for_a_decisive_step_pays_for_the_messages_in_flight(monkeypatch):
    loads = []

    def weigh(machine, state):
        loads.append(machine.load(state))
        return minimal.weigh_state(machine, state)

    monkeypatch.setattr(turning_point, "weigh_state", weigh)
    assert check(load_text(STARVED)).result("arrives").word == "violated"
    assert 16 < max(loads) < 600


CRASHES = """spec crashes
message Ping
role Sender { timeout again { send Ping to Receiver } }
role Receiver {
  stable n: 0..20
  stable reborn: bool
  on restart { reborn := true }
  on Ping { n := min(n + 1, 20) }
}
faults { restart Receiver at most 1 }
invariant young { not Receiver.reborn }
invariant low { Receiver.n <= 20 }
"""


def test_faults_are_analysed_after_the_last_verdict():
    report = check(load_text(CRASHES))
    merged = "identical messages merged"
    assert list_variants(report)[:3] == ["", merged, f"fault analysis, {merged}"]
    assert report.result("young").trace.needs[0].text.startswith("needs: restart")


def test_the_fault_analysis_says_when_its_budget_is_spent(monkeypatch):
    monkeypatch.setattr("dsmc.checker.plan.schedule.FAULT_WORK", 0)
    (need,) = check(load_text(CRASHES)).result("young").trace.needs
    assert need.text.endswith("(the fault analysis has used up its budget)")


@pytest.mark.parametrize(("states", "is_cut_short"), [(100_000, True), (1, False)])
def test_a_longer_check_minimises_longer(monkeypatch, states, is_cut_short):
    monkeypatch.setattr(minimal, "FOLLOWED", 40)
    monkeypatch.setattr(counterexamples, "_STATES_PER_EFFORT", states)
    text = "spec s\nvar n: 0..9\naction up when n < 9 { n += 1 }\ninvariant low { n < 9 }"
    assert (f"low: {minimal.SPENT}" in check(load_text(text)).notes) == is_cut_short


def test_a_goal_is_expected_to_be_reachable():
    text = "spec s\nvar n: 0..99\naction up when n < 99 { n += 1 }\nreachable top { n == 99 }"
    report = check(load_text(text), Options(limits=Limits(10)))
    assert report.surprises[0].expected == "top reachable"


def test_no_loss_is_reported_without_a_fault():
    job = load_text(RESEND.replace("99", "3").replace("BAD", "9"))
    report = check(job, Options(reductions=at_once(Reductions())))
    assert "late" in report.statistics.applied
    assert not any("loss" in note for note in report.notes)


def test_random_runs_end_in_a_system_without_steps(monkeypatch):
    monkeypatch.setattr(hunts, "_MOST_RUNS", 1_000)
    machine = PythonMachine(system_of("spec s\nvar n: 0..1\ninvariant low { n < 1 }"))
    found = hunts.run_randomly(
        machine,
        Goal(frozenset({0})),
        Attempt(Reason.RANDOM, frozenset({0}), SearchConfig()),
        Limits(),
        lambda _: None,
    )
    assert (found.statistics.transitions, found.statistics.cause) == (0, Cause.ABANDONED)
