"""`sleep` and `timeout after` agree with their expansion, and with the reference interpreter."""

import pytest

from dsmc.ir.faults import FAULTS
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text
from tests.support.specs.waits import TARGETS, write_spec


@pytest.mark.parametrize("fault", [name for name in FAULTS if TARGETS[name] != "asking"])
def test_the_forms_mean_their_expansion(fault):
    text = write_spec(fault, 0).replace("\n process", "\npunctual process")  # only that is expanded
    trial = run_trial(Spec(fault, text), [LAWS["expanded-waits"]])
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["expanded-waits"]) > 3


@pytest.mark.parametrize("fault", FAULTS)
def test_the_interpreter_agrees(fault):
    with open_text(write_spec(fault, 1)) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
