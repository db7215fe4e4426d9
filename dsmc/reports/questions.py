"""What the report of a check adds for `--property`, `--invariant`, `--reach` and `--show`."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.reports.document import Alert

_NO_RUN = "--show has no run to add values to; ask for one with `--reach EXPR` or `--property NAME`"


def list_requested(report: Report, selected: Collection[str]) -> list[Result]:
    """Return the results that the user has asked for. Their runs are printed whatever the verdict is."""
    names = {*selected, *(asked.name for asked in report.job.asked)}
    return [result for result in report.results if result.name in names]


def describe_questions(report: Report, *, has_run: bool) -> Iterator[str | Alert]:
    """Yield the condition behind each generated name, and a remark if `--show` had no effect."""
    for asked in report.job.asked:
        yield f"{asked.name} is `{asked.condition}`"
    if report.job.shown and not has_run:
        yield Alert(_NO_RUN, "yellow")
