"""Keeps a bug in a review, such as the search for warnings or excused runs, from costing the verdicts.

Unlike an explanation, a review can show that a verdict means little. So its failure is treated like a
limit: the caller reports the review as incomplete, and a strict check is then unknown.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.defects import contain_defect
from dsmc.base.frozen import replace
from dsmc.checker.options import Report
from dsmc.engine.stop import CaughtStop, Stop, catch_stop

INTERNAL_ERROR = "internal error"


@contextmanager
def catch_failed_review(
    activity: str, notice: Callable[[Stop], object] | None = None
) -> Iterator[CaughtStop]:
    """Like `catch_stop`, but an internal error also ends the block with a `reason`, and warns."""
    with catch_stop(notice) as caught:
        with contain_defect(activity):
            yield caught
            return
        caught.reason = INTERNAL_ERROR


def describe_missing_review(subject: str, reason: str) -> Caveat:
    """Return the caveat of a review that has not ended."""
    return Caveat(CaveatKind.INCOMPLETE_REVIEW, f"not checked for {subject} ({reason})")


def add_missing_review(report: Report, subject: str, caught: CaughtStop) -> Report:
    """Record that a review which finds excused runs has not ended. Some warnings are such runs."""
    caveat = describe_missing_review(subject, caught.reason)
    return replace(
        report,
        notes=(*report.notes, caveat),
        missing_reviews=(*report.missing_reviews, caveat),
        interrupted=report.interrupted or caught.is_interrupt,
    )
