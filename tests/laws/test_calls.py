"""`TIMEOUT`, `DELAY` and `ENDLESS` of `RemoteCall` agree with their expansion and with the interpreter."""

from random import Random

import pytest

from dsmc.ir.faults import FAULTS
from tests.support.generator.shapes import call_waits
from tests.support.generator.shapes.remote import write_call_loops, write_timed_calls
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: What follows the name of each fault.
TARGETS = {
    **dict.fromkeys(FAULTS, ""),
    **dict.fromkeys(("crash", "restart", "outage", "slow", "pause", "omit send"), "Holder"),
    "omit receive": "Store",
    "byzantine": "Store",
    **dict.fromkeys(("fail", "lose reply of"), "asking"),
    "cascade": "Store over 1",
    "corrupt": "rpc.Reply",
    "misconfigure": "LIMIT in 0..2",
    "mutate": "forget",
}
#: This fault writes numbers into messages, so a reused number is not the same as a fresh one.
FORGING = ("corrupt",)
PROPERTIES = """invariant covered { Holder.1.holds implies Store.1.lease > 0 }
reachable served { Store.1.last == 2 }
eventually answered { Holder.1.got != none }
"""


def write_spec(fault, seed):
    text = write_timed_calls(Random(f"{fault} {seed}"))
    if fault in ("reorder", "delay"):
        text = text.replace("message Release", "network fifo delay at most 1\nmessage Release")
    if fault == "fail":
        text = text.replace("process { got", "process { asking: got")
    if fault == "lose reply of":  # it needs a call of one step
        text = text.replace("process { got", "process { asking: holds := true; got")
    return f"{text}{PROPERTIES}faults {{ {fault} {TARGETS[fault]} at most 1 }}\n"


def assert_law(name, fault):
    trial = run_trial(Spec(fault, write_spec(fault, 0)), [LAWS[name]])
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes[name]) > 3


@pytest.mark.parametrize("fault", [name for name in FAULTS if name not in FORGING])
def test_reused_numbers_mean_fresh_ones(fault):
    assert_law("reused-numbers", fault)


@pytest.mark.parametrize(
    "fault",
    [name for name in FAULTS if name not in FORGING and TARGETS[name] != "asking"],
)
def test_a_timed_call_means_its_expansion(fault):
    assert_law("expanded-calls", fault)


@pytest.mark.parametrize("fault", FAULTS)
def test_the_interpreter_agrees(fault):
    with open_text(write_spec(fault, 0)) as sample:
        outcome = compare(sample, 10_000)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize(
    ("write", "seed"),
    [(call_waits.write_locking_servers, 43), (call_waits.write_altered_numbers, 7)],
)
def test_no_call_stays_pending_after_a_fault(write, seed):
    trial = run_trial(Spec("waits", write(Random(seed))), [LAWS["pending-calls"]])
    assert [outcome.agrees for outcome in trial.outcomes["pending-calls"]] == [True, True]


def test_no_call_stays_pending_behind_a_row():
    text = call_waits.write_locking_servers(Random(241))
    assert "db.begin" in text
    trial = run_trial(Spec("row", text), [LAWS["pending-calls"]])
    assert trial.outcomes["pending-calls"][0].agrees


@pytest.mark.parametrize(
    ("write", "seed"), [(call_waits.write_calling_peers, 15), (call_waits.write_nested_calls, 49)]
)
def test_the_interpreter_follows_nested_calls(write, seed):
    with open_text(write(Random(seed))) as sample:
        outcome = compare(sample, 10_000)
    assert outcome.agrees, str(outcome)


@pytest.mark.not_in_ci("0", "1")
@pytest.mark.parametrize("seed", range(3))
def test_a_budget_of_timeouts_only_removes_runs(seed):
    text = write_call_loops(Random(seed)) + "invariant open { Holder.1.got != some(2) }"
    text += "\nmodel finite { const rpc.SLOW_TIMEOUTS = 1 }"
    trial = run_trial(Spec("loop", text), [LAWS["slow-timeouts"]])
    assert [outcome.agrees for outcome in trial.outcomes["slow-timeouts"]] == [True]
