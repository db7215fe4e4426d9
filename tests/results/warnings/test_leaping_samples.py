"""Samples and random runs leap over long waits, so the unit of time does not change what they find."""

import pytest

from dsmc.analyses.induction import sample_states
from dsmc.analyses.simulation import simulate
from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.checker.api import check, compile_job, load
from dsmc.checker.audit import audit_system
from dsmc.checker.coverage.walks import take_walks
from dsmc.checker.plan.requests import Attempt, Reason
from dsmc.checker.run.hunts import run_randomly
from dsmc.engine.outcome import Limits, SearchConfig
from dsmc.engine.simulate import Plan
from dsmc.reduce.delays.leaping import add_leaps
from dsmc.search.goal import Goal
from dsmc.search.invariants.walks import Stepper
from dsmc.traces.runs.validate import validate
from tests.support.common import words

#: Every run violates `one_leader` after 20 seconds.
TAKEOVER = """const SECOND = 1000
role Holder {
  timer lease: 0..30 * SECOND = 30 * SECOND
  var leading: bool = true
  deadline step_down when leading and lease == 0 { leading := false }
}
role Standby { var leading: bool; punctual process { sleep 20 * SECOND; leading := true } }
invariant one_leader { not (Holder.leading and Standby.leading) }
"""
WARNINGS = {
    "D804": """message Vote
        role Voter[3] { timer wait: 0..3 * SECOND = 3 * SECOND; var voted: bool
          deadline cast when wait == 0 and not voted { voted := true; send Vote to Leader } }
        role Leader { var classic: bool; var fast: bool
          on 2 of Vote { classic := true }; on 3 of Vote { fast := true } }
        invariant one_path { not (Leader.classic and Leader.fast) }""",
    "D813": """role Holder { timer lease: 0..30 * SECOND = 30 * SECOND; var busy: bool
        deadline renew when not busy and lease <= 10 * SECOND { busy := true }
        deadline give_up when busy { busy := false } }""",
}


@pytest.fixture
def machine(spec):
    return LeapingMachine(compile_job(*load(spec(TAKEOVER))))


@pytest.mark.not_in_ci("D804-1000000")
@pytest.mark.parametrize("second", [1, 1_000_000])
@pytest.mark.parametrize("code", WARNINGS)
def test_a_warning_appears_in_any_unit(spec, code, second):
    (warning,) = check(*load(spec(f"const SECOND = {second}\n{WARNINGS[code]}"))).warnings
    assert warning.code == code
    if code == "D813":
        assert f"`time passes` ({20 * second} times)" in warning.label


@pytest.mark.parametrize(
    "addition",
    [
        "",
        "faults { drift at most 1 }",
        "ltl stays { always (Standby.leading implies next Standby.leading) }",
        "role Bank { var cents: 0..10**9; action pay(c in 1..10**9) when cents == 0 { cents := c } }",
    ],
)
def test_a_simulation_gets_beyond_a_long_wait(spec, addition):
    simulation = simulate(*load(spec(TAKEOVER + addition)), Plan(runs=5))
    assert words(simulation)["one_leader"] == "violated"
    assert not simulation.slow_waits


@pytest.mark.parametrize(
    "code",
    [
        "timeout look when lease == 12_345 { seen := true }",
        "action look { if lease in 12_345..12_346 { seen := true } }",
        "action look { seen := is_odd_time(lease) }",
    ],
)
def test_a_leap_ends_where_a_comparison_changes(spec, code):
    text = f"""fun is_odd_time(n: 0..30_000): bool = n == 12_345
    role A[2] {{ timer lease: 0..30_000 = 30_000; var seen: bool; {code} }}
    invariant unseen {{ not A.1.seen }}"""
    assert words(simulate(*load(spec(text)), Plan(runs=10)))["unseen"] == "violated"


def test_a_property_of_single_ticks_is_not_judged_on_leaps(run_dsmc, spec):
    text = TAKEOVER + "transition slowly { Holder.lease >= old(Holder.lease) - 1 }"
    result = run_dsmc("simulate", spec(text), "--runs", "3")
    assert result.exit_code == 0
    assert "long waits pass tick by tick: `slowly` observes each tick" in result.output


def test_both_engines_take_the_same_leaps(spec):
    text = f"const SECOND = 1000\nnetwork fifo delay at most SECOND\n{WARNINGS['D804']}"
    (job,) = load(spec(text))
    python, c = (simulate(job, Plan(runs=20), engine=name).simulated for name in ("python", "c"))
    assert c.engine.name == "c"
    assert (c.states, c.taken) == (python.states, python.taken)


def test_short_durations_keep_their_ticks(spec):
    system = compile_job(*load(spec(TAKEOVER.replace("1000", "2"))))
    assert add_leaps(system) is system


def test_an_audit_refutes_a_claim_behind_a_long_wait(machine):
    validate(machine, 0, audit_system(machine, frozenset({0}), 2000).runs[0])


def test_a_hunt_finds_a_violation_behind_a_long_wait(machine):
    found = run_randomly(
        machine,
        Goal(frozenset({0})),
        Attempt(Reason.RANDOM, frozenset({0}), SearchConfig()),
        Limits(),
        lambda _: None,
    )
    validate(machine, 0, found.runs[0])


@pytest.mark.parametrize("prefers_c", [False, True])
def test_the_walks_of_coverage_pass_a_long_wait(machine, prefers_c):
    walks = take_walks(machine.system, {0}, prefers_c=prefers_c)
    assert any(progress.decided == {0} for progress in walks)


def test_the_samples_of_a_proof_pass_a_long_wait(machine):
    stepper = Stepper(machine, seed=0)
    find_violation = machine.state_deciders[0]
    assert find_violation(list(stepper.walk(stepper.initial[0], 50))) >= 0
    assert find_violation(sample_states(machine)) >= 0


@pytest.mark.parametrize(("steps", "is_refuted"), [(20_003, False), (20_004, True)])
def test_an_expected_length_counts_the_ticks_of_a_leap(spec, steps, is_refuted):
    text = TAKEOVER + f"model m {{ expect one_leader violated in {steps} steps }}"
    assert bool(simulate(*load(spec(text)), Plan(runs=5)).surprises) == is_refuted
