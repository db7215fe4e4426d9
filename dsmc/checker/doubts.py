"""Keeps a spec with a doubt from passing.

Example: in `invariant differ { a # b }`, the `#` begins a comment. The spec is valid and the invariant may
hold, but that verdict is not about the design that its author meant. So the doubt `D835` is an error.

`api.check` judges the system as it is written, and only lists the doubts among its warnings. It also lets
a vacuous property hold. That serves analyses, and comparisons of engines. Whatever shows a verdict to a
user calls `api.check_design` instead, or withholds the verdicts itself if `find_withholding` says so.
"""

from __future__ import annotations

import functools
from collections.abc import Callable, Iterable
from typing import Any, ClassVar, ParamSpec, Protocol, TypeVar

from dsmc.base.caveats import CaveatKind
from dsmc.base.diagnostics import Diagnostic, refuse_errors
from dsmc.base.diagnostics.severity import Severity
from dsmc.base.frozen import replace
from dsmc.base.limits import stop_only_in_phases
from dsmc.checker.options import Report
from dsmc.checker.results import NO_DOUBT, Result, Surprise
from dsmc.checker.verdicts import (
    has_counterexample,
    relies_on_all_runs,
    withhold_vacuous,
    withhold_verdict,
)
from dsmc.engine.outcome import Verdict


class Verdicts(Protocol):
    """The report of a check or of a proof."""

    __dataclass_fields__: ClassVar[dict[str, Any]]

    @property
    def results(self) -> tuple[Result, ...]:
        """The verdicts about the spec as it is written."""

    @property
    def surprises(self) -> tuple[Surprise, ...]:
        """The unmet expectations."""

    @property
    def warnings(self) -> tuple[Diagnostic, ...]:
        """The warnings and the doubts."""


P = ParamSpec("P")
V = TypeVar("V", bound=Verdicts)


@stop_only_in_phases()  # a limit that has ended the check must not cost its report
def apply_doubts(report: V) -> V:
    """Return a report that fails if it has a doubt, and in which nothing holds that the doubt may affect.

    Raises `Mistakes` for an error, unless the check fails by a counterexample anyway. That run is real
    whatever the author meant, so its report is kept.
    """
    if has_empty_bound(report.warnings):
        report = _keep_shown_failures(report)
    failing = _list_failing(report)
    has_run = has_counterexample(failing) or any(
        unmet.counterexamples for unmet in report.surprises
    )
    if not has_run:
        refuse_errors(report.warnings)

    results = report.results
    if note := find_withholding(report.warnings):
        kept = {result.name for result in failing}
        results = tuple(
            result if result.name in kept else withhold_verdict(result, note) for result in results
        )
    of_doubts = () if has_run else describe_doubts(report.warnings)
    report = replace(report, results=results, surprises=(*report.surprises, *of_doubts))
    return apply_vacuity(report)


def has_empty_bound(diagnostics: Iterable[Diagnostic]) -> bool:
    """Return whether no state lies within `explore while`, so that the check has explored no step."""
    return any(diagnostic.code == "D860" for diagnostic in diagnostics)


def _keep_shown_failures(report: V) -> V:
    """Drop the failures that no run shows, such as an unreachable goal or a wrong count of states."""
    decided = (result for result in report.results if result.verdict is not Verdict.UNKNOWN)
    shown = {result.name for result in decided if not relies_on_all_runs([result])}
    kept = (unmet for unmet in report.surprises if unmet.property in shown or unmet.counterexamples)
    return replace(report, surprises=tuple(kept))


def find_withholding(diagnostics: Iterable[Diagnostic]) -> str:
    """Return the note for the verdicts that a doubt takes back, or an empty string if none does."""
    for diagnostic in diagnostics:
        if diagnostic.severity not in (Severity.WARNING, Severity.VIOLATION):
            return f"see {diagnostic.code}"
    return ""


def describe_doubts(diagnostics: Iterable[Diagnostic]) -> tuple[Surprise, ...]:
    """Return a failure for each doubt among some diagnostics."""
    failures = []
    for doubt in diagnostics:
        if doubt.severity is not Severity.WARNING:
            found = f"{doubt.message} ({doubt.code})"
            is_unknown = doubt.severity is Severity.UNKNOWN
            failures.append(Surprise(NO_DOUBT, found, unknown=is_unknown, span=doubt.span))
    return tuple(failures)


def apply_vacuity(report: V) -> V:
    """Return a report in which the properties that fail for their vacuity are unknown."""
    vacuous = list_vacuous_names(report.surprises)
    results = tuple(
        withhold_vacuous(result) if result.name in vacuous else result for result in report.results
    )
    return replace(report, results=results)


def list_vacuous_names(failures: Iterable[Surprise]) -> set[str]:
    """Return the properties that fail because no model is known to exercise them."""
    return {failure.property for failure in failures if failure.kind is CaveatKind.VACUITY}


def _list_failing(report: Verdicts) -> list[Result]:
    failing = {surprise.property for surprise in report.surprises if not surprise.unknown}
    return [result for result in report.results if result.name in failing]


def fail_on_doubts(check: Callable[P, Report]) -> Callable[P, Report]:
    """Return a check that applies the doubts to its report."""

    @functools.wraps(check)
    def check_design(*args: P.args, **kwargs: P.kwargs) -> Report:
        return apply_doubts(check(*args, **kwargs))

    return check_design
