"""Each law holds on a stored spec that exercises it, and compares something there."""

import pytest

from tests.support.laws import corpus
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.meaning.compare import compare
from tests.support.meaning.sample import open_text

#: The specs in `tests/data/laws/disagreements/` on which a law once failed.
DISAGREEMENTS = [
    ("needs", "needs_range_error"),
    ("internal-errors", "fifo_saga"),
    ("idle-edit", "hidden_timer"),
    ("property", "observer_selection"),
    ("resume", "observer_side_check"),
    ("cache", "cache_label"),
    ("cache", "cache_first_violation"),
    ("smaller", "smaller_holds"),
    ("budget", "pin_with_prime"),
    ("tolerate", "tolerate_misconfigure"),
    ("tolerate", "pin_with_prime"),
    ("tolerate", "tolerate_extra_property"),
    ("specialised", "empty_budget"),
    ("kinds", "endless_channel"),
    ("pin", "observer_pin"),
    ("prove", "prove_pin"),
    ("prove", "z3_untaken_choice"),
    ("prove", "prove_beside_guarantee"),
    ("simulate", "prove_pin"),
    ("solve", "solve_removed_assertion"),
    ("solve", "solve_states_bound"),
    ("mutate", "mutate_pin"),
    ("model-limit", "mutate_model_limit"),
    ("implication", "stale_read"),
    ("classify", "stale_read"),
    ("cap", "prove_beside_guarantee"),
    ("unused-member", "some_arms"),
    ("unused-variant", "some_arms"),
    ("unused-message", "overloaded"),
    ("unused-variable", "overloaded"),
    ("respelling", "overloaded"),
    ("renaming", "overloaded"),
    ("order", "mutate_pin"),
    ("match", "variant_false_alarm"),
    ("pattern", "quorum_name_in_inner_quorum"),
    ("library-name", "variant_false_holds"),
    ("library-members", "caught_database_error"),
]
#: The laws that use the example of another law.
BORROWED = {
    "capped-steps": "late-threads",
    "clauses": "saga-starts",
    "component-budget": "late-threads",
    "excuses": "saga-starts",
    "guessed-repeats": "endless-retries",
    "merged-steps": "late-threads",
    "nonblocking": "marked-ghosts",
    "respelled-warnings": "marked-ghosts",
    "reused-numbers": "expanded-calls",
    "zones": "delay-step",
}


def list_cases():
    """Yield each law with a name in the corpus. One that never failed gets an example."""
    for law, name in DISAGREEMENTS:
        yield law, f"disagreements/{name}"

    files = corpus.list_files()
    for law in sorted(LAWS.keys() - dict(DISAGREEMENTS).keys()):
        own = f"examples/{BORROWED.get(law, law)}"
        yield law, own if own in files else "examples/common"


@pytest.mark.parametrize(("law", "name"), list(list_cases()))
def test_law_holds(law, name):
    (spec,) = corpus.list_small_specs(name)
    trial = run_trial(spec, [LAWS[law]], seed=1)
    assert trial.list_failures() == []
    assert any(outcome.agrees for outcome in trial.outcomes[law]), "it needs another example"


@pytest.mark.parametrize("name", ["receive_before_start", "skipped_operand"])
def test_the_interpreter_agrees(name):
    (spec,) = corpus.list_small_specs(f"disagreements/{name}")
    with open_text(spec.text) as sample:
        outcome = compare(sample)
    assert outcome.agrees, str(outcome)
