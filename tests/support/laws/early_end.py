"""The law that ending early, and sharing the search with the readings, change no verdict."""

from __future__ import annotations

from dsmc.base.diagnostics import Mistakes
from dsmc.base.frozen import replace
from dsmc.checker.api import check_design
from dsmc.checker.readings.rows import list_all_results
from tests.support.laws.law import AGREES, Law, confirm, differ, skip
from tests.support.laws.subject import ORDINARY


def compare_with_whole_check(subject, _rng):
    job = replace(subject.job, expectations=(), acceptances=())
    try:
        whole = check_design(job, replace(ORDINARY, keep_going=True))
        early = check_design(job, ORDINARY)
    except Mistakes:
        return
    if whole.is_limited or early.is_limited:
        yield skip("a limit has stopped a check")
        return
    if bool(whole.surprises) != bool(early.surprises):
        yield differ("only one check passes", f"{whole}\n{early}")
        return

    found = {result.name: result for result in list_all_results(early)}
    for result in list_all_results(whole):
        own = found.get(result.name)
        if early.has_ended_early and (own is None or own.is_unchecked):
            continue
        if result.verdict.value == "unknown" and result.vacuity:
            continue  # a vacuity, which a failed check does not look for
        yield confirm(own.verdict.value if own else "missing", result.verdict.value, result.name)
    yield AGREES


LAWS = (
    Law(
        "early-end",
        "A check gives the verdicts of one with `--keep-going`, and leaves some out only if it fails.",
        compare_with_whole_check,
        max_skipped=0.5,
        rate=0.5,
    ),
)
