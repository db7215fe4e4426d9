"""Adds to a report the warnings and the configuration that qualify its verdicts."""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce
from dsmc.checker.configuration import evaluate_configuration, read_configuration
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import Cause, stop_of
from dsmc.frontend.compile import warnings
from dsmc.frontend.project import Job


def find_warnings(job: Job, results: Iterable[Result] = ()) -> tuple[Diagnostic, ...]:
    """Return the front end's warnings that can apply to these results."""
    may_starve = _may_starve(results)
    return tuple(w for w in warnings(job) if w.code != "D808" or may_starve)


def add_basis(report: Report, limits: Limits, *, fair: bool) -> Report:
    """Record the configuration, and merge the front end's warnings into those of the check."""
    configuration, found = read_configuration(report.job), report.warnings
    total = None if limits.seconds is None else limits.all_seconds
    try:
        if not report.interrupted:
            with enforce(total, limits.memory, limits.all_seconds - (limits.seconds or 0)):
                found = (*find_warnings(report.job, report.results), *found)
                if configuration.constants:
                    configuration = evaluate_configuration(report.job)
    except (KeyboardInterrupt, MemoryError) as error:
        stop = stop_of(error)
        notes = (*report.notes, f"not checked for warnings ({stop})")
        report = replace(report, notes=notes, interrupted=stop.cause is Cause.INTERRUPTED)
    return replace(
        report,
        warnings=tuple(sorted(dict.fromkeys(found), key=lambda w: w.order)),
        configuration=replace(configuration, fair=fair),
    )


def _may_starve(results: Iterable[Result]) -> bool:
    """Is there a lasso whose cycle receives messages? Starvation can cause no other violation."""
    traces = (r.trace for r in results if r.trace)
    cycles = (trace.steps[trace.loop + 1 :] for trace in traces if trace.loop is not None)
    return any(step.received for cycle in cycles for step in cycle)
