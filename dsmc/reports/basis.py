"""The configuration, warnings and caveats behind a result, which every report format states."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable, Container, Iterable
from typing import Any

from dsmc.base.budget import hurry
from dsmc.base.caveats import Caveat, select_caveats
from dsmc.base.defects import contain_defect
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen, replace
from dsmc.base.limits import SHORT_OVERTIME, LimitReached, overtime
from dsmc.checker.details import Configuration, evaluate_configuration, read_configuration
from dsmc.checker.doubts import find_withholding
from dsmc.checker.options import Report
from dsmc.checker.readings.decide import add_readings
from dsmc.checker.results import SKIPPED_REVIEWS, Result
from dsmc.checker.review.loop import INTERNAL_ERROR, describe_missing_review
from dsmc.checker.review.unseen_rows import list_unseen_rows
from dsmc.checker.review.warnings import describe_unfinished, find_warnings
from dsmc.checker.verdicts import relies_on_all_runs
from dsmc.engine.stop import stop_of
from dsmc.frontend.project import Job

_WIDTH = 110
_INDENT = "  "
#: The spaces between clauses and between constants.
_BETWEEN_ITEMS = re.compile(r"(?<=;) |(?<=,) (?=\S+ = )")
#: Stands for a space that must not break.
_GLUE = "\0"


class Basis(Frozen):
    """What a result applies to, and the warnings and caveats that qualify it."""

    configuration: Configuration
    warnings: tuple[Diagnostic, ...] = ()
    #: The caveats that the analysis has found. The configuration has further ones.
    found: tuple[Caveat, ...] = ()

    @property
    def caveats(self) -> tuple[Caveat, ...]:
        """The list that every format renders."""
        return select_caveats((*self.found, *self.configuration.list_caveats()))

    def add_caveats(self, notes: Iterable[str]) -> Basis:
        """Return the basis with the caveats that are among some notes."""
        return replace(self, found=select_caveats((*self.found, *notes)))

    def drop_withheld_caveats(self) -> Basis:
        """Return the basis without the caveats that say how a property holds, if a doubt takes that back."""
        if not find_withholding(self.warnings):
            return self
        return replace(self, found=tuple(caveat for caveat in self.found if not caveat.property))

    def render_lines(self, stated: Container[Caveat] = ()) -> list[str]:
        """Return the lines for a summary, without the caveats that are `stated` elsewhere in it."""
        return [*self.list_notes(stated), *self.list_settings()]

    def list_notes(self, stated: Container[Caveat] = ()) -> list[Caveat]:
        """Return what was assumed or not checked, unless it is `stated` already."""
        return [caveat for caveat in self.caveats if caveat not in stated]

    def list_settings(self) -> list[str]:
        """Return the lines of the configuration, and the names of the warnings that are printed elsewhere."""
        parts = self.configuration.describe()
        for level in ("error", "warning"):
            names = [name_warning(found) for found in self.warnings if found.level == level]
            if names:
                parts[f"{level}s"] = ", ".join(dict.fromkeys(names))
        settings = (f"{name}: {text}" for name, text in parts.items())
        caveats = self.caveats
        return [line for text in settings if text not in caveats for line in _wrap(text)]

    def as_data(self) -> dict[str, Any]:
        """Return the keys that every JSON report has."""
        configuration = self.configuration
        partitioned = configuration.partitioned_nodes
        majorities = {
            majority.property: majority.nodes.as_data() for majority in configuration.majorities
        }
        return {
            "constants": dict(configuration.constants),
            "faults": list(configuration.faults),
            "component_assumptions": configuration.group_assumptions(),
            "majorities": majorities,
            "partitioned_nodes": partitioned.as_data() if partitioned else None,
            "unpartitioned": list(configuration.unpartitioned),
            "inferred": {},  # the format has this key, although no event is inferred
            "disk_assumptions": list(configuration.disk),
            "punctual_threads": configuration.list_punctual(),
            "network": configuration.network or None,
            "detector": configuration.detector or None,
            "fairness": "declared" if configuration.fair else "none",
            "warnings": list(map(diagnostic_data, self.warnings)),
            "caveats": list(map(_describe_caveat, self.caveats)),
        }


def _describe_caveat(caveat: Caveat) -> dict[str, Any]:
    file = caveat.span.source.name or None
    line = caveat.span.line if file else None
    return {
        "kind": caveat.kind.value,
        "message": str(caveat),
        "property": caveat.property or None,
        "file": file,
        "line": line,
    }


def _wrap(text: str) -> list[str]:
    """Break a list between its items. Only an item that is too long for a line is broken itself."""
    items = []
    for item in _BETWEEN_ITEMS.split(text):
        if len(_INDENT + item) <= _WIDTH:
            items.append(item.replace(" ", _GLUE))
        else:
            items.append(item.replace(" = ", f"{_GLUE}={_GLUE}"))
    lines = textwrap.wrap(
        " ".join(items),
        _WIDTH,
        subsequent_indent=_INDENT,
        break_long_words=False,
        break_on_hyphens=False,
    )
    return [line.replace(_GLUE, " ") for line in lines]


@hurry()
def get_basis(report: Report) -> Basis:
    """Return the basis that a check recorded."""
    return Basis(report.configuration, report.warnings, report.caveats)


@hurry()
def list_analysis_caveats(
    results: Iterable[Result], reports: Iterable[Report]
) -> tuple[Caveat, ...]:
    """Return the caveats of an analysis, whose checks skip the reviews that `check` adds."""
    caveats = [caveat for result in results for caveat in result.caveats]
    for report in reports:
        caveats += [*report.caveats, *list_unseen_rows(report.system)]
    return select_caveats((*caveats, SKIPPED_REVIEWS))


def find_basis(
    job: Job,
    results: Iterable[Result] = (),
    reports: Iterable[Report] = (),
    list_own_warnings: Callable[[], Iterable[Diagnostic]] = tuple,
) -> Basis:
    """Return the basis of an analysis that has these `results`, or consists of these `reports`,
    the last of which has the most faults.

    A limit must not lose the analysis, so at worst it leaves the constants as written.
    """
    results = tuple(results)
    reports = tuple(reports)
    caveats = list_analysis_caveats(results, reports)
    reported = tuple(warning for report in reports for warning in report.warnings)
    configuration = None
    try:
        with overtime(SHORT_OVERTIME):
            configuration = evaluate_configuration(job)
        results = (*results, *(result for report in reports for result in report.results))
        with contain_defect("the search for warnings"):
            variants = (report.system for report in reports[-1:])
            warnings = find_warnings(job, results, variants, add_readings)
            warnings += tuple(list_own_warnings())
            return Basis(configuration, tuple(dict.fromkeys((*warnings, *reported))), caveats)
        reason = INTERNAL_ERROR
    except (LimitReached, MemoryError) as error:
        reason = stop_of(error)

    with hurry():
        configuration = configuration or read_configuration(job)
    if results and not relies_on_all_runs(results):
        return Basis(
            configuration, reported, (*caveats, describe_missing_review("warnings", reason))
        )
    return Basis(configuration, (*reported, describe_unfinished(reason)), caveats)


def name_warning(warning: Diagnostic) -> str:
    """Return the code and the place, such as `D806 (spec.dsm:4)`."""
    span = warning.span
    return f"{warning.code} ({span.source.name}:{span.line})" if span.source.name else warning.code


def diagnostic_data(diagnostic: Diagnostic) -> dict[str, Any]:
    """Return an error or warning as JSON data."""
    span = diagnostic.span
    return {
        "code": diagnostic.code,
        "message": diagnostic.message,
        "help": diagnostic.help,
        "file": span.source.name,
        "line": span.line,
        "start": span.start,
        "end": span.end,
    }
