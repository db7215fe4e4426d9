"""The excuses in a report agree with plain checks, on generated protocols."""

from random import Random

import pytest

from tests.support.generator.shapes import histories
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial


@pytest.mark.not_in_ci("commit", "replicas")
@pytest.mark.parametrize(
    ("shape", "guarantee"),
    [
        (histories.commit, "atomicity"),
        (histories.transactions, "read_committed"),
        (histories.replicas, "strong_convergence"),
    ],
)
def test_excuses_agree_with_plain_checks(shape, guarantee):
    rng = Random(1)
    compared = 0
    for seed in range(6):
        text, _, faults = shape(lambda *choices: rng.choice(choices))
        text = f"spec s\n{text}\nfaults {{ {rng.choice(faults)} }}\nguarantee {guarantee}(h)\n"
        trial = run_trial(Spec(f"seed {seed}", text), [LAWS["excuses"]], seed)
        assert trial.list_failures() == [], text
        compared += sum(outcome.agrees for outcome in trial.outcomes.get("excuses", ()))
    assert compared > 0
