"""Says which reductions a check lacked when it reached a limit, and how to get them."""

from __future__ import annotations

from dsmc.checker.nested.purposes import LABELS
from dsmc.checker.options import Report
from dsmc.engine.outcome import Verdict
from dsmc.ir import system as y
from dsmc.reduce.declined import Declined, Remedy
from dsmc.reduce.plan import SWITCHES


def list_declined(report: Report) -> list[Declined]:
    """Return the refusals in the searches for the report's own verdicts."""
    deciding = (entry for entry in report.attempts if not entry.variant.startswith(LABELS))
    return list(dict.fromkeys(one for entry in deciding for one in entry.declined))


def explain_refusals(report: Report) -> list[str]:
    """Return a note for each remedy that could help, with the first line that needs it."""
    declined = list_declined(report) if report.is_limited else []
    first = {one.remedy: one for one in reversed(declined) if _could_matter(one, report)}
    ranked = (first[remedy] for remedy in Remedy if remedy in first)
    return [f"not reduced by {SWITCHES[one.switch].title}: {one.describe()}" for one in ranked]


def _could_matter(declined: Declined, report: Report) -> bool:
    unknown = {type(one.prop) for one in report.results if one.verdict is Verdict.UNKNOWN}
    if declined.switch == "quiescence":
        is_noted = any(declined.reason in note for note in report.notes)
        return y.Temporal in unknown and not is_noted
    if declined.remedy is Remedy.APART:
        return y.Invariant in unknown
    return declined.remedy is not Remedy.NONE
