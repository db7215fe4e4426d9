"""Chooses the counterexamples that a report prints, without those that appeared during the search."""

from __future__ import annotations

from collections import Counter
from collections.abc import Container, Iterator, Mapping
from functools import partial
from typing import TYPE_CHECKING

from dsmc.base.defects import contain_defect
from dsmc.base.frozen import replace
from dsmc.checker.api import Report
from dsmc.checker.expectations import is_ruled_out
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.reports.kinds import list_further_runs
from dsmc.reports.violations import Violation, describe_violation

if TYPE_CHECKING:
    from dsmc.analyses.prove import Proof
    from dsmc.analyses.simulation import Simulation
    from dsmc.frontend.project import Job
    from dsmc.traces.model import Trace


def is_counterexample(job: Job, result: Result) -> bool:
    """Whether the result has a trace that a report prints."""
    # A run that exceeds `CALLS` shows only a number of calls, so a note explains it instead.
    return is_violation(job, result) and not limits_calls(result.prop)


def is_violation(job: Job, result: Result) -> bool:
    """Return whether a run violates the property, and the job does not rule that run out."""
    is_violated = result.trace is not None and result.verdict is Verdict.VIOLATED
    return is_violated and not is_ruled_out(job, result)


def list_counterexamples(
    report: Report | Simulation | Proof,
    printed: Mapping[str, Trace] | None = None,
    omitted: Container[str] = (),
) -> Iterator[Violation | Trace | str]:
    """Yield the counterexamples. Of one that is already `printed` as it is, only the required faults."""
    describe = partial(describe_violation, report.job, report.system)
    for result in report.results:
        trace = result.shown
        if trace is None or result.name in omitted or not is_counterexample(report.job, result):
            continue
        violation = describe(result)
        name = violation.name
        early = (printed or {}).get(trace.property_name)
        if early is None:
            yield violation
        elif _is_printed(trace, early) or _is_equivalent(trace, early):
            if trace.needs and not early.needs:
                needs = (f"  {need.text}\n" for need in violation.trace.needs)
                yield "".join([f"{name}:\n", *needs])
        elif result.faultless:
            yield from (f"A counterexample to {name} without faults was found.", violation)
        elif _measure(trace) < _measure(early):
            yield from (f"A smaller counterexample to {name} was found.", violation)
        else:
            yield from (f"This counterexample to {name} replaces the one above.", violation)
        for heading, further in list_further_runs(result):
            yield from (heading, describe(further))


def _is_printed(trace: Trace, early: Trace) -> bool:
    """Does a trace add nothing to the text of an `early` one, except its first required faults?"""
    from dsmc.traces.render.text import render_for_terminal

    trace = trace if early.needs else replace(trace, needs=())
    with contain_defect("printing a trace"):
        return trace == early or render_for_terminal(trace) == render_for_terminal(early)
    return False


def _is_equivalent(trace: Trace, early: Trace) -> bool:
    """Is a trace only another order of the steps of an `early` one, which is explained as well?"""
    if trace.steps == early.steps or (trace.causes and not early.causes):
        return False
    if (trace.headline, trace.constants) != (early.headline, early.constants):
        return False
    new, old = (Counter((step.lane, step.title) for step in run.steps) for run in (trace, early))
    return new == old


def _measure(trace: Trace) -> tuple[int, int]:
    return trace.length, sum(bool(step.fault) for step in trace.steps)
