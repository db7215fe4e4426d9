"""A summary in GitHub-flavoured Markdown, for job pages and pull requests."""

from __future__ import annotations

import math
from collections.abc import Iterable, Sequence

from dsmc.base.escaping import escape_markdown, fence_markdown
from dsmc.reports.cases import Case, Skipped, format_counts, list_findings, summarise

_OMITTED = "Omitted to fit the size limit: {} of this summary. `--markdown FILE` writes all of it."


def render_markdown(
    cases: Sequence[Case], skipped: Sequence[Skipped] = (), limit: float = math.inf
) -> str:
    """Return the failures with their counterexamples, the warnings, and the models that passed.

    To stay within `limit` bytes it omits the largest parts, counterexamples first, and says so.
    """
    blocks, details = [f"## dsmc: {summarise(cases)}"], set[int]()
    if failed := [case for case in cases if not case.passed]:
        blocks.append(_render_table(failed))
    for case in failed:
        errors = (finding.text for finding in case.findings if finding.level == "error")
        blocks.append(f"### {escape_markdown(case.name)}\n\n{_render_list(errors)}")
        if not case.stopped:
            details.add(len(blocks))
            blocks.append(_fold("Details", fence_markdown(case.details)))
    if warnings := [finding for finding in list_findings(cases) if finding.level == "warning"]:
        lines = (f"{one.span}: {one.rule}: {one.text}" for one in warnings)
        blocks.append(f"### Warnings\n\n{_render_list(lines)}")
    if skipped:
        blocks.append(f"### Skipped\n\n{_render_list(map(str, skipped))}")
    if passed := [case for case in cases if case.passed]:
        blocks.append(_fold(f"{len(passed)} passed", _render_table(passed)))
    return "".join(f"{block}\n\n" for block in _fit(blocks, details, limit)).removesuffix("\n")


def _fit(blocks: list[str], details: set[int], limit: float) -> list[str]:
    sizes = [len(block.encode(errors="backslashreplace")) + 2 for block in blocks]
    excess = sum(sizes) - limit
    if excess <= 0:
        return blocks
    excess += 2 * len(_OMITTED)
    omitted: set[int] = set()
    for number in sorted(range(1, len(blocks)), key=lambda n: (n not in details, -sizes[n])):
        if excess > 0:
            omitted.add(number)
            excess -= sizes[number]
    note = _OMITTED.format(f"{len(omitted)} part{'s' * (len(omitted) != 1)}")
    return [blocks[0], note, *(block for n, block in enumerate(blocks) if n and n not in omitted)]


def _render_table(cases: Sequence[Case]) -> str:
    rows = [
        ("Model", "Result", "States", "Transitions", "Seconds", "Configuration"),
        ("---", "---", "--:", "--:", "--:", "---"),
        *(
            (escape_markdown(c.name), c.status.value, *format_counts(c), escape_markdown(c.scope))
            for c in cases
        ),
    ]
    return "\n".join(f"| {' | '.join(row)} |" for row in rows)


def _render_list(lines: Iterable[str]) -> str:
    return "\n".join(f"- {escape_markdown(line)}" for line in lines)


def _fold(summary: str, body: str) -> str:
    return f"<details><summary>{summary}</summary>\n\n{body}\n\n</details>"
