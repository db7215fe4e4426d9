"""Faults that let a run pass although the design is weakened."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault, Skip

_STRICT = "results/warnings/test_strict_checks.py::test_"
_SWITCHED = "results/warnings/test_switched_off_code.py::test_"
_GOALS = "properties/test_missed_goals.py::test_"
_CACHED = "integration/ci/test_cached_suite.py::test_"
_SHARED = "guarantees/test_shared_readings.py::test_"

FAULTS = {
    "strict: one accepted excuse accepts all": Fault(
        f"{_STRICT}an_accepted_excuse_hides_no_other",
        Edit("checker.expectations", "line.excuse == stated.word and ", ""),
    ),
    "strict: giving up progress accepts the excuses of safety": Fault(
        f"{_STRICT}an_expected_violation_at_rest_hides_no_excuse",
        Edit("frontend.readings", "parts if has_progress else parts[:1]", "parts"),
    ),
    "strict: an undecided reading passes": Fault(
        f"{_STRICT}an_undecided_reading_is_unknown",
        Edit(
            "checker.readings.decide",
            "if not self._holding.issuperset(stated.requires):",
            "if result.verdict is Verdict.UNKNOWN:",
        ),
    ),
    "readings: a step that writes a variable changes it": Fault(
        f"{_SHARED}a_write_that_may_change_nothing_is_no_progress",
        Skip("checker.readings.progress", "_prove_changes"),
    ),
    "readings: the claims about progress need no audit": Fault(
        f"{_SHARED}the_audit_refutes_a_false_claim_of_progress",
        Skip("checker.readings.progress", "_audit", "None"),
    ),
    "readings: the shared search takes every transaction for whole": Fault(
        f"{_SHARED}the_main_search_does_not_excuse_half_a_transaction",
        Edit(
            "checker.readings.half_transactions",
            "return _state_with_shapes(with_rows, _recall_shapes(job, with_rows))",
            "return with_rows",
        ),
    ),
    "readings: a failed check starts again with further readings": Fault(
        f"{_SHARED}a_failing_check_does_not_pay_for_sharing",
        Edit(
            "checker.readings.sharing",
            "if has_counterexample(known.decided.values()):",
            "if False:",
        ),
    ),
    "strict: a guarantee does not cover its parts": Fault(
        f"{_STRICT}a_part_of_a_guarantee_must_hold_beside_an_expected_violation",
        Edit("checker.expectations", "promise.property in holding", "False"),
    ),
    "strict: a stopped search for dead code is conclusive": Fault(
        f"{_STRICT}code_beyond_the_random_walks_is_found_by_a_search",
        Edit("checker.review.dead_code", "if not found.certain:", "if False:"),
    ),
    "strict: every variable keeps its initial value": Fault(
        f"{_SWITCHED}a_guard_is_switched_off_if_no_state_satisfies_it",
        Skip("checker.review.switched_on", "_passes_control"),
    ),
    "strict: a message is received in the state in which it was sent": Fault(
        f"{_SWITCHED}a_send_is_unrelated_to_the_state_in_which_it_is_received",
        Edit("checker.review.switched_on", '"earlier state."', '"state."'),
    ),
    "strict: an unknown result accounts for a violation": Fault(
        "results/warnings/test_uncovered_violations.py"
        "::test_a_model_that_stops_at_its_violation_shows_nothing",
        Edit("checker.comparison.uncovered", "if result.verdict is Verdict.UNKNOWN:", "if False:"),
    ),
    "strict: other constants are judged as the declared ones": Fault(
        f"{_STRICT}python_does_not_judge_with_other_constants_or_faults",
        Edit(
            "frontend.project",
            "span.source.name == COMMAND_LINE for span in spans",
            "False for span in spans",
        ),
    ),
    "strict: a handler of any role receives a message": Fault(
        "language/messages/test_unreceived_messages.py::test_the_handler_of_another_role_does_not_count",
        Edit(
            "checker.coverage.unreceived", "by_role[role] if role else by_any_role", "by_any_role"
        ),
    ),
    "strict: an abort counts as a commit": Fault(
        f"{_GOALS}a_commit_guarantee_needs_a_run_that_commits",
        Edit("frontend.lower.occurrences", "self._need.is_success and event.args", "False"),
    ),
    "strict: a compensated saga counts as a success": Fault(
        f"{_GOALS}a_saga_guarantee_needs_a_saga_that_succeeds",
        Edit("frontend.lower.occurrences", "event.does(*need.undone_by)", "False"),
    ),
    "strict: a goal may be true at the start": Fault(
        f"{_GOALS}a_wait_that_is_over_at_the_start_is_vacuous",
        Edit("checker.review.initial_goals", "number in outcome.ledger.without_run", "False"),
    ),
    "strict: a model with a bug shows that the design commits": Fault(
        f"{_GOALS}a_model_with_a_bug_does_not_show_that_the_design_commits",
        Edit(
            "checker.comparison.strict",
            "not any(prop.misses_goal for _, prop in found)",
            "True",
        ),
    ),
    "strict: a cached pass survives an edit": Fault(
        f"{_CACHED}an_edit_to_any_file_is_noticed",
        Edit("checker.cache.records", "(source.name, source.text)", "source.name"),
    ),
}
