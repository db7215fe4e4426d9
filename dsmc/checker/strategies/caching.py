"""Decides which findings about a variant go into the cache. `memory` reads and writes them."""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.checker.findings import Findings
from dsmc.checker.nested import CheckContext
from dsmc.checker.run.runner import Runner
from dsmc.checker.strategies.memory import Memory
from dsmc.checker.subject import Subject
from dsmc.engine.stop import Cause


def is_final(runner: Runner, cut_short: str = "") -> bool:
    """Return whether another check would find the same, so that the findings may be cached.

    `cut_short` says why an explanation ended early, if it did.
    """
    if runner.warnings:
        return False  # the cache would lose them
    if cut_short or runner.has_ended or runner.seconds_left() == 0:
        return False  # more time would improve the findings
    causes = {entry.statistics.cause for entry in runner.log if entry.statistics}
    return causes.isdisjoint({Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY})


class VariantCache:
    """The cache entry of one variant. If the check has no cache, it is empty and stores nothing."""

    def __init__(self, check: CheckContext, target: Subject) -> None:
        self._memory = Memory(check.cache, target, check.options) if check.cache else None
        #: Whether the findings lack something that another check would find. They are then never stored.
        self.is_partial = False
        self._runner = check.runner
        self._first_log_index = len(check.runner.log)
        #: The work of deciding the variant, once that is known.
        self._work: float | None = None

    def recall(self) -> Findings | None:
        """Return the findings of an earlier check of the same system."""
        return self._memory.recalled() if self._memory else None

    def count_saved_work(self, found: Findings) -> None:
        """Count the work that cached findings once took, as if this check had done it.

        Later budgets are shares of the work so far, and must not shrink after a hit in the cache.
        """
        self._work = found.work
        self._runner.cached_work += found.work
        self._runner.countdown.add_work(found.work)

    def store(self, found: Findings, runner: Runner, cut_short: str) -> None:
        """Put findings in the cache, with the work that they took.

        Findings that a limit has cut short are not stored, and neither are any later versions of them.
        """
        if not is_final(runner, cut_short):
            self.is_partial = True
        if self._work is None:
            self._work = sum(entry.work for entry in runner.log[self._first_log_index :])
        if self._memory and not self.is_partial:
            self._memory.keep(replace(found, work=self._work))
