"""The law of the scenario guide compares it with the explicit player."""

import pytest

from tests.planted.edits import Edit
from tests.planted.planting import plant
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import run_trial

LAW = LAWS["scenario-guide"]
SHOP = """message Pay(cents: 1..2)
message Paid
network {network}
role Bank {{
  stable last: 0..2 = 0
  on Pay(cents) when cents != last {{ last := cents; reply Paid }}
}}
role Shop {{
  stable sent: bool = false
  var paid: bool = false
  action sell(cents in 1..2) when not sent {{ sent := true; send Pay(cents) to Bank }}
  on Paid {{ paid := true }}
}}
faults {{ {faults} }}
"""
SETTINGS = {
    "copies": ("unordered", "duplicate; lose at most 1"),
    "queues": ("fifo", "duplicate at most 1; corrupt at most 1"),
    "parts of steps": ("synchronous", "crash Bank at most 1; crash Shop at most 1"),
    "callbacks": ("synchronous", ""),
}


def run_law(name, seed=0):
    network, faults = SETTINGS[name]
    return run_trial(Spec(name, SHOP.format(network=network, faults=faults)), [LAW], seed)


@pytest.mark.not_in_ci("parts of steps", "queues", "callbacks")
@pytest.mark.parametrize("name", SETTINGS)
def test_the_guide_agrees_with_the_player(name):
    tally, trial = Tally([LAW]), run_law(name)
    tally.add(trial)
    assert (trial.list_failures(), tally.list_shortfalls()) == ([], [])


@pytest.mark.not_in_ci("no later parts")
@pytest.mark.parametrize(
    ("name", "edit"),
    [
        ("copies", Edit("traces.scenarios.guide", "ordinal - node.type.first", "ordinal")),
        ("callbacks", Edit("traces.scenarios.guide", "parts[:most]", "[]")),
    ],
    ids=["wrong node", "no later parts"],
)
def test_a_planted_fault_is_found(name, edit):
    with plant([edit]):
        kinds = (
            found.kind for seed in range(5) for _, found in run_law(name, seed).list_failures()
        )
        assert "a possible script is refuted" in kinds
