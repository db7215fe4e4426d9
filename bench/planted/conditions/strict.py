"""Faults that let a run pass although the design is weakened."""

from __future__ import annotations

from bench.planted.edits import Edit, Fault

_STRICT = "cli/test_strict.py::test_"
_CACHED = "cli/test_cached_suite.py::test_"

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
    "strict: a guarantee does not cover its parts": Fault(
        f"{_STRICT}a_part_of_a_guarantee_must_hold_beside_an_expected_violation",
        Edit("checker.expectations", "promise.property in holding", "False"),
    ),
    "strict: a stopped search for dead code is conclusive": Fault(
        f"{_STRICT}code_beyond_the_random_walks_is_found_by_a_search",
        Edit("checker.review.dead_code", "if not found.certain:", "if False:"),
    ),
    "strict: a cached pass survives an edit": Fault(
        f"{_CACHED}an_edit_to_any_file_is_noticed",
        Edit("checker.cache.records", "(source.name, source.text)", "source.name"),
    ),
}
