"""A guess about what repeats changes no verdict of a generated spec."""

import pytest

from tests.support.generator import generate
from tests.support.laws.law import AGREES
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial


@pytest.mark.not_in_ci("call chain")
@pytest.mark.parametrize(("shape", "seed"), [("resent stages", 0), ("call chain", 0)])
def test_the_law_applies_and_holds(shape, seed):
    spec = Spec(shape, generate(seed, [shape]).text)
    outcomes = run_trial(spec, [LAWS["guessed-repeats"]], seed).outcomes["guessed-repeats"]
    assert set(outcomes) == {AGREES}
