"""SARIF 2.1.0, for code-scanning services and editors."""

from __future__ import annotations

import gzip
import hashlib
import json
import os
import re
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote

from dsmc.base.caveats import CaveatKind
from dsmc.base.diagnostics.codes import CODES, Page
from dsmc.base.source import Span
from dsmc.base.version import __version__
from dsmc.reports.cases import (
    CAUSE,
    EXCUSED,
    UNCOVERED,
    UNDECIDED,
    UNMET,
    Case,
    Finding,
    Skipped,
    Status,
    list_causes,
    list_caveats_by_spec,
    list_findings,
)
from dsmc.reports.github import relate_to_workspace

_RULES = CODES | {
    UNMET: Page(
        "unmet expectation",
        "A verdict or count differs from the model's `expect` line. `dsmc check FILE -m MODEL`"
        " shows the counterexample, and `dsmc test --update` accepts new counts.",
    ),
    CAUSE: Page(
        "code in a counterexample",
        "This code takes part in a violation, although the error may lie elsewhere. The unmet"
        " expectation is in another file, and its result has the whole counterexample.",
    ),
    EXCUSED: Page(
        "excused run",
        "A guarantee holds, but one of its extra properties is violated.",
    ),
    CaveatKind.VACUITY.value: Page(
        "vacuous property", "A property holds only because nothing happens that could violate it."
    ),
    CaveatKind.DEAD_CODE.value: Page(
        "dead code", "A handler, timeout or action runs in no model of its spec."
    ),
    CaveatKind.INCOMPLETE_REVIEW.value: Page(
        "incomplete review",
        "The check of an extra property, or a search for vacuity or for a warning, was cut short.",
    ),
    CaveatKind.UNSAVED_WORK.value: Page("unsaved work", "A checkpoint could not be written."),
    UNDECIDED: Page("unknown result", "The check stopped before it reached a verdict."),
    UNCOVERED: Page(
        "uncovered violation",
        "A property is violated, or the part of a guarantee is unknown, but the model passes because"
        " it expects nothing of it. Add an `expect` line for the property, or `expect all hold`.",
    ),
}

#: GitHub rejects a log with more results, steps in a result, or bytes after compression. It also
#: limits runs, rules, tags and locations, of which a log has too few to matter.
_MAX_RESULTS = 25_000
_MAX_STEPS = 10_000
_MAX_BYTES = 10_000_000
#: The characters that GitHub allows in a rule's description. Its `help` has the whole text.
_MAX_DESCRIPTION = 1024
#: The first step, the note about omitted ones, and the last step.
_MIN_STEPS = 3


def render_sarif(cases: Sequence[Case], skipped: Sequence[Skipped] = ()) -> str:
    """Return a log with a result for each unmet expectation, error and warning.

    To stay within GitHub's limits it omits steps, then warnings, then errors, and says so.
    """
    results = _MAX_RESULTS
    steps = _MAX_STEPS
    while True:
        text = _render_log(cases, skipped, results, steps)
        if not results or len(gzip.compress(text.encode(), compresslevel=1)) <= _MAX_BYTES:
            return text
        if steps > _MIN_STEPS:
            steps = max(steps // 4, _MIN_STEPS)
        else:
            results //= 2


def _render_log(
    cases: Sequence[Case], skipped: Sequence[Skipped], max_results: int, max_steps: int
) -> str:
    findings = list_findings(cases)
    # A viewer lists results by file, so a cause in another file needs a result of its own.
    findings += list_causes(filter(_has_cause_elsewhere, findings))
    omitted = len(findings) - max_results
    if omitted > 0:
        findings = sorted(findings, key=lambda finding: finding.level != "error")[:max_results]
    rules = [_describe_rule(rule) for rule in sorted({finding.rule for finding in findings})]
    notifications = [
        {"level": "note", "message": _to_message(f"skipped: {entry}")} for entry in skipped
    ]
    for scope, note in list_caveats_by_spec(cases, "note"):
        notifications.append({"level": "note", "message": _to_message(f"{scope}: {note.message}")})
    if omitted > 0:
        text = f"{omitted:,} results are omitted to stay within GitHub's limits"
        notifications.append({"level": "warning", "message": _to_message(text)})
    invocation = {
        "executionSuccessful": all(c.passed or c.status is Status.FAILED for c in cases),
        "toolExecutionNotifications": notifications,
    }
    scopes = {f: case.scope for case in cases for f in case.findings if f.rule not in CODES}
    run = {
        "tool": {"driver": {"name": "dsmc", "version": __version__, "rules": rules}},
        "invocations": [invocation],
        "columnKind": "unicodeCodePoints",
        "results": [_describe_finding(f, scopes.get(f, ""), max_steps) for f in findings],
        "properties": {"models": [_describe_model(case) for case in cases]},
    }
    schema = "https://json.schemastore.org/sarif-2.1.0.json"
    return json.dumps({"$schema": schema, "version": "2.1.0", "runs": [run]}, indent=1) + "\n"


def _has_cause_elsewhere(finding: Finding) -> bool:
    return finding.cause is not None and finding.cause.span.source.name != finding.span.source.name


def _to_message(text: str) -> dict[str, str]:
    """Single braces would be placeholders, and square brackets could form a link."""
    return {"text": text.replace("{", "{{").replace("}", "}}").replace("](", "\\](")}


def _describe_rule(rule: str) -> dict[str, Any]:
    page = _RULES[rule]
    summary = page.text
    while len(_to_message(summary)["text"]) > _MAX_DESCRIPTION:
        summary = summary[:-2] + "…"
    return {
        "id": rule,
        "shortDescription": _to_message(page.title),
        "fullDescription": _to_message(summary),
        "help": _to_message(page.text),
    }


def _describe_model(case: Case) -> dict[str, Any]:
    basis = case.basis.as_data() if case.basis else {}
    codes = [warning["code"] for warning in basis.get("warnings", ())]
    file = _to_uri(str(case.file))
    return {
        "file": file,
        "model": case.model,
        "result": case.status.value,
        **basis,
        "warnings": codes,
        "caveats": list(dict.fromkeys(caveat["kind"] for caveat in basis.get("caveats", ()))),
    }


def _describe_finding(finding: Finding, scope: str, max_steps: int) -> dict[str, Any]:
    """Return the SARIF result for a finding, with its counterexample as a code flow."""
    # The fingerprint leaves out line numbers and counts, so that an alert survives edits.
    span = finding.span
    subject = re.sub(r"(\b|assert_line_)\d+\b", "", finding.subject or finding.message)
    line = span.source.line(span.line).strip()
    identity = json.dumps([finding.rule, _to_uri(span.source.name), subject, finding.detail, line])

    result = {
        "ruleId": finding.rule,
        "level": finding.level,
        "message": _to_message(f"{finding.text}\n{scope}".rstrip()),
        "locations": [_describe_place(span)],
        "partialFingerprints": {"dsmcFinding/v1": hashlib.sha256(identity.encode()).hexdigest()},
    }
    if cause := finding.cause:
        related = _describe_place(cause.span) | {"id": 1, "message": _to_message(cause.text)}
        result["relatedLocations"] = [related]

    steps = []
    for place, title in _shorten_steps(finding, max_steps):
        location = _describe_place(place if _is_in_file(place) else span)
        steps.append({"location": location | {"message": _to_message(title)}})
    if steps:
        result["codeFlows"] = [{"threadFlows": [{"locations": steps}]}]
    return result


def _shorten_steps(finding: Finding, limit: int) -> Sequence[tuple[Span, str]]:
    """Replace the middle of a counterexample that is too long with a note."""
    steps = finding.steps
    if len(steps) <= limit:
        return steps
    half = (limit - 1) // 2
    note = f"{len(steps) - 2 * half:,} steps are omitted here; `--out` writes the whole trace"
    return (*steps[:half], (finding.span, note), *steps[-half:])


def _is_in_file(span: Span) -> bool:
    """Generated steps have no place in the repository."""
    return os.path.isfile(span.source.name)  # noqa: PTH113 - never raises


def _describe_place(span: Span) -> dict[str, Any]:
    source, start, end = span
    keys = ("startLine", "startColumn", "endLine", "endColumn")
    region = dict(zip(keys, (*source.position(start), *source.position(end)), strict=True))
    return {
        "physicalLocation": {"artifactLocation": {"uri": _to_uri(source.name)}, "region": region}
    }


def _to_uri(name: str) -> str:
    path = relate_to_workspace(name)
    return path.as_uri() if path.is_absolute() else quote(os.fsencode(path.as_posix()))
