"""Collects the failures with which a page of results opens."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.reports.failures import Failure, merge_failures
from dsmc.traces.page.document import Cell, FailureGroup, Section, list_violations


def group_failures(sections: Sequence[Section]) -> list[FailureGroup]:
    """Join equal failures as the terminal does. Those with a counterexample come first."""
    found: list[tuple[Failure, Cell]] = []
    for section in sections:
        for cell in _join_equal_headlines(_list_failures(section)):
            failure = Failure((section.title,), cell.text, _get_headline(cell))
            found.append((failure, Cell(section.title, "violated", cell.view)))

    groups = []
    for merged in merge_failures(failure for failure, _ in found):
        models = [model for failure, model in found if failure.key == merged.key]
        views = [model.view for model in models if model.view]
        shortest = min(views, key=lambda view: len(view["steps"]), default=None)
        groups.append(FailureGroup(merged.problem, merged.headline, models, shortest))
    return sorted(groups, key=lambda group: group.view is None)


def _list_failures(section: Section) -> Sequence[Cell]:
    """Return the failures that a section states. If it fails without any, its verdicts must say why."""
    if section.failures or section.summary.status != "violated":
        return section.failures
    if section.errors and not section.rows:
        return [Cell("not checked because of the errors below")]
    return list_violations(section.rows) or [section.summary]


def _join_equal_headlines(failures: Sequence[Cell]) -> list[Cell]:
    """Make one failure of an anomaly that violates several guarantees, with a line for each of them."""
    joined: dict[str, Cell] = {}
    for failure in failures:
        key = _get_headline(failure) or failure.text
        if earlier := joined.get(key):
            joined[key] = Cell(f"{earlier.text}\n{failure.text}", view=earlier.view)
        else:
            joined[key] = failure
    return list(joined.values())


def _get_headline(failure: Cell) -> str:
    """Return the title of a failure's run, without the number of steps, in which models may differ."""
    if failure.view is None:
        return ""
    return str(failure.view["anomaly"] or failure.view.get("outcome", ""))
