"""What a report says about the counterexamples of `--counterexamples`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePath
from typing import TYPE_CHECKING, Any

from dsmc.base.frozen import replace
from dsmc.base.plurals import many
from dsmc.checker.results import Result
from dsmc.ir.system import NoDeadlock
from dsmc.reports.document import Cell, build_cell

if TYPE_CHECKING:
    from dsmc.checker.details import Code, Kind


def list_further_runs(result: Result) -> Iterator[tuple[str, Result]]:
    """Yield a heading for each counterexample after the first, and the result with just that run."""
    for number, (kind, trace) in enumerate(result.counterexamples[1:], start=2):
        heading = f"Counterexample {number} to {result.name}: {_describe_kind(result, kind)}"
        yield heading, result.select_trace(trace)


def list_kind_rows(result: Result) -> Iterator[tuple[str, Cell]]:
    """Yield the rows that stand, indented, below a property in a list of verdicts."""
    for number, (kind, trace) in enumerate(result.counterexamples, start=1):
        cell = build_cell(result.select_trace(trace))
        remark = _describe_kind(result, kind)
        yield f"  kind {number}", replace(cell, text=f"{cell.text}: {remark}", remark=remark)


def describe_further_kinds(result: Result) -> str:
    """Say whether the counterexamples show every kind. It is empty if they were not requested."""
    if result.has_more_kinds:
        return f"{result.name}: there are further kinds of violation; raise --counterexamples"
    if result.kinds_doubt:
        return f"{result.name}: there may be further kinds of violation ({result.kinds_doubt})"
    if result.has_more_kinds is None:
        return ""
    shown = many(len(result.counterexamples), "kind")
    return f"{result.name}: {shown} of violation, and no further kinds"


def _describe_kind(result: Result, kind: Kind) -> str:
    if isinstance(result.prop, NoDeadlock):
        waits = ", ".join(map(_quote, kind.waits))
        return f"waiting at {waits}" if waits else "no thread waits"
    if kind.handler is None:
        return kind.anomaly or "false from the start"

    culprit = _quote(kind.handler)
    if kind.statement:
        shares_line = _locate(kind.statement) == _locate(kind.handler)
        statement = kind.statement.text if shares_line else _quote(kind.statement)
        culprit = f"{statement} in {culprit}"
    return f"{kind.anomaly}, by {culprit}" if kind.anomaly else culprit


def _quote(code: Code) -> str:
    place = _locate(code)
    return f"{code.text} ({place})" if place else code.text


def _locate(code: Code) -> str:
    file = PurePath(code.span.source.name).name
    return f"{file}:{code.span.line}" if file else ""


def kinds_as_data(result: Result) -> dict[str, Any]:
    """Return the keys that `--counterexamples` adds to the entry of a property."""
    from dsmc.traces.render.json import as_data

    if not (result.counterexamples or result.kinds_doubt):
        return {}
    entries = []
    for kind, trace in result.counterexamples:
        entry = {
            "anomaly": kind.anomaly or None,
            "handler": _code_as_data(kind.handler),
            "statement": _code_as_data(kind.statement),
            "waits": list(map(_code_as_data, kind.waits)),
            "trace": as_data(trace),
        }
        entries.append(entry)
    return {
        "counterexamples": entries,
        "has_more_kinds": result.has_more_kinds,
        "kinds_doubt": result.kinds_doubt,
    }


def _code_as_data(code: Code | None) -> dict[str, Any] | None:
    if code is None:
        return None
    file = code.span.source.name
    return {"text": code.text, "file": file or None, "line": code.span.line if file else None}
