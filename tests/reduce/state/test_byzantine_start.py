"""Nodes turn Byzantine at the start only where no verdict depends on when they turn."""

import pytest

from dsmc.reduce.byzantine import turn_at_start
from dsmc.reduce.declined import collect_declined
from tests.support.common import system_of, words
from tests.support.fuzz.compare import Comparison, Way

SPEC = """spec s
message Claim(v: bool) signed
var heard: bool
role W[3] {{ {storage} spoke: bool
  action speak when not spoke {{ spoke := true; {speak}; send Claim(true) to J.1 }} }}
role J {{ var verdict: option<bool>
  on Claim(v) from w when {accept} and verdict == none {{ verdict := some(v) }} }}
faults {{ byzantine W at most 1 }}
{prop}
"""
PLAIN = {"storage": "volatile", "speak": "skip", "accept": "true"}
#: Each is violated, but only if a node turns after it has taken a step.
LATE = {
    "is not private": {
        "speak": "heard := true",
        "prop": "invariant i { heard implies exists w in W: w.spoke }",
    },
    "`signed`": {
        "accept": "not signed(Claim(false), w)",
        "prop": "invariant i { J.1.verdict != none implies exists w in W: w.spoke }",
    },
    "variables of a Byzantine node": {
        "storage": "stable",
        "prop": "invariant i { forall w in W: w.spoke implies w.up }",
    },
}


def reduce(text):
    system = system_of(text)
    with collect_declined() as declined:
        return turn_at_start(system, system.properties, keep_lengths=False), declined


def decide(text):
    return words(Comparison(text).compare(Way("reduced", ("python",))))


@pytest.mark.parametrize("reason", LATE)
def test_it_is_declined_if_the_time_matters(reason):
    text = SPEC.format(**PLAIN | LATE[reason])
    early, (declined,) = reduce(text)
    assert not early.roles
    assert reason in declined.reason
    assert decide(text)["i"] == "violated"


@pytest.mark.parametrize(
    ("condition", "uses_whole_budget"),
    [("count(w for w in W if w.spoke) < 2", True), ("exists w in W: not w.spoke", False)],
)
def test_correct_runs_are_left_out_only_if_a_spare_node_can_turn(condition, uses_whole_budget):
    text = SPEC.format(**PLAIN, prop=f"invariant i {{ {condition} }}")
    early, _ = reduce(text)
    assert (early.roles, early.uses_whole_budget) == (("W",), uses_whole_budget)
    assert decide(text)["i"] == "violated"
