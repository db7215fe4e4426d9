"""Summarises a counterexample, so that it can be compared with those of other models."""

from __future__ import annotations

import os

from dsmc.base.source import Span
from dsmc.checker.options import Report
from dsmc.ir.system import Kind
from dsmc.reports.cases import Finding, Run, Symptom
from dsmc.traces.model import Trace
from dsmc.traces.wording import words


def summarise_run(report: Report, finding: Finding, trace: Trace, text: str) -> Run:
    """Return the run behind a finding, which is printed as `text`."""
    constants = report.configuration.constants
    switches = tuple((name, value) for name, value in constants if value.isidentifier())
    # Without a title of its own, the headline only adds the number of steps to the verdict.
    headline = str(words.title(trace)) if words.has_own_title(trace) else words.outcome(trace)
    symptom = Symptom(
        rule=finding.rule,
        property=trace.property_name,
        headline=headline,
        place=_name_place(finding.cause.span if finding.cause else finding.span),
        switches=switches,
    )

    steps = trace.execution.steps if trace.execution else ()
    origins = (step.action.origin for step in steps)
    spans = {origin.span for origin in origins if origin.kind not in (Kind.FAULT, Kind.RECOVERY)}
    code = frozenset(map(_name_place, spans))
    return Run(symptom, code, trace.length, text)


def _name_place(span: Span) -> str:
    """Return a name that is the same in every process, by whichever path a model imports the file."""
    return f"{os.path.realpath(span.source.name)}:{span.start}"
