"""The law at real width compares proofs with sampled runs."""

from random import Random

from tests.planted.edits import Edit
from tests.planted.planting import plant
from tests.support.common import is_many_profile
from tests.support.generator.shapes.amounts import AMOUNT, write_spec
from tests.support.laws.subject import Spec
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import run_trial

LAW = LAWS["real-width"]
TEXT = f"""spec widths
const LOW = 0
const HIGH = 3
{AMOUNT}
var x: Amount = LOW
var done: bool = false
fair action put(v in Amount) when not done {{ done := true; x := v }}
quiescent finished {{ done }}
invariant below_top {{ x < HIGH }}
"""


def test_a_false_proof_is_found():
    spec = Spec("widths", TEXT)
    trial = run_trial(spec, [LAW])
    assert [outcome.agrees for outcome in trial.outcomes[LAW.name]] == [True, True]
    hides_hits = Edit("search.symbolic.properties", "for path in paths:", "for path in ():")
    skips_audit = Edit("search.symbolic.audit", "if number in claims", "if False")
    with plant([hides_hits, skips_audit]):
        ((_, difference),) = run_trial(spec, [LAW]).list_failures()
    assert difference.kind == "a sampled run decides a proved Invariant"


def test_a_scenario_that_does_not_replay_is_found():
    forgets_steps = Edit(
        "traces.scenarios.export",
        "for line in script if line in valid",
        "for line in script[1:] if line in valid",
    )
    with plant([forgets_steps]):
        ((_, difference),) = run_trial(Spec("widths", TEXT), [LAW]).list_failures()
    assert difference.kind == "a saved scenario does not replay"


def test_rest_for_lack_of_a_sampled_value_is_no_violation():
    text = TEXT.replace("put(v in Amount) when", "put(v in Amount) when v == LOW + 77 and")
    trial = run_trial(
        Spec("widths", text.partition("quiescent")[0] + "quiescent q { done }"), [LAW]
    )
    assert [outcome.agrees for outcome in trial.outcomes[LAW.name]] == [True]


def test_generated_specs():
    tally = Tally([LAW])
    for seed in range(12 if is_many_profile() else 5):
        trial = run_trial(Spec(f"seed {seed}", write_spec(Random(seed))), [LAW], seed)
        assert trial.list_failures() == [], trial.spec.text
        tally.add(trial)
    assert tally.list_shortfalls() == []
