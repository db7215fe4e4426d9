"""The text of `--explain-reductions`: the reductions that were declined, and each attempt."""

from __future__ import annotations

from dsmc.checker.api import Report
from dsmc.checker.results import LogEntry
from dsmc.reduce.plan import SWITCHES
from dsmc.reports.text import table


def reductions_text(report: Report) -> str:
    """Why reductions were declined, and every attempt with its cost."""
    from dsmc.checker.explanations.advice.refusals import list_declined, list_declined_delays
    from dsmc.reduce.symmetry.detect import explain_asymmetry

    declined = list_declined(report)
    causes = [
        (r.sentence, r.span.source.name, r.span.line) for r in explain_asymmetry(report.system)
    ]
    causes += [(one.reason, one.file, one.line) for one in declined if one.switch == "symmetry"]
    lines = _group_causes(causes) or ["nothing in the spec breaks symmetry"]
    lines += [
        f"declined {SWITCHES[one.switch].title}: {one.describe()}"
        for one in declined
        if one.switch != "symmetry"
    ]
    lines += [f"declined the delay step: {one.describe()}" for one in list_declined_delays(report)]
    if report.attempts:
        head = ("attempt", "engine", "states", "seconds", "outcome")
        lines += ["", *table(list(map(_attempt, report.attempts)), head).splitlines()]
    return "".join(f"  {line}".rstrip() + "\n" for line in lines)


def _group_causes(causes: list[tuple[str, str, int]]) -> list[str]:
    """One line for each reason and file, with all its line numbers."""
    places: dict[tuple[str, str], set[int]] = {}
    for reason, file, line in causes:
        places.setdefault((reason, file), set()).add(line)
    return [
        f"{reason} ({file}:{', '.join(map(str, sorted(lines)))})" if file else reason
        for (reason, file), lines in places.items()
    ]


def _attempt(entry: LogEntry) -> tuple[str, ...]:
    s = entry.statistics
    is_preparation = not s and entry.reason not in ("audit", "invariant", "diagrams")
    name = f"prepare {entry.description}" if is_preparation else entry.description
    name = f"{entry.variant}: {name}" if entry.variant else name
    engine, states = (s.engine.name, f"{s.states:,}") if s else ("", "")
    if s and s.states >= 10**12:
        states = f"{s.states:.1e}"
    return name, engine, states, f"{entry.seconds:.2f}", entry.outcome
