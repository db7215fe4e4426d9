"""Writes the largest instance that was decided as a `model`, so that CI can check it.

A check that ends as unknown can miss a real bug. A smaller instance is searched completely, so it catches
every bug that it is large enough for. The user must know which runs it leaves out.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.checker.details.configuration import read_configuration
from dsmc.checker.options import Options, Report, SmallerInstance, SmallerModel
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import describe_clause, list_fault_clauses, quote
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.parser import parse
from dsmc.ir import system as y

_SLOW_TIMEOUTS = ".SLOW_TIMEOUTS"


def write_smaller_model(report: Report, options: Options) -> SmallerModel | None:
    """Return the model of the largest smaller instance in which all that is unknown holds.

    There is none if any instance has a counterexample, because the design then needs a fix first.
    """
    has_violation = any(result.verdict is Verdict.VIOLATED for result in report.results)
    if has_violation or report.list_smaller_violations():
        return None
    instance = next(filter(_is_proved, report.smaller), None)
    if instance is None:
        return None

    body = [*_write_settings(instance.job), *_write_expectations(report, instance, options)]
    lines = (f"{_write_heading(report.job)} {{", *(f"  {line}" for line in body), "}")
    return SmallerModel(lines, tuple(_list_omissions(report.job, instance.job)))


def _is_proved(instance: SmallerInstance) -> bool:
    """Do its properties hold, and not just because nothing happens in so small an instance?"""
    results = instance.results
    holds = all(result.verdict is Verdict.HOLDS and not result.vacuity for result in results)
    return bool(results) and holds


def _write_heading(job: Job) -> str:
    """Return the start of a model that can stand beside the job's own, under a name that is free."""
    if not job.name:
        return "model ci"
    items = parse(job.span.source).file.items
    models = {item.name.text: item for item in items if isinstance(item, ast.Model)}
    name = f"{job.name}_ci"
    while name in models:
        name += "_smaller"
    spec = models[job.name].spec
    return f"model {name} of {spec.span.text}" if spec else f"model {name}"


def _write_settings(job: Job) -> Iterator[str]:
    instance = job.instance
    for name, value in instance.constants:
        yield f"const {name.text} = {quote(value)}"
    if instance.faults:
        clauses = "; ".join(map(describe_clause, list_fault_clauses(job)))
        yield f"faults {{ {clauses} }}" if clauses else "faults {}"
    for line in (instance.network, instance.detector, *instance.explore):
        if line:
            yield quote(line)


def _write_expectations(
    report: Report, instance: SmallerInstance, options: Options
) -> Iterator[str]:
    """Expect only what was checked, which is not all if the user has selected some properties."""
    asked = {prop.name for prop in report.job.asked}
    declared = [
        result.name
        for result in instance.results
        if not isinstance(result.prop, y.NoError | y.Assertion) and result.name not in asked
    ]
    if declared and options.properties:
        yield from (f"expect {name} holds" for name in declared)
    else:
        yield "expect all hold"
    for acceptance in report.job.acceptances:
        yield quote(acceptance)


def _list_omissions(requested: Job, smaller: Job) -> Iterator[str]:
    before = read_configuration(requested)
    after = read_configuration(smaller)
    requested_values = dict(before.constants)
    for name, value in after.constants:
        if requested_values.get(name) == value or not value.isdecimal():
            continue
        if name.endswith(_SLOW_TIMEOUTS):
            yield _describe_timeouts(name.removesuffix(_SLOW_TIMEOUTS), int(value))
        elif name in requested_values:
            yield f"that need {name} above {value}"
        else:
            yield f"that need more than {value} nodes of {name}"

    for fault in before.faults:
        if fault not in after.faults:
            yield f"that need all the faults of `{fault}`"


def _describe_timeouts(component: str, budget: int) -> str:
    if budget == 0:
        return f"in which a call of `{component}` times out without a fault"
    return f"in which more than {budget} of the calls of `{component}` time out without a fault"
