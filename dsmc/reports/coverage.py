"""The text of `--coverage`: the lines of a spec, each with the number of steps that ran it."""

from __future__ import annotations

import click

from dsmc.base.source import Span
from dsmc.checker.api import Report
from dsmc.checker.coverage.annotate import Row, never_received, pages
from dsmc.frontend.syntax.spans import join_lines


def coverage_text(report: Report) -> str:
    """How often steps ran each part of the spec, beside its lines; what never was."""
    found = report.coverage
    if found is None:
        return ""
    s = found.statistics
    whole = "all" if s.complete else f"the first (stopped: {s.stopped})"
    title = f"steps by line, from {whole} {s.states:,} states, counted by the Python engine"
    if not found.is_counted:
        title = (
            "lines that some step runs; wide choices or retries make the steps too many to count"
        )
        title += "" if s.complete else f" (the search stopped: {s.stopped})"
    lines = [f"  {title}", ""]
    never = "never" if s.complete else "not yet"
    for page in pages(found):
        rows = (_row(row, never, is_counted=found.is_counted) for row in page.rows)
        lines += [*([f"  {page.file}"] if page.file else []), *rows, ""]
    ends = {
        f"{never} received": never_received(found),
        f"{never} true": [
            f"`{join_lines(span)}`{describe_place(span)}" for span in found.never_true
        ],
        f"{never} false": [
            f"`{join_lines(span)}`{describe_place(span)}" for span in found.never_false
        ],
    }
    lines += [f"  {what}: {', '.join(which)}" for what, which in ends.items() if which]
    return "\n".join(lines).rstrip() + "\n"


def _row(row: Row, never: str, *, is_counted: bool) -> str:
    count = (f"{row.count:,}" if is_counted else "runs") if row.count else never
    text = f"{count:>9}  {row.line or '':>4}  {row.text}"
    return text if row.count else click.style(text, fg="yellow")


def describe_place(span: Span) -> str:
    """Return a suffix such as ` (till.dsm:7)`, or nothing if the span is in no file."""
    return f" ({span.source.name}:{span.line})" if span.source.name else ""
