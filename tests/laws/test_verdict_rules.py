"""Laws find the faults in the rules around the searches, on which all engines agree."""

import pytest

from tests.planted.corrected import CORRECTED
from tests.planted.edits import Edit
from tests.planted.planting import plant
from tests.support.common import ROOT
from tests.support.fuzz.compare import Comparison, Way
from tests.support.fuzz.results import Disagreement
from tests.support.laws import exit_codes
from tests.support.laws.subject import Spec, open_subject
from tests.support.laws.table import LAWS
from tests.support.laws.trial import run_trial
from tests.support.unknowns import Rule, find_rule

#: A reduced graph takes leaving the bound for a way out, which the unreduced one refuses.
LEFT_BOUND = (
    Edit(
        "checker.strategies.stuck.state_graph",
        "doubt = _find_flaw(",
        'doubt = "" if searched.part.applied else _find_flaw(',
    ),
)
BLOCKED_START = CORRECTED["0.12.0: a server that cannot start is only slow"].edits
UNCOVERED_PART = CORRECTED["0.12.0: `holds` does not cover the end of a saga"].edits
LEFTOVERS = (ROOT / "tests/data/laws/examples/leftovers.dsm").read_text(encoding="utf-8")


def read_example(law):
    path = ROOT / f"tests/data/laws/examples/{law}.dsm"
    return Spec(law, path.read_text(encoding="utf-8"))


@pytest.mark.parametrize(
    ("law", "edits", "kind"),
    [
        ("refusals", LEFT_BOUND, "an overruled refusal"),
        ("pending-calls", BLOCKED_START, "a call is pending at rest"),
    ],
    ids=["refusals", "pending-calls"],
)
def test_a_law_finds_its_fault(law, edits, kind):
    with plant(edits):
        failures = run_trial(read_example(law), [LAWS[law]]).list_failures()
    assert {difference.kind for _, difference in failures} == {kind}


@pytest.mark.not_in_ci("pytest", "pytest --dsmc")
@pytest.mark.parametrize("command", exit_codes.COMMANDS)
def test_the_exit_code_of_a_stuck_saga_follows_from_its_verdicts(command):
    with open_subject(read_example("exit-code")) as subject:
        assert exit_codes.compare_exit_code(subject, _expect_saga_holds(), command).agrees


def test_the_law_of_exit_codes_finds_its_fault():
    with open_subject(read_example("exit-code")) as subject, plant(UNCOVERED_PART):
        outcome = exit_codes.compare_exit_code(subject, _expect_saga_holds(), "test")
    assert [difference.kind for difference in outcome.differences] == ["exit code 0 instead of 1"]


def _expect_saga_holds():
    part = "all_or_compensated_at_rest"
    return exit_codes.Model(
        lines={"all_or_compensated": "holds"},
        expects_all=False,
        implicit=frozenset(),
        guarantees={part: "all_or_compensated"},
    )


def test_the_fuzzer_crosses_the_threshold_at_which_the_loop_was_lost():
    comparison = Comparison(read_example("refusals").text)
    assert find_rule(comparison.reference.result("acknowledged").note) is Rule.REFUSAL
    assert comparison.compare(Way("large")).result("acknowledged").word == "unknown"
    with plant(LEFT_BOUND), pytest.raises(Disagreement, match="overruled refusal"):
        comparison.compare(Way("large"))


def test_the_fuzzer_reaches_the_analysis_of_absent_messages_in_a_pause():
    report = Comparison(LEFTOVERS).compare(Way("large"))
    first, *later = [entry for entry in report.attempts if entry.prepared]
    assert not first.leftover_messages
    assert any(entry.leftover_messages for entry in later)
