"""The cap on identical messages agrees with the uncapped program, under each fault."""

from random import Random

import pytest

from dsmc.ir.faults import CASCADE, FAULTS
from tests.support.generator.shapes.timing import write_piles
from tests.support.laws.law import AGREES
from tests.support.laws.subject import Spec, open_subject
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial

#: What follows the name of each fault. `cascade` counts messages, so they are not capped.
TARGETS = {
    **{name: "" for name in FAULTS if name != CASCADE},
    **dict.fromkeys(("crash", "restart", "outage", "slow", "pause", "omit receive"), "Monitor"),
    **dict.fromkeys(("omit send", "byzantine"), "Sender"),
    **dict.fromkeys(("fail", "lose reply of"), "asking"),
    "misconfigure": "ENOUGH in 2..3",
    "mutate": "unlock",
}
PROPERTIES = """invariant few { Monitor.1.heard < 3 }
invariant caught_up { Monitor.1.heard == 2 and Sender.1.left == 0 implies Sender.1.period == 1 }
quiescent not_three { Monitor.1.heard != 3 }
eventually answered { Sender.1.acked }
eventually heard { Monitor.1.heard > 0 }
eventually always calm { Monitor.1.heard < 3 }
eventually finished { Sender.1.left == 0 }
"""


def write_spec(fault, network, seed, rounds):
    text = write_piles(Random(f"{fault} {network} {seed}"), rounds)
    text = text.replace("unordered", network).replace("fifo", network)
    text = text.replace("open: bool = true", "open: bool = false")  # so that a pile is also drained
    return f"{text}{PROPERTIES}faults {{ {fault} {TARGETS[fault]} at most 1 }}\n"


def list_cases():
    """Yield each fault with each network that it applies to."""
    for fault in TARGETS:
        yield fault, "fifo"
        if fault != "reorder":
            yield fault, "unordered"


@pytest.mark.not_in_ci(but=["reorder", "unordered"])
@pytest.mark.parametrize(("fault", "network"), list(list_cases()))
def test_the_capped_program_has_every_step(fault, network):
    with open_subject(Spec(fault, write_spec(fault, network, 0, ""))) as subject:
        assert list(LAWS["capped-steps"].apply(subject, None)) == [AGREES]


@pytest.mark.not_in_ci(but=["reorder", "unordered"])
@pytest.mark.parametrize(("fault", "network"), list(list_cases()))
def test_its_proofs_and_unmarked_lassos_are_true(fault, network):
    trial = run_trial(Spec(fault, write_spec(fault, network, 1, "3")), [LAWS["capped-verdicts"]])
    assert trial.list_failures() == []
    assert any(outcome.agrees for outcome in trial.outcomes["capped-verdicts"])
