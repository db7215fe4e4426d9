"""The law that one search for all reviews reports what their separate searches do."""

from __future__ import annotations

from unittest import mock

from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.checker.comparison.strict.suite import SuiteReview
from dsmc.checker.nested.purposes import SHARED_SEARCH
from tests.support.laws.law import AGREES, Law, differ, skip
from tests.support.laws.subject import ORDINARY, strip_model


def review(job, options, cache=None):
    """Check a model, and then look for dead code as `dsmc test` does."""
    suite = SuiteReview([job], options, cache)
    return suite.check_model(lambda job: check(job, options, cache=cache, on_smaller=None), 0, job)


def review_separately(job, options):
    with mock.patch("dsmc.checker.review.shared_search.answer_reviews"):
        return review(job, options)


def list_shared_searches(report):
    return [entry.statistics for entry in report.attempts if entry.variant == SHARED_SEARCH]


def summarise(report):
    """Return all that the reviews may change, and what they must not."""
    results = report.results
    return {
        "verdicts": [(result.name, result.verdict) for result in results],
        "counts": (report.statistics.states, report.statistics.transitions),
        "vacuity": [(result.vacuity, result.vacuity_doubt) for result in results],
        "excuses": [[excuse.describe() for excuse in result.excuses] for result in results],
        "warnings": [
            (warning.code, warning.span.line, warning.label) for warning in report.warnings
        ],
        "caveats": sorted(map(str, report.caveats)),
        "unused handlers": report.unused_handlers,
        "failures": sorted(unmet.describe() for unmet in report.surprises),
    }


def is_cut_short(report):
    """The shared search may decide what a separate one has no budget for."""
    has_doubt = any(result.excuse_doubt or result.vacuity_doubt for result in report.results)
    return has_doubt or report.is_limited or any(unmet.unknown for unmet in report.surprises)


def compare_reviews(job, options, cache=None):
    """Yield the outcome of a check with the shared search, and with a `cache` also of a second one."""
    shared = review(job, options, cache)
    if not list_shared_searches(shared):
        return
    separate = review_separately(job, options)
    if is_cut_short(separate):
        yield skip("a separate search was cut short")
        return

    expected = summarise(separate)
    for report in (shared, review(job, options, cache)) if cache else (shared,):
        found = summarise(report)
        differences = [part for part in expected if found[part] != expected[part]]
        if differences:
            part = differences[0]
            yield differ(f"other {part}", f"{found[part]} instead of {expected[part]}")
        else:
            yield AGREES


def check_shared_search(subject, rng):
    is_strict = rng.random() < 0.5
    options = replace(ORDINARY, fail_on_caveats=is_strict, handler_coverage=not is_strict)
    if rng.random() < 0.5:
        options = replace(options, engine="c", threads=2)
    yield from compare_reviews(strip_model(subject.job), options, subject.cache)


LAWS = (
    Law(
        "shared-search",
        "One search for all reviews reports what their separate searches do.",
        check_shared_search,
        max_skipped=0.4,
        rate=0.3,
    ),
)
