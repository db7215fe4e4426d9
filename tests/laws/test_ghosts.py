"""The law on unmarked ghost updates compares both forms."""

import pytest

from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial, try_source
from tests.support.specs.transactions import BOOK


@pytest.mark.parametrize("code", ["g += 1", "g += 1; g -= 1"])
def test_the_reported_form_keeps_the_verdicts(code):
    text = f"""role R {{ process {{ db.start(); {code}; either {{ db.finish() }} or {{ throw }} }} }}
    faults {{ crash R at most 1 }}
    invariant hidden {{ db.owner == none or g == 0 }}"""
    trial = run_trial(Spec("unmarked", BOOK + text), [LAWS["marked-ghosts"]])
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["marked-ghosts"]) > 1


@pytest.mark.not_in_ci("61")
@pytest.mark.parametrize("seed", [11, 61])
def test_the_law_applies_to_generated_specs(seed):
    (trial,) = try_source(seed, ["marked-ghosts"], seed)
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["marked-ghosts"]) > 1
