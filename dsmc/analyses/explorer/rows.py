"""Turns the disabled action instances of a state into a list in which each step of the spec stands once.

Lowering makes several actions of one piece of code: one for each thread, one for a slow node, one for each
way to split the network. A reader sees a single step in them, which is enabled if any of them is.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Iterable
from typing import NamedTuple

from dsmc.base.source import Span
from dsmc.traces.page.document import Data
from dsmc.traces.page.trace_view import locate


class StepName(NamedTuple):
    """What a reader takes to be one step: the node, the title and the code."""

    lane: int | None
    title: str
    span: Span


class DisabledStep(NamedTuple):
    """An action instance that cannot run, with the conditions of its guard."""

    name: StepName
    conjuncts: list[Data]
    is_fault: bool = False
    #: Whether it only says that there is no message for its handler.
    lacks_message: bool = False

    @property
    def obstacles(self) -> int:
        """The number of false conditions."""
        return sum(conjunct["value"] is False for conjunct in self.conjuncts)


def merge_rows(
    disabled: Iterable[DisabledStep],
    enabled: Collection[StepName],
    enabled_titles: Collection[tuple[int | None, str]],
) -> list[Data]:
    """Return a row for each step that is not enabled. Of its instances, the nearest to running explains it.

    `enabled_titles` has the lane and the title with which the page lists each enabled step.
    """
    nearest: dict[StepName, DisabledStep] = {}
    for step in disabled:
        if step.name in enabled:
            continue
        if step.name not in nearest or step.obstacles < nearest[step.name].obstacles:
            nearest[step.name] = step

    with_message = [*enabled, *(name for name, step in nearest.items() if not step.lacks_message)]
    busy_code = {(name.lane, name.span) for name in with_message}
    busy_code |= {(None, name.span) for name in with_message}
    steps = [
        step
        for name, step in nearest.items()
        if not (step.lacks_message and (name.lane, name.span) in busy_code)
    ]

    uses = Counter((step.name.lane, step.name.title) for step in steps)
    uses.update(enabled_titles)
    return [_view_row(step, is_ambiguous=uses[step.name[:2]] > 1) for step in steps]


def _view_row(step: DisabledStep, *, is_ambiguous: bool) -> Data:
    """A title that other code has too, as two handlers of one message do, gets the line of its own."""
    lane, title, span = step.name
    if is_ambiguous and span.source.name:
        title = f"{title} (line {span.line})"
    return {
        "lane": lane,
        "title": title,
        "fault": step.is_fault,
        "source": locate(span),
        "conjuncts": step.conjuncts,
    }
