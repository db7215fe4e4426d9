"""Adds caveats, and the findings about all models of a spec, to a test case."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from typing import Any

import click

from dsmc.base.caveats import Caveat, CaveatKind
from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE, Span
from dsmc.checker.comparison.strict import SuiteFindings
from dsmc.checker.doubts import list_vacuous_names
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Surprise
from dsmc.cli.suite.failure_texts import add_comparison
from dsmc.engine.outcome import Verdict
from dsmc.frontend.prelude.library import is_prelude
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import AcceptVacuity
from dsmc.reports.cases import UNDECIDED, UNMET, Case, Finding, Status
from dsmc.reports.guarantees import find_failed_part, map_parts, rename_parts
from dsmc.reports.json import describe_surprise, describe_unused_code
from dsmc.traces.page.document import Cell


def list_caveat_findings(report: Report) -> list[Finding]:
    """Return a finding for each caveat that is not a failure. An accepted one is only a note."""
    job = report.job
    accepted: set[Caveat] = set()
    for result in report.results:
        accepted.update(map(result.describe_excuse, result.excuses))
        if AcceptVacuity(result.name) in job.acceptances:
            accepted.update(c for c in result.caveats if c.kind is CaveatKind.VACUITY)

    failing = set(_find_failing_excuses(report))
    remarks = [caveat for caveat in report.caveats if caveat not in failing]
    parts = map_parts(report.system)
    reworded = _reword_caveats(report)
    findings = []
    for finding in _describe_caveats(job, remarks, accepted):
        summary = rename_parts(reworded.get(finding.message, finding.message), parts)
        findings.append(replace(finding, summary=summary))
    return findings


def _reword_caveats(report: Report) -> dict[str, str]:
    """Return what a summary says in place of some caveats, so that no failed guarantee seems to hold."""
    reworded: dict[str, str] = {}
    others = []
    for result in report.results:
        if failed := find_failed_part(result, report.system, report.results):
            opening = f"{result.name} {failed.text}; otherwise it holds"
            for caveat in result.caveats:
                reworded[caveat] = caveat.replace(f"{result.name} holds", opening, 1)
        else:
            others.append(result)
    return reworded | _merge_assumptions(others)


def _merge_assumptions(results: Iterable[Result]) -> dict[str, str]:
    """Return one sentence for all properties that hold on the same assumption, by the caveat of each."""
    groups: dict[str, list[Caveat]] = {}
    for result in results:
        caveats = [caveat for caveat in result.caveats if caveat.kind is CaveatKind.ASSUMPTION]
        for assumption, caveat in zip(result.assumptions, caveats, strict=True):
            groups.setdefault(assumption, []).append(caveat)

    merged: dict[str, str] = {}
    for assumption, caveats in groups.items():
        if len(caveats) > 1:
            names = ", ".join(caveat.property for caveat in caveats)
            merged |= dict.fromkeys(caveats, f"{names} hold ({assumption})")
    return merged


def _find_failing_excuses(report: Report) -> Iterator[Caveat]:
    """Yield the caveats that only repeat the failure of a reading."""
    failing = {unmet.property for unmet in report.surprises}
    readings = [r.reading for r in report.readings if r.reading and r.name in failing]
    failed = {(stated.subject, stated.word) for stated in readings}
    for result in report.results:
        excuses = (excuse for excuse in result.excuses if (result.name, excuse.name) in failed)
        yield from map(result.describe_excuse, excuses)


def _describe_caveats(
    job: Job, caveats: Iterable[Caveat], accepted: Container[Caveat] = ()
) -> Iterator[Finding]:
    for caveat in caveats:
        span = caveat.span
        if span == NOWHERE or is_prelude(span.source):
            span = Span(job.files[-1].source, 0, 0)
        level = "warning" if caveat.kind.is_warning and caveat not in accepted else "note"
        text = str(caveat)
        yield Finding(caveat.kind.value, text, span, level, subject=text, is_caveat=True)


def describe_failure(job: Job, unmet: Surprise, span: Span) -> Finding:
    """Return the finding for an unmet expectation, without its counterexample."""
    subject = f"{job.name or job.path.stem}: expected: {unmet.expected}"
    message = f"{subject}; found: {unmet.found}\n{unmet.describe_acceptance()}".rstrip()
    return Finding(UNDECIDED if unmet.unknown else UNMET, message, span, subject=subject)


def add_suite_findings(case: Case, job: Job, found: SuiteFindings) -> Case:
    """Return a case that states the findings in all its forms: as text, as data and on the page."""
    if case.basis is None or not (found.caveats or found.failures):
        return case
    basis = case.basis.add_caveats(found.caveats)
    parts = dict(case.parts)
    findings = []
    for unmet in found.failures:
        finding = describe_failure(job, unmet, unmet.span)
        finding = replace(finding, summary=rename_parts(unmet.describe(), parts))
        findings.append(finding if case.verdict_text else add_comparison(finding, unmet))
    failing = {unmet.span for unmet in found.failures}
    remarks = [caveat for caveat in found.caveats if caveat.span not in failing]
    for finding in _describe_caveats(job, remarks):
        findings.append(replace(finding, summary=rename_parts(finding.message, parts)))

    lines = [click.style(caveat, fg="yellow") for caveat in remarks]
    for unmet in found.failures:
        lines.append(click.style(unmet.describe(), fg="red"))
        if advice := unmet.describe_acceptance():
            lines.append(f"help: {advice}")
    section = case.section
    if section:
        section = replace(section, notes=[*section.notes, *map(click.unstyle, lines)])
    data = case.data
    if data:
        data = data | basis.as_data() | {"unused_handlers": describe_unused_code(found.unused)}
    text = "".join(f"  {line}\n" for line in lines)

    case = replace(
        case,
        findings=(*case.findings, *findings),
        text=case.text + text,
        verdict_text=case.verdict_text and case.verdict_text + text,
        data=data,
        section=section,
        basis=basis,
        interrupted=case.interrupted or found.interrupted,
    )
    return _mark_failed(case, found.failures) if found.failures else case


def _mark_failed(case: Case, failures: Sequence[Surprise]) -> Case:
    is_certain = case.status is Status.FAILED or not all(unmet.unknown for unmet in failures)
    data = case.data
    if data:
        surprises = [*data["surprises"], *map(describe_surprise, failures)]
        vacuous = list_vacuous_names(failures)
        properties = [
            _mark_vacuous(entry) if entry["name"] in vacuous else entry
            for entry in data["properties"]
        ]
        data = data | {"as_expected": False, "surprises": surprises, "properties": properties}
    section = case.section
    if section:
        mark = "violated" if is_certain else "unknown"
        summary = replace(section.summary, text=Status.FAILED.value, status=mark)
        cells = [Cell(unmet.describe()) for unmet in failures if not unmet.unknown]
        section = replace(section, summary=summary, failures=[*section.failures, *cells])
    status = Status.FAILED if is_certain else Status.UNKNOWN
    # New counts would not make the model pass.
    return replace(case, status=status, data=data, section=section, updates=())


def _mark_vacuous(entry: dict[str, Any]) -> dict[str, Any]:
    """Make the JSON entry of a vacuous property unknown. Its result may have stayed in a worker."""
    unknown = Verdict.UNKNOWN.value
    revised = entry | {"verdict": unknown, "word": unknown, "note": "no model exercises it"}
    if "clauses" in entry:
        revised["clauses"] = list(map(_mark_vacuous, entry["clauses"]))
    return revised
