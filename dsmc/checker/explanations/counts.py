"""Chooses the search whose counts a report shows if the check was stopped.

The last search may have begun just before the limit, so its counts would say nothing about the design.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.options import Report
from dsmc.checker.results import Aim, LogEntry
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import RESUMABLE, Cause, cause_of


def show_largest_search(report: Report, log: Sequence[LogEntry]) -> Report:
    """Give a report the counts of its largest search, if a stop has left it unknown or without counts."""
    reported = report.statistics
    searches = [entry.statistics for entry in log if entry.statistics and _seeks_verdicts(entry)]
    largest = max(searches, key=lambda search: search.visited, default=reported)
    stop = _find_stop(report)
    if not stop or largest.visited <= reported.states:
        return report

    notes = report.notes
    if reported.reductions:
        notes = tuple(largest.reductions if n == reported.reductions else n for n in notes)
    statistics = replace(largest, complete=False, stopped=stop)
    return replace(report, statistics=statistics, notes=tuple(filter(None, notes)))


def _find_stop(report: Report) -> str:
    """Return what has stopped the check, or "" if the reported search should stay."""
    reported = report.statistics
    if not reported.states:
        return reported.stopped
    # No search gets far beyond the state limit, and symbolic states cannot be compared with others.
    if reported.cause is Cause.STATE_LIMIT or reported.engine.name == "symbolic":
        return ""
    notes = (result.note for result in report.results if result.verdict is Verdict.UNKNOWN)
    return next((note for note in notes if cause_of(note) in RESUMABLE), "")


def _seeks_verdicts(entry: LogEntry) -> bool:
    """Return whether an attempt is a search for the verdicts, unlike random runs and explanations."""
    return entry.reason != "random" and entry.aim is not Aim.REVIEW
