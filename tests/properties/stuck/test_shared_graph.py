"""The graph for `never stuck` also proves the readings of the other properties at rest."""

import pytest

from dsmc import Options, Reductions, load
from dsmc.checker.api import check
from dsmc.reduce.plan import at_once

WORKER = """var stage: 0..2 = 0
var is_lit: bool = false
var is_lost: bool = false
fair action advance when stage < 2 { stage += 1 }
fair action blink when stage < 2 or is_lost { is_lit := not is_lit }
"""
NEVER_STUCK = "never stuck finishes { stage == 2 }\n"
LOSE = "action lose when stage == 0 { is_lost := true }\n"
#: For each passenger, the verdict of its reading.
PASSENGERS = {
    "correct": ("quiescent calm { stage > 0 }", "holds"),
    "stuck": (LOSE + "quiescent calm { not is_lost }", "violated"),
    "unsettled": (LOSE + "quiescent calm { not (is_lost and is_lit) }", "violated"),
}
WAYS = {
    "plain": Options(threads=1),
    "reduced": Options(threads=1, engine="c", reductions=at_once(Reductions())),
}


@pytest.mark.parametrize("way", WAYS)
@pytest.mark.parametrize("name", PASSENGERS)
def test_a_passenger_gets_the_verdict_that_it_gets_alone(spec, name, way):
    passenger, verdict = PASSENGERS[name]
    for text in (WORKER + passenger, WORKER + NEVER_STUCK + passenger):
        (job,) = load(spec(text))
        (reading,) = check(job, WAYS[way]).readings
        assert reading.word == verdict


def test_one_graph_decides_both(spec):
    (job,) = load(spec(WORKER + NEVER_STUCK + PASSENGERS["correct"][0]))
    (graph,) = (entry for entry in check(job, WAYS["plain"]).attempts if entry.reason == "stuck")
    assert graph.decided == ("finishes", "calm")
