"""What formulas say of a job, as a report like that of a search: to be compared with one."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.analyses.prove import prove
from dsmc.base.frozen import replace
from dsmc.checker.api import Options, Report
from dsmc.checker.results import Result
from dsmc.checker.strategies import bounded
from dsmc.engine.outcome import Engine, Limits, Statistics, Verdict
from dsmc.frontend.project import Job
from dsmc.ir.system import NoError


def runs(job: Job, depth: int, seconds: float) -> Report:
    """What is found among the runs of up to so many steps; how far it is known that there is nothing."""
    limits = Limits(seconds=seconds)
    report = bounded.check(job, Options(depth=depth, limits=limits, minimise=False))
    known = report.statistics.complete_depth - 1
    return _told(report, f"not within {known}", is_not_found)


def is_not_found(result: Result) -> bool:
    """Was it looked for, and is there no run that decides it?"""
    return result.verdict is Verdict.UNKNOWN and result.note.startswith(bounded.NOT_FOUND)


def proof(job: Job, seconds: float) -> Report:
    """What is proved."""
    found = prove(job, seconds=seconds)
    statistics = Statistics(0, 0, 0, 0, 0, found.seconds, complete=False, engine=Engine("z3"))
    report = Report(job, found.system, found.results, statistics, (), warnings=found.warnings)
    return _told(report, "not proved", lambda result: result.verdict is Verdict.UNKNOWN)


def _told(report: Report, word: str, is_open: Callable[[Result], bool]) -> Report:
    """With a word for what is open. Of errors something is said if there are some, as of a search."""
    found = (
        r
        for r in report.results
        if r.verdict is Verdict.VIOLATED or not isinstance(r.prop, NoError)
    )
    return replace(report, results=tuple(replace(r, own=word) if is_open(r) else r for r in found))
