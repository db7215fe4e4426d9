"""Adds to the findings of a failed model the text that people read.

A finding's `message` is for programs, and compares verdicts: `expected: p holds; found: violated`. People
get a heading, the source line, the run and its causes instead.
"""

from __future__ import annotations

import os
from collections.abc import Sequence

import click

from dsmc.base.defects import contain_defect
from dsmc.base.diagnostics.render import render_excerpt
from dsmc.base.frozen import replace
from dsmc.base.source import Span
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Surprise
from dsmc.cli.suite.update import find_updates
from dsmc.frontend.prelude.assertions import limits_calls
from dsmc.ir.system import Kind
from dsmc.reports.cases import Finding, Run, Symptom
from dsmc.reports.consequences import list_consequences
from dsmc.reports.document import brief
from dsmc.reports.expectations import find_evidence, is_told_by_run, may_be_misrecorded
from dsmc.reports.guarantees import map_parts, rename_parts
from dsmc.reports.violations import (
    Violation,
    describe_violation,
    list_cause_lines,
    render_violation,
)
from dsmc.traces.formats import Detail
from dsmc.traces.model import Trace
from dsmc.traces.wording import words
from dsmc.traces.wrapping import LONGEST_LINE, wrap_lines


class FailureTexts:
    """Words the failures of one model in turn, so that a run which two of them share is printed once.

    If the model `has_verdicts`, it prints their list too, which states each failure that has no run.
    """

    def __init__(self, report: Report, detail: Detail, *, has_verdicts: bool) -> None:
        self._report = report
        self._detail = detail
        self._has_verdicts = has_verdicts
        self._parts = map_parts(report.system)
        self._printed: list[Trace] = []

    def add_to_unmet(
        self, finding: Finding, unmet: Surprise, violations: Sequence[Violation]
    ) -> Finding:
        """Return the finding of an unmet expectation with its text, which shows the `violations`."""
        comparison, _, reason = rename_parts(unmet.describe(), self._parts).partition(", because ")
        remarks = [f"cause: {reason}"] if reason else []
        if find_updates(self._report):
            remarks.append("help: only counts differ; to accept them, run `dsmc test --update`")
        finding = replace(finding, summary=comparison, advice=tuple(remarks))
        if unmet.counterexamples:
            violations = [other for other in violations if not self._is_printed(other)]
        if not violations:
            if self._has_verdicts:
                return finding
            result = find_evidence(self._report, unmet)
            return add_comparison(finding, unmet, _list_helps(result) if result else [])

        first, *others = violations
        heading = _state_verdict(first)
        if is_told_by_run(self._report, unmet):
            finding = replace(finding, summary=first.name)
        else:
            heading += f" ({comparison})"
        advice = [*remarks, *first.advice]
        if unmet.accepted_by and not may_be_misrecorded(self._report, unmet):
            advice.append(f"help: {unmet.describe_acceptance()}")
        first = replace(first, advice=tuple(advice))
        return self._add_runs(replace(finding, violated=first.name), heading, [first, *others])

    def has_shown(self, trace: Trace) -> bool:
        """Return whether an earlier failure of the model has the same run."""
        from dsmc.traces.render.text import find_same_run

        return find_same_run(trace, self._printed) is not None

    def _is_printed(self, violation: Violation) -> bool:
        """Return whether another check's run only repeats a headline of the model's own check."""
        headline = (violation.trace.name, words.title(violation.trace))
        return any((trace.name, words.title(trace)) == headline for trace in self._printed)

    def add_to_uncovered(self, finding: Finding, result: Result) -> Finding:
        """Return the finding of a violation that no expectation covers with its text."""
        job = self._report.job
        violation = describe_violation(job, self._report.system, result)
        line = f"expect {result.name}" if result.name in self._parts else "expect"
        remark = f"and no `{line}` line covers it"
        finding = replace(
            finding, summary=f"{job.name}: {violation.name} is {result.word}, {remark}"
        )
        heading = f"{_state_verdict(violation)}, {remark}"
        return self._add_runs(finding, heading, [violation])

    def _add_runs(self, finding: Finding, heading: str, violations: Sequence[Violation]) -> Finding:
        first, *others = violations
        with contain_defect("printing a trace"):
            finding = replace(finding, advice=(*list_cause_lines(first.trace), *first.advice))
        if self._detail is Detail.FULL:
            return finding  # the whole report is printed
        if any(first.result is consequence for consequence in list_consequences(self._report)):
            return replace(finding, is_consequence=True)
        if not self._report.surprises:
            return finding  # only a failed model prints its runs

        body = alone = ""
        with contain_defect("printing a trace"):
            alone = render_violation(first, self._detail, has_heading=True)
            body = render_violation(first, self._detail, self._printed, has_heading=True)
            self._printed.append(first.trace)
            for other in others:
                text = render_violation(other, self._detail)
                alone += f"\n{text}"
                body += f"\n{text}"
        run = summarise_run(self._report, finding, first.trace, wrap_lines(alone, LONGEST_LINE))
        return replace(finding, heading=heading, body=wrap_lines(body, LONGEST_LINE), run=run)


def add_comparison(finding: Finding, unmet: Surprise, helps: Sequence[str] = ()) -> Finding:
    """Return the finding of a failure without a run, with the line that is not met as its text."""
    advice = list(finding.advice)
    advice += [f"help: {text}" for text in (*helps, unmet.describe_acceptance()) if text]
    excerpt = render_excerpt(finding.span) if finding.span.text else []
    body = "".join(f"{line}\n" for line in (*excerpt, *advice))
    return replace(finding, heading=finding.summary, body=body, advice=tuple(advice))


def _list_helps(result: Result) -> list[str]:
    prop = result.prop
    capacity = f"{prop.component}: {prop.doc}" if limits_calls(prop) else ""
    return [capacity, result.hint]


def _state_verdict(violation: Violation) -> str:
    """Return the property's name and verdict as `dsmc check` lists them."""
    return f"{violation.name} {click.unstyle(brief(violation.result))}"


# ---------------------------------------------------------------- runs
# Summarises a counterexample, so that it can be compared with those of other models.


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
