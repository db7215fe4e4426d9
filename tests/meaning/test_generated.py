"""Tiny generated specs agree with the reference interpreter, and obey the laws."""

from collections import Counter

import pytest

from tests.support.common import is_many_profile
from tests.support.meaning.__main__ import COMMAND
from tests.support.meaning.trial import INTERPRETER, run_trial

_BATCH = 10


def list_batches(quick, count):
    """Return the first seed of each batch. Up to `quick` seeds are in the quick tier."""
    return [
        pytest.param(first, marks=pytest.mark.quick if first < quick else ())
        for first in range(0, count * (50 if is_many_profile() else 1), _BATCH)
    ]


def run_batch(first, **options):
    """Return the outcomes of a batch in which nothing differs."""
    trials = [run_trial(seed, **options) for seed in range(first, first + _BATCH)]
    for trial in trials:
        differences = "\n".join(str(difference) for _, difference in trial.failures)
        assert not differences, f"{trial.text}\n{COMMAND} --seed {trial.seed} --specs 1"
    return sum((trial.counts for trial in trials), Counter())


@pytest.mark.not_in_ci(but=["0", "10", "20"])
@pytest.mark.parametrize("first", list_batches(30, 100))
def test_the_interpreter_agrees(first):
    assert run_batch(first, laws=0)[INTERPRETER, "agree"] > _BATCH / 2


@pytest.mark.not_in_ci("10")
@pytest.mark.parametrize("first", list_batches(0, 20))
def test_the_laws_hold(first):
    counts = run_batch(first, laws=1, interprets=False)
    assert any(word == "agree" for _, word in counts)
