"""Words the verdicts on the clauses of a guarantee."""

from __future__ import annotations

from collections.abc import Sequence

import click

from dsmc.base.frozen import replace
from dsmc.checker.results import ClauseResult, Result
from dsmc.engine.outcome import Verdict
from dsmc.reports.document import Cell, build_cell

#: The meanings are aligned unless a verdict is longer than `violated in 100 steps`.
_VERDICT_WIDTH = 21


def needs_clause_rows(whole: Result, clauses: Sequence[ClauseResult]) -> bool:
    """Return whether the clauses say more than the line of their guarantee."""
    if whole.verdict is not Verdict.VIOLATED:
        return False  # they inherit its verdict
    return any(result.verdict is not Verdict.HOLDS or result.caveats for _, result in clauses)


def list_clause_rows(clauses: Sequence[ClauseResult]) -> list[tuple[str, Cell]]:
    """Return the rows that stand, indented, below their guarantee in a list of verdicts."""
    rows = []
    for clause, result in clauses:
        cell = build_cell(result)
        remark = f"requires: {clause.meaning}"
        gap = " " * (_VERDICT_WIDTH - len(click.unstyle(cell.text)))
        text = f"{cell.text}{gap}  {click.style(remark, dim=True)}"
        rows.append((f"  {clause.name}", replace(cell, text=text, remark=remark)))
    return rows


def summarise_clauses(clauses: Sequence[ClauseResult]) -> str:
    """Return a sentence such as `Clauses: ac1 violated, ac2 holds.`"""
    verdicts = ", ".join(f"{clause.name} {result.word}" for clause, result in clauses)
    return f"Clauses: {verdicts}."
