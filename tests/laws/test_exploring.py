"""The laws of the explorer hold on a seeded sample of generated specs."""

import pytest

from tests.support.laws.trial import try_source

NAMES = ["explorer-steps", "explorer-runs"]


@pytest.mark.parametrize("seed", [1, 2, 5])
def test_the_explorer_agrees_with_the_engines(seed):
    (trial,) = try_source(seed, NAMES, seed)
    assert trial.list_failures() == [], trial.spec.text
    for name in NAMES:
        assert any(outcome.agrees for outcome in trial.outcomes[name])
