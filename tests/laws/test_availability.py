"""Rewriting a send, an abort or a wait keeps `available` and the class."""

from random import Random

from tests.support.generator.shapes.availability import write_availability
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial


def test_rewrites_keep_availability():
    compared = 0
    for seed in range(8):
        spec = Spec(f"seed {seed}", write_availability(Random(seed)))
        trial = run_trial(spec, [LAWS["availability"]], seed)
        assert trial.list_failures() == [], spec.text
        compared += sum(outcome.agrees for outcome in trial.outcomes["availability"])
    assert compared > 20


def test_a_bound_on_the_search_skips_no_comparison():
    text = write_availability(Random(0)) + "var b: bool = false\nexplore while b\n"
    outcomes = run_trial(Spec("bounded", text), [LAWS["availability"]]).outcomes["availability"]
    assert outcomes
    assert all(outcome.agrees for outcome in outcomes)
