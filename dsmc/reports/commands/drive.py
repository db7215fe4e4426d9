"""The outputs of `drive`."""

from __future__ import annotations

import shlex
from typing import Any

import click

from dsmc.base.escaping import show_controls
from dsmc.base.plurals import many
from dsmc.base.source import NOWHERE
from dsmc.drive.external.api import DriveReport
from dsmc.drive.external.protocol import RESUME_HELP, VERSION
from dsmc.engine.outcome import Verdict
from dsmc.reports.basis import Basis
from dsmc.reports.cases import UNDECIDED, Case, Finding, Status
from dsmc.reports.document import Alert, Cell, Document, Table, title
from dsmc.reports.text import render_text
from dsmc.traces.render.json import as_data as trace_data

FORMAT = "dsmc-drive-1"
_WORDS = {Verdict.HOLDS: "conforms", Verdict.VIOLATED: "differs", Verdict.UNKNOWN: "unknown"}
_COLOURS = {Verdict.HOLDS: "green", Verdict.VIOLATED: "red", Verdict.UNKNOWN: "yellow"}
_STATUSES = {
    Verdict.HOLDS: Status.PASSED,
    Verdict.VIOLATED: Status.FAILED,
    Verdict.UNKNOWN: Status.UNKNOWN,
}
#: The keys of `DriveReport.compared`, and the noun for each.
_COMPARED = {
    "messages": "message",
    "events": "event",
    "variables": "value",
    "results": "result",
    "operations": "operation",
    "refusals": "refusal",
}
_BLOCKING_NOTE = (
    "the program cannot stop in an operation; see `dsmc manual services blocking-programs`"
)


def build_document(report: DriveReport) -> Document:
    """Return the mismatch if there is one, the verdict, and what was compared and covered."""
    verdict = report.verdict
    text = click.style(_WORDS[verdict], fg=_COLOURS[verdict]) + _qualify_verdict(report)
    cell = Cell(text, verdict.value, report.results[0] if report.trace else None)
    table = Table(("roles", "verdict"), [(", ".join(report.target.roles), cell)], is_list=True)
    traces = [report.trace] if report.trace else []
    return Document(
        title(report), table, _list_notes(report), traces, summary=Cell(text, verdict.value)
    )


def _list_notes(report: DriveReport) -> list[str | Alert]:
    """Return what was run and compared, and what a test without a mismatch has left out."""
    plan = report.plan
    target = report.target
    counts = [
        many(report.compared[k], noun) for k, noun in _COMPARED.items() if k in report.compared
    ]
    depth = "" if report.demands.finishes_work else f" of up to {many(plan.depth, 'step')}"
    runs = f"{many(report.runs, 'run')}{depth} passed (seed {plan.seed})"
    if report.demands.saved:
        runs = f"{report.runs} of 1 saved run passed"

    notes: list[str | Alert] = [
        show_controls(f"program: {shlex.join(target.command)}"),
        f"{runs}, with {many(report.calls, 'call')}, in {report.seconds:.2f} s",
    ]
    if counts:
        notes.append(f"compared: {', '.join(counts)}")
    if target.ignore:
        notes.append(f"not compared: {', '.join(target.ignore)}")
    if report.omissions.order:
        notes.append(_BLOCKING_NOTE)
    if report.trace and report.may_lack_resume:
        notes.append(RESUME_HELP)
    if not report.trace:
        if report.needs_more_runs:
            notes.append("recent runs still covered something new, so more `--runs` may find more")
        if report.cut_off:
            cut = f"cut off with work left: {many(report.cut_off, 'run')}"
            notes.append(Alert(f"{cut}; if that work can end, give a larger `--depth`", "yellow"))
        places = (
            f"{point.sort.value} `{point.name}` at {point.span}" for point in report.uncovered
        )
        notes += (Alert(f"not covered: {place}", "yellow") for place in places)
        notes += (Alert(f"nothing was compared for `{name}`", "yellow") for name in report.untested)
    return notes


def build_data(report: DriveReport) -> dict[str, Any]:
    """Return the JSON report, as docs/reference/formats.md describes it."""
    not_compared = {
        "components": list(report.omissions.components),
        "cancellations": list(report.omissions.cancellations),
        "guards": list(report.omissions.guards),
    }
    if report.omissions.order:
        not_compared["order"] = list(report.omissions.order)
    return {
        "format": FORMAT,
        "file": str(report.job.path),
        "spec": report.system.title,
        "model": report.job.name,
        "as_expected": report.verdict is Verdict.HOLDS and not report.lacks_coverage,
        "verdict": _WORDS[report.verdict],
        "stopped": report.stopped,
        "confirmed": report.is_confirmed,
        "replayed": report.demands.saved is not None,
        "protocol": VERSION,
        "command": list(report.target.command),
        "roles": list(report.target.roles),
        "ignore": list(report.target.ignore),
        "seed": report.plan.seed,
        "depth": report.plan.depth,
        "runs": report.runs,
        "cut_off": report.cut_off,
        "calls": report.calls,
        "compared": {key: report.compared.get(key, 0) for key in _COMPARED},
        "uncovered": [
            {"name": point.name, "file": point.span.source.name, "line": point.span.line}
            for point in report.uncovered
        ],
        "untested": list(report.untested),
        "not_compared": not_compared,
        "skipped_conditions": [condition._asdict() for condition in report.omissions.conditions],
        "seconds": report.seconds,
        "trace": report.trace and trace_data(report.trace),
    }


def get_basis(report: DriveReport) -> Basis:
    """Return the constants and faults of the test."""
    return Basis(report.configuration)


def build_case(report: DriveReport) -> Case:
    """Return the test case for JUnit."""
    message = _WORDS[report.verdict] + _qualify_verdict(report)
    finding = Finding(UNDECIDED, message, NOWHERE)
    if report.trace:
        detail = "\n".join(report.trace.reasons)
        finding = Finding("mismatch", report.trace.headline, NOWHERE, detail=detail)
    job = report.job
    status = _STATUSES[report.verdict]
    if report.lacks_coverage:
        finding = Finding("coverage", message, NOWHERE)
        status = Status.FAILED
    text = render_text(build_document(report), get_basis(report))
    return Case(job.path, job.name, status, (finding,), seconds=report.seconds, text=text)


def _qualify_verdict(report: DriveReport) -> str:
    """Return the text that follows the verdict: the step of a mismatch, a limit, or what was left out."""
    if report.trace:
        note = report.stopped and f" (not fully minimised: {report.stopped})"
        if report.is_confirmed is False:
            note = " (not confirmed by a second run)"
        return f" in step {report.trace.length}{note}"
    if report.stopped:
        return f" ({report.stopped})"
    omitted = ", ".join([*report.omissions.describe(), *map(str, report.omissions.conditions)])
    gaps = [f"not compared: {omitted}"] if omitted else []
    if report.untested:
        gaps.append(f"nothing was compared for {', '.join(report.untested)}")
    if report.uncovered:
        gaps.append(f"not covered: {many(len(report.uncovered), 'part')} of the spec")
    note = f" ({'; '.join(gaps)})" if gaps else ""
    return f", but the required coverage is not reached{note}" if report.lacks_coverage else note
