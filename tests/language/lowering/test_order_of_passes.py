"""A lowering pass accounts for the steps, guards and writers that later passes add."""

import pytest

from dsmc import load
from dsmc.checker.api import compile_job, program_of
from dsmc.checker.checkpoints.corrections import list_corrections
from dsmc.frontend.lower.analyses.writers import find_changing
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

pytestmark = pytest.mark.verdicts

POLLED_REPLICAS = """network synchronous
message Poll
history h: register<0..1>
role Monitor {
  var round: 0..1 = 0
  timeout poll { round := 1 - round; broadcast Poll to Replica }
}
role Replica[3] {
  var value: 0..1 = 0
  fair action write when self == Replica.1 and value == 0 { begin h.write(1); value := 1; end h.write }
  on Poll { begin h.read; end h.read -> value }
}
guarantee convergent(h)
"""
#: Both replicas are updated in each round, so the reads need not settle.
UPDATED_REPLICAS = """network synchronous
message Toggle
history h: register<0..1>
role Monitor { timeout toggle { broadcast Toggle to Replica } }
role Replica[2] {
  var value: 0..1 = 0
  on Toggle { begin h.write(1 - value); value := 1 - value; end h.write }
}
role Reader {
  var turn: 0..1 = 0
  timeout poll { begin h.read; end h.read -> turn; turn := 1 - turn }
}
guarantee convergent(h)
"""
PUMPED_READS = """history h: register<0..1>
role Client {
  var n: 0..1 = 0
  on start { begin h.read }
  timeout pump { for i in 0..1 { end h.read -> 0; begin h.read }; n := 1 - n }
}
guarantee available(h)
"""
GRACE_PERIOD = """component Grace {
  shared timer left: 0..2 = 2
  shared var evicted: bool = false
  hide left
  shared timeout evict when left == 0 and not evicted { evicted := true }
}
role Member {
  use grace: Grace
  stable joined_late: bool = false
  stable was_evicted: bool = false
  on crash { was_evicted := grace.evicted }
  on restart { joined_late := grace.evicted and not was_evicted }
}
faults { restart Member at most 1 }
invariant in_time { not Member.joined_late }
"""
DOWN_CLOCK = """role Holder {
  clock now: 0..3 drift at most 1
  var held: option<set<0..1>> = none
  start { held := some({0}) }
  on restart { held := some({}) }
  deadline release(k in held?) when now >= 1 { held := some(held? minus {k}) }
}
faults { restart Holder at most 1 between steps }
invariant released { Holder.up and Holder.now >= 2 implies Holder.held == some({}) }
"""
#: Each spec has a property, its verdict, and the correction that discards work saved without it.
CASES = {
    "polled replicas": (POLLED_REPLICAS, "convergent", "violated", "cancelled-flips"),
    "updated replicas": (UPDATED_REPLICAS, "convergent", "holds", "cancelled-flips"),
    "pumped reads": (PUMPED_READS, "available", "holds", "cancelled-flips"),
    "grace period": (GRACE_PERIOD, "in_time", "violated", "hidden-timer"),
    "down clock": (DOWN_CLOCK, "released", "holds", None),
}


@pytest.mark.parametrize("name", CASES)
def test_verdict(checked, name):
    text, prop, verdict, _ = CASES[name]
    assert checked(text).result(prop).verdict.value == verdict
    with open_text(text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)


@pytest.mark.parametrize("name", [name for name, (*_, correction) in CASES.items() if correction])
def test_saved_work_of_earlier_releases_is_discarded(spec, name):
    text, _, _, correction = CASES[name]
    (job,) = load(spec(text))
    assert correction in [each.name for each in list_corrections(job, compile_job(job))]


def test_timers_and_clocks_change_without_an_assignment(spec):
    text = """role Node1 {
      var fixed: 0..1 = 0
      timer lease: 0..2 = 2
      clock now: 0..2
    }"""
    (job,) = load(spec(text))
    assert find_changing(program_of(job), ()) == {"Node1.lease", "Node1.now"}
