"""The delay step takes exactly the ticks that time may take."""

import re
from random import Random

import pytest

from dsmc.backends.accelerated.wide import build_machine
from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.api import compile_job, load, program_of
from dsmc.frontend.lower import lower
from dsmc.reduce.declined import Remedy
from dsmc.reduce.delays import step
from tests.support import generator
from tests.support.common import ROOT, is_many_profile, system_of
from tests.support.generator.shapes.schedules import write_alarms
from tests.support.laws.delays import compare_with_ticks
from tests.support.laws.law import AGREES
from tests.support.specs import TIMED_MODELS

TEMPLATE = """
message Ping(n: 0..1)
network {network} delay at most 3
fun half(k: 0..7): 0..7 = if k < 2 then 0 else half(k - 2) + 1
fun shift(k: 0..9): 0..5 = k + 1
role A {{
  timer a: 0..7 = 7
  timer b: 0..5 = 0
  timer o: option<0..6> = some(6)
  timer m: map<bool, 0..4>
  {clock}
  var done: bool = false
  var used: bool = false
  fun late(): bool = a < 3
  action arm when not used {{ used := true; b := 5; m[true] := 4; send Ping(1) to B }}
  deadline due when not done and ({guard}) {{ done := true }}
}}
role B {{ on Ping(_) {{ }} }}
{rest}
"""
GUARDS = {
    "expiry": "a == 0 and b > 0",
    "equality": "a == 3",
    "inequality": "a != 4 and a < 6",
    "interval": "2 <= a and a <= 3",
    "two timers": "a == b + 2",
    "sum": "a + b == 6",
    "multiple": "2 * a == b + 3",
    "minimum": "min(a, 9 - a) == 4",
    "branch": "(if b > 2 then a else b) == 2",
    "option": "o == some(2)",
    "unwrapped option": "o != none and o? == 4",
    "quantifier": "exists k in bool: m[k] == 2",
    "function": "late() and a > 1",
    "clock": "now == 3",
    "clock and timer": "now == b",
    "remainder": "(now + 2) mod 4 == 3",
    "negative divisor": "a mod -3 == -1",
    "quotient": "now div 3 == 1",
    "quotient and timer": "a - 2 * (a div 2) == 0",
    "two quotients": "now div 2 > a div 3",
    "product": "a * b == 8",
    "divisor": "12 div (a + 1) == 3",
    "recursion": "half(a) == 2",
    "narrowing": "shift(now) == 9",
    "members": "a in {2, 4}",
    "no members": "shift(now) in {k for k in 0..5 if done}",
    "tuple": "(a, used) == (5, true) or (a, b) < (3, 1) and a > 2",
    "new option": "o == some(b + 1)",
    "least of all": "min(if k then a else 9 - a for k in bool) == 4",
    "sum of all": "sum(m[k] for k in bool) == 2",
    "wide range": "exists k in 3..100: k >= a and k <= 4 and k < a + 1",
    "partial quantifier": "exists k in 0..1: [3][k] < a",
    "later operand": "a == 4 and used",
}
UNSTEADY = {"product", "divisor", "recursion", "partial quantifier"}


def build(guard="a == 0", rest="", network="unordered"):
    clock = "clock now: 0..9" if "now" in guard else ""
    return system_of(TEMPLATE.format(guard=guard, rest=rest, network=network, clock=clock))


def count_first_delays(system):
    delayed = step.add_delays(system)
    machine = PythonMachine(delayed)
    return len(machine.steps_from(machine.initial()[0][0], [step.find_delay(delayed)]))


@pytest.mark.not_in_ci(but=["negative divisor", "quotient and timer", "sum of all"])
@pytest.mark.parametrize("name", GUARDS)
def test_no_deadline_is_skipped(name):
    assert list(compare_with_ticks(build(GUARDS[name]))) == [AGREES]


@pytest.mark.parametrize(
    "rest",
    [
        "explore while A.1.a != 4",
        "eventually seen { A.1.a == 5 }",
        "faults { restart A at most 1 }",
        "transition stays { A.1.done or not old(A.1.done) }",
        "transition timely { A.1.done != old(A.1.done) implies A.1.a == 2 }",
    ],
    ids=["constraint", "formula", "crash", "transition", "timed transition"],
)
def test_other_declarations(rest):
    assert list(compare_with_ticks(build("a == 2", rest, "fifo"))) == [AGREES]


@pytest.mark.parametrize("comparison", ["o == {}", "{} == o"])
def test_a_stopped_timer_is_compared_with_an_option_that_changes(comparison):
    guard = comparison.format("(if a == 3 then none else some(1))")
    text = f"""role A {{
      timer a: 0..7 = 7
      timer o: option<0..7> = none
      var done: bool
      deadline due when not done and {guard} {{ done := true }}
    }}"""
    assert list(compare_with_ticks(system_of(text))) == [AGREES]


def test_a_timer_stands_still_while_its_node_is_down():
    text = """
    role A { timer t: 0..4 = 4 }
    role B { timer u: 0..7 = 7 }
    faults { crash A at most 1 }
    eventually meet { A.1.t == B.1.u }
    """
    assert list(compare_with_ticks(system_of(text))) == [AGREES]


@pytest.mark.parametrize(("guard", "ticks"), [("a == 0", 6), ("a == 3", 4), ("a == b", 6)])
def test_a_step_reaches_the_next_expiry_or_threshold(guard, ticks):
    assert count_first_delays(build(guard)) == ticks


@pytest.mark.parametrize(
    ("line", "remedy"),
    [
        ("faults { drift at most 1 }", Remedy.FIXED_SKEW),
        ("transition slowly { A.1.a >= old(A.1.a) - 1 }", Remedy.OTHER_STEPS),
        ("ltl soon { next A.1.a > 0 }", Remedy.SIMPLE_FORMULA),
        ("eventually low { A.1.o? > A.1.a }", Remedy.DEFINED),
        ("eventually square { A.1.a * A.1.a == 4 }", Remedy.OWN_TIMER),
    ],
    ids=["drift", "transition", "next", "partial", "product"],
)
def test_each_refusal_has_its_line(line, remedy):
    system = system_of(f"role A {{ timer a: 0..99 = 99; var o: option<0..9> }}\n{line}")
    assert [(one.remedy, one.span.line) for one in step.list_refusals(system)] == [(remedy, 2)]
    assert (step.add_delays(system) is None) == (remedy is not Remedy.OWN_TIMER)


@pytest.mark.parametrize("name", sorted(GUARDS.keys() - UNSTEADY))
def test_a_steady_guard_is_not_refused(name):
    text = TEMPLATE.format(guard=GUARDS[name], rest="", network="fifo", clock="clock now: 0..9")
    assert step.list_refusals(system_of(re.sub(r"0\.\.[4-9]", "0..99", text))) == ()


@pytest.mark.parametrize("counts_merges", [False, True])
@pytest.mark.parametrize("network", ["unordered", "fifo"])
def test_capped_messages_merge_at_the_end_of_a_step(spec, network, counts_merges):
    text = f"""message Beat
    network {network} delay at most 3
    role A {{ punctual process {{ loop {{ send Beat to B; sleep 4 }} }} }}
    role B {{ on Beat {{ }} }}
    faults {{ pause B at most 1 }}"""
    program = replace(program_of(*load(spec(text))), most_copies=2, counts_merges=counts_merges)
    assert list(compare_with_ticks(lower(program))) == [AGREES]


@pytest.mark.parametrize(
    "test", ["now mod 7 > 2", "now * now > 2 and not done", "not now * now > 2"]
)
def test_a_decision_of_a_punctual_thread_does_not_limit_the_step(test):
    system = system_of(f"""role A[2] {{
      clock now: 0..100
      var done: bool = false
      punctual process {{ await done; if {test} {{ done := false }} }}
    }}""")
    assert (count_first_delays(system), step.list_refusals(system)) == (100, ())


@pytest.mark.parametrize(("high", "is_long"), [(64, False), (65, True)])
def test_only_wide_durations_get_a_delay_step(high, is_long):
    system = system_of(f"role A {{ timer t: 0..{high} = 1 }}")
    assert (step.add_long_delays(system) is not None) is is_long


def test_a_replay_does_not_try_every_length_of_a_step():
    system = system_of("role A { timer t: 0..4000 = 4000 }")
    machine = build_machine(step.add_long_delays(system))
    assert 0 < len(machine.steps_from(machine.initial()[0][0])) < 10


def test_random_guards():
    for text in (write_alarms(Random(seed)) for seed in range(25 if is_many_profile() else 13)):
        assert list(compare_with_ticks(system_of(text))) == [AGREES], text


@pytest.mark.not_in_ci("guide/fenced_lock", "lease_renew_forever", "redlock")
@pytest.mark.parametrize("name", TIMED_MODELS)
def test_shipped_models(name):
    """Those with drift have no delay step."""
    systems = map(compile_job, load(ROOT / "models" / f"{name}.dsm"))
    assert {outcome for system in systems for outcome in compare_with_ticks(system)} == {AGREES}


def test_generated_specs():
    shapes = ["leases", "heartbeats", "sleepers", "piles", "overflows"]
    systems = (system_of(generator.generate(seed, shapes).text) for seed in range(8))
    outcomes = [outcome for system in systems for outcome in compare_with_ticks(system)]
    assert not any(outcome.differences for outcome in outcomes)
    assert outcomes.count(AGREES) >= 3
