"""Which faults excuse an abort (`ac3` of `atomic_commit`)."""

import pytest

from dsmc.engine.outcome import Verdict
from dsmc.reduce.monitors.rewrite import add_monitors
from tests.support.common import system_of

#: The coordinator aborts only if a vote is missing, which takes a fault while `PATIENCE` is 2.
COMMIT = """spec commit
const PATIENCE = 2
message Vote
message Outcome(commit: bool)
network unordered delay at most 1
history k: commit<Shard>
role Coordinator {
  var decided: bool = false
  timer wait: 0..PATIENCE = PATIENCE
  on all of Vote from Shard when not decided { decide(true) }
  timeout give_up when wait == 0 and not decided { if not decided { decide(false) } }
  proc decide(commit: bool) { decided := true; k.decide(commit); broadcast Outcome(commit) to Shard }
}
role Shard[2] {
  var has_voted: bool = false
  timer ready: 0..1 = 0
  deadline vote when ready == 0 and not has_voted {
    has_voted := true; k.vote(true); submit: send Vote to Coordinator.1
  }
  on Outcome(commit) { k.decide(commit) }
}
guarantee atomic_commit(k)
reachable gives_up by action give_up
"""
FAULTS = [
    "lose at most 1",
    "lose",
    "partition at most 1",
    "omit send Shard at most 1",
    "omit receive Coordinator at most 1",
    "slow Coordinator at most 1",
    "pause Coordinator at most 1",
    "delay at most 1",
    "drift at most 1",
    "mutate give_up at most 1",
    "fail submit at most 1",
]


@pytest.mark.parametrize("fault", FAULTS)
def test_an_abort_after_a_fault_is_allowed(checked, fault):
    report = checked(COMMIT, fault)
    assert report.result("gives_up").trace is not None
    assert report.result("atomic_commit").verdict is Verdict.HOLDS


@pytest.mark.parametrize(
    "fault", ["", "lose at most 1", "partition at most 1", "duplicate at most 1"]
)
def test_a_fault_that_has_not_occurred_excuses_nothing(checked, fault):
    trace = checked(COMMIT.replace("= 2", "= 1"), fault).result("atomic_commit").trace
    assert trace.diagnosis.name == "needless abort"
    assert not any(step.fault for step in trace.steps)


def test_a_violation_after_an_excused_abort_gets_its_own_name(checked):
    text = COMMIT.replace("Outcome(commit) to", "Outcome(true) to")
    trace = checked(text, "lose at most 1").result("atomic_commit").trace
    assert trace.diagnosis.name == "split decision"


def test_only_the_second_monitor_changes_the_steps_of_faults():
    system = system_of(COMMIT + "faults { lose at most 1 }")

    def list_losses(one):
        return [action.body for action in one.actions if action.origin.fault == "lose"]

    number = [prop.name for prop in system.properties].index("atomic_commit")
    first, second = (add_monitors(system, [number], alarms).system for alarms in ([], [number]))
    assert not first.observers
    assert not second.observers
    assert len(list_losses(first)[0]) + 1 == len(list_losses(second)[0])
