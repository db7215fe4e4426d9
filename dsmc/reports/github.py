"""Annotations and the job summary of GitHub Actions."""

from __future__ import annotations

import os
from collections import Counter
from collections.abc import Sequence
from pathlib import Path

from dsmc.base.escaping import escape_workflow_commands
from dsmc.base.files import append_to_file
from dsmc.base.frozen import replace
from dsmc.reports.cases import Case, Finding, Skipped, list_causes, list_findings
from dsmc.reports.markdown import render_markdown

_MESSAGE = str.maketrans({"%": "%25", "\r": "%0D", "\n": "%0A"})
_PROPERTY = _MESSAGE | str.maketrans({":": "%3A", ",": "%2C"})
#: GitHub shows this many annotations of each level per step, and accepts this many bytes of summary.
_MAX_ANNOTATIONS = 10
_MAX_SUMMARY = 1 << 20


def render_annotations(cases: Sequence[Case]) -> str:
    """Return one workflow command for each finding, and a notice if GitHub will not show them all."""
    findings = list_findings(cases)
    # The causes come first, so that no other warning displaces them.
    findings = [*_merge_causes(findings), *_put_each_bug_first(findings)]
    notices = (
        f"::notice title=dsmc::only {_MAX_ANNOTATIONS} of {count} {level}s are shown; see the summary\n"
        for level, count in Counter(finding.level for finding in findings).items()
        if count > _MAX_ANNOTATIONS
    )
    return "".join([*map(_render_command, findings), *notices])


def _merge_causes(findings: Sequence[Finding]) -> list[Finding]:
    """Return one warning for each line of a spec that takes part in violations.

    Otherwise a bug that breaks ten models would use up all the warnings that GitHub shows.
    """
    by_place: dict[str, list[Finding]] = {}
    for cause in list_causes(findings):
        by_place.setdefault(str(cause.span), []).append(cause)

    merged = []
    for first, *others in by_place.values():
        lines = [first.message, *(f"also {other.subject}" for other in others)]
        merged.append(replace(first, message="\n".join(lines)))
    return merged


def _put_each_bug_first(findings: Sequence[Finding]) -> list[Finding]:
    """Move the repetitions of a bug behind the other findings, since GitHub shows only the first."""
    seen = set()
    distinct = []
    repeated = []
    for finding in findings:
        place = finding.cause.span if finding.cause else finding.span
        bug = (finding.trace.property, str(place)) if finding.trace else None
        if bug and bug in seen:
            repeated.append(finding)
        else:
            distinct.append(finding)
        seen.add(bug)
    return [*distinct, *repeated]


def append_summary(cases: Sequence[Case], skipped: Sequence[Skipped]) -> None:
    """Add the Markdown summary to the job's page, if there is one. Raises `OSError`."""
    if name := os.environ.get("GITHUB_STEP_SUMMARY"):
        path = Path(name)
        used = path.stat().st_size if path.exists() else 0
        summary = render_markdown(cases, skipped, _MAX_SUMMARY - used - 1)
        append_to_file(path, f"{summary}\n")


def relate_to_workspace(name: str) -> Path:
    """Return a path relative to the job's checkout or the current directory, if it is inside."""
    path = Path(os.path.realpath(name))
    root = Path(os.getenv("GITHUB_WORKSPACE", "")).resolve()
    return path.relative_to(root) if path.is_relative_to(root) else path


def _render_command(finding: Finding) -> str:
    source, start, _ = finding.span
    line, column = source.position(start)
    file = relate_to_workspace(source.name).as_posix().translate(_PROPERTY)
    place = f"file={file},line={line},col={column},title=dsmc {finding.rule}"
    message = escape_workflow_commands(finding.text_with_files).translate(_MESSAGE)
    return f"::{finding.level} {place}::{message}\n"
