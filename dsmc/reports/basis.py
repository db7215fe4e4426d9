"""The configuration and warnings behind a result, which every report format states."""

from __future__ import annotations

import re
import textwrap
from collections.abc import Callable, Iterable
from typing import Any

import click

from dsmc.base.budget import hurry
from dsmc.base.diagnostics import Diagnostic
from dsmc.base.frozen import Frozen
from dsmc.base.limits import SHORT_OVERTIME, LimitReached, overtime
from dsmc.base.source import Span
from dsmc.checker.configuration import Configuration, evaluate_configuration, read_configuration
from dsmc.checker.options import Report
from dsmc.checker.results import Result
from dsmc.checker.review.punctuality import list_unexamined_waits
from dsmc.checker.review.warnings import find_warnings
from dsmc.engine.stop import stop_of
from dsmc.frontend.lower.requests import Inference
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import quote_span

_WIDTH = 110
_INDENT = "  "
#: The spaces between clauses and between constants.
_BETWEEN_ITEMS = re.compile(r"(?<=;) |(?<=,) (?=\S+ = )")
#: Stands for a space that must not break.
_GLUE = "\0"


class Basis(Frozen):
    """What a result applies to, and the warnings that qualify it."""

    configuration: Configuration
    warnings: tuple[Diagnostic, ...] = ()

    def render_lines(self) -> list[str]:
        """Return the lines for a summary. A warning is only named, since it is printed in full once."""
        parts = self.configuration.describe()
        if self.warnings:
            parts["warnings"] = ", ".join(dict.fromkeys(map(name_warning, self.warnings)))
        return [line for name, text in parts.items() for line in _wrap(f"{name}: {text}")]

    def as_data(self) -> dict[str, Any]:
        """Return the keys that every JSON report has."""
        configuration = self.configuration
        partitioned = configuration.partitioned_nodes
        return {
            "constants": dict(configuration.constants),
            "faults": list(configuration.faults),
            "component_assumptions": configuration.group_assumptions(),
            "majorities": {
                majority.property: majority.nodes.as_data() for majority in configuration.majorities
            },
            "partitioned_nodes": partitioned.as_data() if partitioned else None,
            "unpartitioned": list(configuration.unpartitioned),
            "inferred": {
                inference.history: _describe_inference(inference)
                for inference in configuration.inferences
            },
            "disk_assumptions": list(configuration.disk),
            "punctual_threads": configuration.list_punctual(),
            "network": configuration.network or None,
            "detector": configuration.detector or None,
            "fairness": "declared" if configuration.fair else "none",
            "warnings": list(map(diagnostic_data, self.warnings)),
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


def _describe_inference(inference: Inference) -> dict[str, list[dict[str, Any]]]:
    def describe(span: Span) -> dict[str, Any]:
        return {"statement": quote_span(span), "file": span.source.name, "line": span.line}

    return {
        "requests": list(map(describe, inference.requests)),
        "refusals": list(map(describe, inference.refusals)),
        "gossip": list(map(describe, inference.gossip)),
    }


@hurry()
def get_basis(report: Report) -> Basis:
    """Return the basis that a check recorded."""
    return Basis(report.configuration, report.warnings)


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
    reports = tuple(reports)
    reported = tuple(warning for report in reports for warning in report.warnings)
    configuration = None
    try:
        with overtime(SHORT_OVERTIME):
            configuration = evaluate_configuration(job)
        results = (*results, *(result for report in reports for result in report.results))
        warnings = find_warnings(job, results, (report.system for report in reports[-1:]))
        warnings += tuple(list_own_warnings())
        return Basis(configuration, tuple(dict.fromkeys((*warnings, *reported))))
    except (LimitReached, MemoryError) as error:
        click.echo(f"{job.path}: not checked for warnings ({stop_of(error)})", err=True)
        with hurry():
            waits = list_unexamined_waits(job, stop_of(error))
            return Basis(configuration or read_configuration(job), (*waits, *reported))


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
