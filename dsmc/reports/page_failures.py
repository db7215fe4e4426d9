"""Collects the failures with which a page of results opens."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.reports.failures import Failure, merge_failures
from dsmc.traces.page.document import Cell, FailureGroup, Section, list_violations


def group_failures(sections: Sequence[Section]) -> list[FailureGroup]:
    """Join equal failures as the terminal does. Those with a counterexample come first."""
    found: list[tuple[Failure, Cell]] = []
    for section in sections:
        for cell in _list_failures(section):
            headline = ""
            if cell.view:
                headline = cell.view["anomaly"] or cell.view.get("outcome", cell.view["headline"])
            failure = Failure((section.title,), cell.text, headline)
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
    if section.summary.status == "violated" and not section.failures:
        return list_violations(section.rows) or [section.summary]
    return section.failures
