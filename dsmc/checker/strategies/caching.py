"""Decides which findings about a variant go into the cache. `memory` reads and writes them."""

from __future__ import annotations

from functools import partial
from typing import TYPE_CHECKING, Any

from dsmc.backends.python.machine import TracedStep
from dsmc.backends.renumbering import Renumbering
from dsmc.base.caching import cached_property
from dsmc.base.frozen import replace
from dsmc.checker.cache.findings import as_data, from_data, list_stored_runs
from dsmc.checker.cache.store import Cache, miss_on_error
from dsmc.checker.findings import Findings
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options
from dsmc.checker.run.runner import Runner
from dsmc.checker.subject import Subject
from dsmc.engine.machine import State
from dsmc.engine.outcome import Limits
from dsmc.engine.stop import Cause
from dsmc.frontend.project import Job
from dsmc.frontend.syntax import ast
from dsmc.traces.runs.ticks import count_leaped
from dsmc.traces.runs.validate import validate

if TYPE_CHECKING:
    from dsmc.checker.cache.key import MovableKey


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


# ---------------------------------------------------------------- memory
# Reads and writes the cached findings of one job.

#: The options that change no final findings, as `tests/checker/saved_work/test_cache_key.py` shows.
UNKEYED_OPTIONS = (
    "first",
    "keep_going",
    "checkpoint",
    "resume",
    "coverage",
    "strict",
    "explain_expected",
    "traces_witnesses",
    "fail_on_caveats",
    "explicit",
    "counterexamples",
)


class Memory:
    """The cache, as one job sees it."""

    def __init__(self, cache: Cache, subject: Subject, options: Options) -> None:
        self._cache = cache
        self._subject = subject
        self._options = options

    @cached_property
    def _key(self) -> MovableKey:
        """The cache key. It omits the limits of time and memory, because stopped checks are not stored.

        The system does not determine the needed faults: other fault lines can lower to the same system.
        """
        from dsmc.checker.cache.key import build_movable_key

        subject, options = self._subject, self._options
        defaults = {name: getattr(Options, name) for name in UNKEYED_OPTIONS}
        question = (
            subject.system,
            subject.job.instance,
            subject.job.disabled_shortcuts,
            replace(options, limits=Limits(options.limits.states), **defaults),
            subject.is_counted,
            subject.seeks_errors(options.properties),
        )
        return build_movable_key(_list_declarations(subject.job), question)

    def recalled(self) -> Findings | None:
        """Return the cached findings, unless the model expects a length that they do not establish."""
        entry = self._cache.answers.get(self._key.digest)
        found = None
        with miss_on_error():
            found = self._load(entry) if entry else None
        if found is None:
            return None
        inexact = found.outcome.ledger.not_shortest
        return None if inexact & self._subject.expected_lengths else found

    def _load(self, entry: dict[str, Any]) -> Findings | None:
        """Return the findings of an entry, with this process's numbers for the states of observers."""
        if entry["lines"] and entry["lines"] != self._key.lines:
            return None  # it names code that has moved
        machine = self._subject.machine
        numbers = Renumbering.from_data(machine, entry["observers"])
        numbers.adopt(machine)
        found = from_data(entry, self._steps_from, partial(numbers.translate, machine))
        if found is None:
            return None
        # The caller replays the other runs at once. These would wait until it is too late to search.
        for number, faultless in found.faultless.items():
            validate(machine, number, faultless.run, fair=self._options.fair)
        return replace(found, work=float(entry["work"]))

    def keep(self, found: Findings) -> None:
        """Store final findings.

        Those from fingerprints would lose the note on their error bound. The note on a range error
        in a scenario can give a line number, which the key omits. The steps of a scenario are stored by
        their positions, which vary if wide choices are sampled. A leap has no such position, and nor
        has a step of the system that keeps identical messages apart.
        """
        cites_line = any(scenario.undefined for scenario in found.enacted.values())
        varies = self._subject.machine.is_sampled and found.enacted
        leaps = (count_leaped(step) for one in found.enacted.values() for step in one.steps)
        is_unmerged = any(scenario.machine for scenario in found.enacted.values())
        is_storable = not (cites_line or varies or any(leaps) or is_unmerged)
        if self._options.store == "exact" and found.is_final and is_storable:
            numbers = Renumbering(self._subject.machine, list_stored_runs(found))
            entry = as_data(found, self._steps_from)
            entry |= {"observers": numbers.as_data(), "work": found.work}
            entry["lines"] = self._key.lines if _names_line(entry) else []
            self._cache.answers.put(self._key.digest, entry)

    def _steps_from(self, state: State) -> list[TracedStep]:
        return self._subject.machine.steps_from(state)


def _names_line(entry: dict[str, Any]) -> bool:
    """Return whether a cache entry mentions a line, or something that is named after one."""
    from dsmc.checker.cache.key import LINE_NUMBER

    return bool(LINE_NUMBER.search(str(entry)))


def _list_declarations(job: Job) -> tuple[tuple[ast.Declaration, ...], ...]:
    """Return the syntax of each file, without its models. The job's instance stands for its model."""
    return tuple(
        tuple(item for item in parsed.file.items if not isinstance(item, ast.Model))
        for parsed in job.all_files
    )
