"""Keeps a spec with a doubt from passing.

Example: in `invariant differ { a # b }`, the `#` begins a comment. The spec is valid and the invariant may
hold, but that verdict is not about the design that its author meant. So the doubt `D835` is an error.

`api.check` judges the system as it is written, and only lists the doubts among its warnings. That serves
analyses, and comparisons of engines. Whatever shows a verdict to a user calls `api.check_design` instead.
"""

from __future__ import annotations

import functools
from collections.abc import Callable
from typing import Any, ClassVar, ParamSpec, Protocol, TypeVar

from dsmc.base.diagnostics import Diagnostic, refuse_errors
from dsmc.base.diagnostics.severity import Severity
from dsmc.base.frozen import replace
from dsmc.base.limits import stop_only_in_phases
from dsmc.checker.options import Report
from dsmc.checker.results import Result, Surprise
from dsmc.checker.verdicts import has_counterexample, withhold_verdicts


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
    failing = _list_failing(report)
    has_run = has_counterexample(failing) or any(
        unmet.counterexamples for unmet in report.surprises
    )
    if not has_run:
        refuse_errors(report.warnings)

    results = report.results
    surprises = list(report.surprises)
    for doubt in report.warnings:
        if doubt.severity is Severity.WARNING:
            continue
        if doubt.severity is not Severity.VIOLATION:
            results = withhold_verdicts(results, f"see {doubt.code}", kept=failing)
        if not has_run:
            found = f"{doubt.message} ({doubt.code})"
            is_unknown = doubt.severity is Severity.UNKNOWN
            surprises.append(Surprise("no doubt", found, unknown=is_unknown, span=doubt.span))
    return replace(report, results=results, surprises=tuple(surprises))


def _list_failing(report: Verdicts) -> list[Result]:
    failing = {surprise.property for surprise in report.surprises if not surprise.unknown}
    return [result for result in report.results if result.name in failing]


def fail_on_doubts(check: Callable[P, Report]) -> Callable[P, Report]:
    """Return a check that applies the doubts to its report."""

    @functools.wraps(check)
    def check_design(*args: P.args, **kwargs: P.kwargs) -> Report:
        return apply_doubts(check(*args, **kwargs))

    return check_design
