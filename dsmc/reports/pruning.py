"""The lines and the JSON of `--explain-pruning`."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import PurePath
from typing import Any

from dsmc.base.plurals import many
from dsmc.checker.details import PrunedSide, Pruning
from dsmc.frontend.syntax.spans import join_lines


def describe_pruning(pruning: Pruning) -> Iterator[str]:
    """Yield the lines for the terminal and the page."""
    if statistics := pruning.statistics:
        states = many(statistics.states, "symbolic state")
        is_complete = statistics.complete and not statistics.stopped
        if is_complete:
            yield f"pruned branches, in all {states} without reductions:"
        else:
            yield f"pruned branches, in the first {states} (stopped: {statistics.stopped}):"
        for side in pruning.sides:
            yield from _describe_side(side, is_complete=is_complete)
        if not pruning.sides:
            yield "  no condition of the spec had an impossible side"

    if pruning.facts:
        yield "proved with Z3:"
        yield from (f"  {fact.text}" for fact in pruning.facts)
    elif not pruning.used_z3:
        yield "Z3 was not needed for the verdicts"
    elif not statistics:
        yield "Z3 was called, but no reduction of the reported search rests on it"


def _describe_side(side: PrunedSide, *, is_complete: bool) -> Iterator[str]:
    if side.range:
        outcome = f"{'within' if side.outcome else 'outside'} {side.range}"
    else:
        outcome = "true" if side.outcome else "false"
    mark = ", some of the time"
    if side.every_time:
        mark = ", every time" if is_complete else ", every time so far"
    place = f"{PurePath(side.span.source.name).name}:{side.span.line}"
    yield f"  {place}: `{join_lines(side.span)}` could not be {outcome}{mark}"

    counts = {"Z3": side.by_z3, "intervals": side.by_intervals}
    pruners = " and ".join(f"{count:,} by {name}" for name, count in counts.items() if count)
    example = (
        f"for example where `{' and '.join(side.example)}`" if side.example else "for any values"
    )
    yield f"    {many(side.evaluations, 'evaluation')}, pruned in {pruners}; {example}"


def pruning_as_data(pruning: Pruning) -> dict[str, Any]:
    """Return the value of the key `pruning` of a JSON report."""
    search = None
    if statistics := pruning.statistics:
        search = {
            "states": statistics.states,
            "complete": statistics.complete and not statistics.stopped,
            "stopped": statistics.stopped,
        }
    return {
        "used_z3": pruning.used_z3,
        "facts": [{"purpose": fact.purpose, "text": fact.text} for fact in pruning.facts],
        "sides": list(map(_side_as_data, pruning.sides)),
        "search": search,
    }


def _side_as_data(side: PrunedSide) -> dict[str, Any]:
    return {
        "file": side.span.source.name,
        "line": side.span.line,
        "code": join_lines(side.span),
        "range": side.range or None,
        "outcome": side.outcome,
        "by_z3": side.by_z3,
        "by_intervals": side.by_intervals,
        "evaluations": side.evaluations,
        "every_time": side.every_time,
        "example": list(side.example),
    }
