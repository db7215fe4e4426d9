"""Chooses the decisions and the arithmetic that the text and the pictures of a trace state."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from dsmc.traces.explanation.branches import is_idle
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.phrases import Code, Equation, Phrase, equate, fill, list_parts
from dsmc.traces.record.terms import Shown, Term

#: A step states at most so many, the last ones.
_MOST = 3


def choose_decisions(trace: TraceData, marked: Collection[int]) -> dict[int, list[str]]:
    """Return the decisions to state at each step that has any.

    One that recurs with the same outcome is stated where it is last taken, and at every `marked` step,
    `if` of a thread, and handler that does nothing.
    """
    chosen: dict[int, list[str]] = {}
    seen: set[object] = set()
    for step in (step for step in reversed(trace.steps) if step.branches):
        for line in reversed(step.branches):
            outcome = tuple(
                one for one in list_parts(line) if not isinstance(one, Shown | Equation)
            )
            is_wanted = (
                outcome not in seen or is_idle(step) or step.is_branch or step.number in marked
            )
            if is_wanted and len(lines := chosen.setdefault(step.number, [])) < _MOST:
                lines.insert(0, line)
                seen.add(outcome)
    return chosen


def add_arithmetic_lines(step: Step, decisions: Sequence[str]) -> list[str]:
    """Return the decisions of a step between its wide picks and its calculations. A pick that is also one of
    its changes is left to those, and a calculation that a decision has is not repeated.
    """
    picks = [_describe_pick(one) for one in step.picks if one not in step.changes]
    stated = [_list_facts(text) for text in decisions]
    calculations = [
        one
        for one in step.calculations
        if not ((facts := _list_facts(one)) and any(facts <= own for own in stated))
    ]
    return [*picks, *decisions, *calculations]


def _list_facts(line: str) -> set[str]:
    """Return the code that a line quotes, and the values that it gives."""
    return {Phrase(part) for part in list_parts(line) if isinstance(part, Code | Shown | Term)}


def _describe_pick(pick: Change) -> str:
    iteration = fill(" (with {})", pick.iteration) if pick.iteration else ""
    return Phrase("picks ", equate(pick.name, pick.now), iteration)
