"""Watches the search for a graph, so that the limits and budgets of the whole check apply to it."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from dsmc.base.frozen import replace
from dsmc.checker.nested import CheckContext
from dsmc.engine.progress import Progress, Watcher, list_milestones

#: Is called during a search with its work so far, and may do other work before the search resumes.
Pause: TypeAlias = Callable[[float], None]


def make_watcher(
    check: CheckContext, measure: Callable[[Progress], float], pause: Pause | None = None
) -> Watcher:
    """Return the watcher for one search. `measure` gives its work so far, apart from the solver's.

    It shows the progress, and raises once the check has stopped. The check of a smaller instance does so when
    it is told of too much work.
    """
    runner = check.runner
    reported = 0.0

    def watch(now: Progress) -> None:
        nonlocal reported
        work = measure(now)
        new_work = max(0.0, work - reported)
        runner.on_work(new_work)
        runner.countdown.add_work(new_work)
        reported = work
        if runner.watch is not None:
            runner.watch(replace(now, note="", find_run=None))
        runner.raise_if_stopped()

        if pause is not None:
            for milestone in list_milestones(now):  # these are the same on every machine
                pause(measure(milestone))

    return watch
