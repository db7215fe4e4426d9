"""Puts the lines below the title of a step in order."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.traces.record.data import Change, Step
from dsmc.traces.record.phrases import Code, Phrase, equate, fill, list_parts, quote
from dsmc.traces.record.terms import Shown, Term


def add_arithmetic_lines(step: Step, decisions: Sequence[str]) -> list[str]:
    """Return the decisions of a step between its picks and its calculations. A pick that is also one of
    its changes is left to those, and a calculation that a decision has is not repeated. Nor is the title.
    """
    picks = [_describe_pick(pick) for pick in step.picks if pick not in step.changes]
    stated = [_list_facts(decision) for decision in decisions]
    calculations = []
    for calculation in step.calculations:
        facts = _list_facts(calculation)
        is_repeated = facts and any(facts <= known for known in stated)
        if not is_repeated:
            calculations.append(calculation)
    decisions = [line for line in decisions if line != quote(step.plain_title)]
    return [*picks, *decisions, *calculations]


def _list_facts(line: str) -> set[str]:
    """Return the code that a line quotes, and the values that it gives."""
    return {Phrase(part) for part in list_parts(line) if isinstance(part, Code | Shown | Term)}


def _describe_pick(pick: Change) -> str:
    iteration = fill(" (with {})", pick.iteration) if pick.iteration else ""
    return Phrase("picks ", equate(pick.name, pick.now), iteration)
