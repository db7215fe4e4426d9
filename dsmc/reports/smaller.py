"""Describes the smaller instances of a check whose own result is unknown."""

from __future__ import annotations

from collections.abc import Container, Sequence
from pathlib import PurePath

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.options import Growth, Report, SmallerInstance
from dsmc.checker.results import Result
from dsmc.engine.outcome import Verdict
from dsmc.reports.document import Cell, Document, Table, build_cell, is_listed, outcome
from dsmc.reports.violations import describe_violation
from dsmc.traces.model import Trace

_HEAD = "unknown for this instance; smaller instances, which prove nothing about it:"
_UNFINISHED = "the requested instance is still being checked; a smaller one proves nothing about it"


def describe_instance(instance: SmallerInstance) -> list[str]:
    """Return a line for the instance, and more for its properties. Each verdict names its properties."""
    listed = filter(is_listed, instance.results)
    known = [result for result in listed if result.verdict is not Verdict.UNKNOWN]
    unqualified = [result for result in known if not (result.vacuity or result.vacuity_doubt)]
    held = [result.name for result in unqualified if result.word == "holds"]
    holding = f"{', '.join(held)} {'holds' if len(held) == 1 else 'hold'}"
    is_violated = any(result.word == "violated" for result in known)

    if is_violated:
        verdict = "violated"
    elif held:
        verdict = holding
    else:
        verdict = "decided" if instance.is_decided else "unknown"
    heading = f"{verdict} with {instance.flags}"
    if instance.statistics.states:
        heading += f"  ({many(instance.statistics.states, 'state')})"

    lines = [heading]
    lines += [f"  {result.name} {outcome(result)}" for result in known if result.name not in held]
    if is_violated and held:
        lines.append(f"  {holding}")
    if known and not instance.is_decided:
        lines.append("  not every other property was decided")
    return lines


def build_preview(title: str, violations: Sequence[tuple[Result, SmallerInstance]]) -> Document:
    """Return the page on counterexamples of smaller instances, while the check goes on."""
    table = Table(("property", "result"), _list_rows(violations))
    return Document(title, table, [_UNFINISHED], summary=Cell("unknown", Verdict.UNKNOWN.value))


def _list_rows(violations: Sequence[tuple[Result, SmallerInstance]]) -> list[tuple[str, Cell]]:
    return [
        (f"{result.name}, in the smaller instance with {instance.flags}", build_cell(result))
        for result, instance in violations
    ]


def describe_instances(report: Report, *, with_growth: bool) -> list[str]:
    """Return the section with the verdicts of the smaller instances and the growth factors."""
    lines = [line for instance in report.smaller for line in describe_instance(instance)]
    if with_growth:
        lines += map(_describe_growth, report.growth)
    return [_HEAD, *(f"  {line}" for line in lines)]


def _describe_growth(growth: Growth) -> str:
    """Return a factor with its own counts, since the listed instances may differ in other values too."""
    text = f"{growth.label} {growth.step} multiplies the states by {growth.text}"
    if not growth.low_states:
        return text
    high_states = round(growth.low_states * growth.factor)
    return f"{text}  ({growth.low_states:,} to {high_states:,}, all else being equal)"


def add_smaller_violations(
    document: Document, report: Report, printed: Container[str] = ()
) -> Document:
    """Add the counterexamples of smaller instances, except those whose headlines are `printed`."""
    assert document.page_table is not None
    violations = report.list_smaller_violations()
    unprinted = [
        describe_violation(instance.job, report.system, result)
        for result, instance in violations
        if result.shown and result.shown.headline not in printed
    ]

    def export(trace: Trace) -> str:
        from dsmc.traces.scenarios.export import export_scenario

        job = next(
            (instance.job for result, instance in violations if result.shown is trace), report.job
        )
        return export_scenario(job, trace, PurePath(report.system.file).name)

    rows = _list_rows(violations)
    failures = [Cell(name, result=cell.result) for name, cell in rows]
    return replace(
        document,
        traces=[*document.traces, *unprinted],
        page_table=replace(document.page_table, rows=[*document.page_table.rows, *rows]),
        failures=[*document.failures, *failures],
        export=export,
    )
