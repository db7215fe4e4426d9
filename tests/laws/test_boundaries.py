"""The law of boundary values compares hunts with full searches."""

from random import Random

import pytest

from tests.planted.edits import Edit
from tests.planted.planting import plant
from tests.support.generator.shapes.amounts import write_spec
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import run_trial

LAW = LAWS["boundary-values"]
SPEC = Spec(
    "boundaries",
    """var x: 0..50 = 0
    var top: 0..50 = 0
    var done: bool = false
    fair action put(v in 0..top) { x := v }
    fair action finish(v in 0..50) when v * v == top * top + 49 { done := true }
    invariant zero { x == 0 }
    quiescent finished { done }
    """,
)


@pytest.mark.not_in_ci("false rest")
@pytest.mark.parametrize(
    ("edit", "kind"),
    [
        (
            Edit("checker.run.boundaries", "validate(original, number, run)", "pass"),
            "only the hunt hits Quiescent",
        ),
        (
            Edit("checker.run.cutting", "_apply(Op.LEAST, value, last)", "value"),
            "only the hunt hits Invariant",
        ),
    ],
    ids=["false rest", "value out of range"],
)
def test_a_planted_fault_is_found(edit, kind):
    assert run_trial(SPEC, [LAW]).list_failures() == []
    with plant([edit]):
        ((_, difference),) = run_trial(SPEC, [LAW]).list_failures()
    assert difference.kind == kind


def test_generated_specs():
    tally = Tally([LAW])
    for seed in range(25):
        trial = run_trial(Spec(f"seed {seed}", write_spec(Random(seed))), [LAW], seed)
        assert trial.list_failures() == [], trial.spec.text
        tally.add(trial)
    assert tally.list_shortfalls() == []
