"""`sleep` and `timeout after` agree with their expansion, and with the reference interpreter."""

from random import Random

import pytest

from dsmc.ir.faults import FAULTS
from tests.support.generator.shapes.timing import write_sleepers
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: What follows the name of each fault. The expansion has no labels, so the interpreter checks those.
TARGETS = {
    **dict.fromkeys(FAULTS, ""),
    **dict.fromkeys(("crash", "restart", "outage", "slow", "pause", "omit send"), "Holder"),
    **dict.fromkeys(("omit receive", "byzantine"), "Holder"),
    **dict.fromkeys(("fail", "lose reply of"), "asking"),
    "cascade": "Holder over 0",
    "misconfigure": "LIMIT in 0..2",
    "mutate": "unlock",
}
PROPERTIES = """invariant covered { Holder.1.holds implies Store.1.lease > 0 }
eventually granted { Holder.1.holds }
always eventually released { not Holder.1.holds }
"""


def write_spec(fault, seed):
    text = write_sleepers(Random(f"{fault} {seed}"))
    if fault in ("reorder", "delay"):
        text = text.replace(text.splitlines()[1], "network fifo delay at most 1")
    if TARGETS[fault] == "asking":
        text = text.replace("send Renew", "asking: send Renew")
    return f"{text}{PROPERTIES}faults {{ {fault} {TARGETS[fault]} at most 1 }}\n"


@pytest.mark.parametrize("fault", [name for name in FAULTS if TARGETS[name] != "asking"])
def test_the_forms_mean_their_expansion(fault):
    text = write_spec(fault, 0).replace("not punctual", "")  # the expansion is of punctual threads
    trial = run_trial(Spec(fault, text), [LAWS["expanded-waits"]])
    assert trial.list_failures() == []
    assert sum(outcome.agrees for outcome in trial.outcomes["expanded-waits"]) > 3


@pytest.mark.parametrize("fault", FAULTS)
def test_the_interpreter_agrees(fault):
    with open_text(write_spec(fault, 1)) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
