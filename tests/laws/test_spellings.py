"""Equivalent spellings of a constant condition keep every verdict and class."""

from random import Random

import pytest

from tests.support.common import ROOT
from tests.support.laws.corpus import read_specs
from tests.support.laws.spellings import respell_condition
from tests.support.laws.subject import Spec, open_subject
from tests.support.specs.waits import write_spec


def apply_law(spec, seed):
    with open_subject(spec) as subject:
        return list(respell_condition(subject, Random(seed)))


@pytest.mark.not_in_ci("0", "1", "3")
@pytest.mark.parametrize("seed", range(4))
def test_the_verdicts_of_timed_specs_stay(seed):
    outcomes = apply_law(Spec("sleepers", write_spec("pause", seed)), seed)
    assert len(outcomes) > 3
    assert all(outcome.agrees for outcome in outcomes), outcomes


@pytest.mark.not_in_ci("4")
@pytest.mark.parametrize("seed", [4, 6])
def test_the_class_stays(seed):
    spec = read_specs(ROOT / "tests/data/mirror.dsm")[0]
    outcomes = apply_law(spec, seed)
    assert len(outcomes) == 4  # three properties, and the class
    assert all(outcome.agrees for outcome in outcomes), outcomes
