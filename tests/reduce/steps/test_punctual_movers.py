"""The merged steps of punctual threads, against the unreduced search."""

import pytest

from dsmc.backends.python.machine import PythonMachine
from dsmc.checker.api import check, compile_job, load
from dsmc.checker.options import Options
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.punctual import find_punctual_processes
from tests.support.common import system_of, words
from tests.support.generator import generate, load_text
from tests.support.laws.law import AGREES
from tests.support.laws.merging import compare_with_single_steps, merge_steps


def write_worker(code, rest="", members=""):
    return f"""network unordered delay at most 1
message Note
message Ack
var flag: bool = false
role W {{
  var own: 0..2 = 0
  stable saved: 0..2 = 0
  timer fuse: 0..3 = 3
  {members}
  punctual process {{ {code}; sleep 1; own := 0 }}
}}
role S {{
  var notes: 0..2 = 0
  timer since: 0..3 = 0
  timer life: 0..5 = 5
  on Note {{ notes := min(notes + 1, 2); since := 3; reply Ack }}
}}
invariant low {{ not flag }}
{rest}
"""


def write_caller(code, rest="", members="", timeout=3, delay=1, serve=""):
    return f"""import "std/rpc.dsm"
use rpc: RemoteCall<C, S, bool, bool> {{ const TIMEOUT = {timeout}; const DELAY = {delay} }}
role C {{
  var wins: 0..2 = 0
  {members}
  punctual process {{ {code} }}
}}
role S {{ on rpc.serve(_, asked) {{ {serve}
  return asked }} }}
{rest}
"""


CALL = "if rpc.call(S, true) == some(true) { wins += 1 }"
CRASH, PAUSE = "faults { crash W }", "faults { pause W at most 1 }"
RECEIVE = "receive { Ack { own := 1 } }"
NEAR_MISSES = {
    "visible": write_worker("own := 1; flag := true; flag := false"),
    "blocked": write_worker("own := 1; await fuse == 1; saved := fuse"),
    "late timeout": write_worker("own := 1; receive { timeout { saved := min(fuse, 2) } }"),
    "crash before a send": write_worker("saved := 1; send Note to S", CRASH),
    "crash before a write": write_worker("flag := true; saved := 1", CRASH),
    "restart after a receipt": write_worker(
        f"if saved == 0 {{ saved := 1; send Note to S; {RECEIVE}; flag := true }}",
        # A restart within the `receive` would consume the message too, and so hide a delayed receipt.
        "faults { restart W at most 1 between steps }",
    ),
    "pause before a read": write_worker("saved := min(fuse, 2); own := min(fuse, 2)", PAUSE),
    "pause before a send": write_worker("fuse := 3; send Note to S", PAUSE),
    "branches": write_worker(
        "sleep 1; if flip() { saved := 1 } else { saved := 2 }",
        members="atomic proc flip(): bool { own := 2 - own; return own == 2 }",
    ),
    "observed channel": write_worker(
        f"send Note to S; {RECEIVE}; saved := own", "invariant few { Ack not in network }"
    ),
    "late reply": write_caller(f"{CALL}; {CALL}; sleep 1", timeout=1),
    "second caller": write_caller(
        f"{CALL}; sleep 1", members="punctual process { sleep 1; rpc.call(S, false) }", timeout=1
    ),
    "waiting server": write_caller(f"{CALL}; {CALL}", timeout=1, serve="sleep 1"),
}


@pytest.mark.not_in_ci(but=["branches", "crash before a send", "late timeout", "observed channel"])
@pytest.mark.parametrize("text", NEAR_MISSES.values(), ids=NEAR_MISSES)
def test_only_states_within_an_instant_are_skipped(text):
    assert [*compare_with_single_steps(compile_job(load_text(text)))] == [AGREES]


def test_no_steps_are_merged_if_each_clock_has_its_own_tick():
    text = "role W[2] { clock now: 0..2; var own: 0..2; punctual process { own := 1; own := now } }"
    common = system_of(text)
    drifting = system_of(text + "\nfaults { drift at most 1 }")
    assert merge_steps(common) != common
    assert merge_steps(drifting) == drifting

    # Unlike the fault, a declared drift leaves no common tick that would keep the steps apart anyway.
    unsynchronised = system_of(text.replace("now: 0..2", "now: 0..2 drift at most 1"))
    assert merge_steps(unsynchronised) == unsynchronised


@pytest.mark.parametrize(("name", "is_merged"), [("late reply", True), ("second caller", False)])
def test_a_call_joins_a_transaction_only_if_no_other_thread_calls(name, is_merged):
    network = Network(compile_job(load_text(NEAR_MISSES[name])))
    later_steps = []
    for process in find_punctual_processes(network, (), Operations()):
        for steps in process.open.values():
            later_steps += steps
    assert any(network.sends(step.body) for step in later_steps) == is_merged


def count_steps(text):
    """Count the steps other than ticks, on the run that always takes the first step."""
    machine, count = PythonMachine(merge_steps(compile_job(load_text(text)))), 0
    (state,) = machine.initial()[0]
    while steps := [one for one in machine.steps_from(state) if one.action.origin.kind.is_work]:
        state, count = steps[0].target, count + bool(steps[0].action.origin.role)
    return count


@pytest.mark.parametrize("faults", ["", "faults { crash C }"])
@pytest.mark.parametrize(("code", "steps"), [(CALL, 2), ("sleep 2", 1)])
def test_a_call_takes_two_steps_and_a_sleep_one(code, steps, faults):
    assert count_steps(write_caller(f"{code}; {code}", faults)) == 1 + 2 * steps


def test_generated_specs_agree():
    systems = (generate(seed, ["punctual"]).system for seed in range(10))
    assert {outcome for one in systems for outcome in compare_with_single_steps(one)} == {AGREES}


def test_the_symbolic_search_merges_steps_from_its_start(spec):
    text = write_caller(
        f"pick wait in 0..900; sleep wait; {CALL}; {CALL}; is_late := left == 0",
        "invariant early { not C.is_late }\nquiescent won { C.wins == 2 }",
        "timer left: 0..1700 = 1700; var is_late: bool = false",
        timeout=500,
        delay=200,
    )
    report = check(load(spec(text))[0], Options(engine="symbolic", threads=1))
    assert words(report).items() >= {"early": "violated", "won": "holds"}.items()
    assert "local_steps" in report.statistics.applied
