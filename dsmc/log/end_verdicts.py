"""Revises the report on conforming logs by what follows their last lines.

`--complete` says that the logs are final, and `--partial` that they are not (see `end_rules.py`). Without
either, logs pass if they would as final ones, and fail if they would as partial ones.
"""

from __future__ import annotations

from collections.abc import Container, Sequence
from typing import NamedTuple, Protocol

from dsmc.backends.accelerated.leaps import LeapingMachine
from dsmc.backends.python.machine import RawStep
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, overtime
from dsmc.engine.stop import catch_stop, raise_stop
from dsmc.ir.system import Property, System
from dsmc.log.choices import Choices
from dsmc.log.end_rules import UNTRIED_VALUES, EndRules
from dsmc.log.ending import EndSearch, Failure
from dsmc.log.explain import show_event
from dsmc.log.gaps import make_line
from dsmc.log.guarantees import TOO_HARD
from dsmc.log.raw import RawMark, find_emitter
from dsmc.log.reading import Entry
from dsmc.log.replay import Replay
from dsmc.log.report import LogReport, LogVerdict, Unexplained, Violation
from dsmc.log.search import SEARCH_SECONDS, limit_states
from dsmc.log.timeline import Positions, Timeline


class LogChecker(Protocol):
    """What this module needs of the checker that has found a matching run (see `whole.py`)."""

    complete: bool
    partial: bool
    system: System
    machine: LeapingMachine
    choices: Choices
    id_actions: set[int]
    names: list[str]

    @property
    def end_rules(self) -> EndRules:
        """The rules for an end with which the logs pass."""

    def has_undecided_history(self, run: Replay) -> bool:
        """Return whether an observer has given up on a run."""

    def describe_steps(
        self, report: LogReport, steps: Sequence[RawStep], ends: Positions
    ) -> LogReport:
        """Add what a conforming run leaves untested, and what it assumes."""

    def draw_violation(
        self, timeline: Timeline, run: Replay, prop: Property, length: int
    ) -> Violation:
        """Return the violation of a property by the first `length` steps of a run."""

    def explain_bound(self, violated: Container[str]) -> str:
        """Return a doubt if a violated property only says that a bound of the spec is too low."""


class _Ending(NamedTuple):
    """A matching run up to its end. Or else why the first run has none, and any doubt that none has."""

    run: Replay | None
    failure: Failure | None = None
    doubt: str = ""


def judge_end(
    checker: LogChecker,
    report: LogReport,
    timeline: Timeline,
    run: Replay,
    max_states: int | None,
) -> tuple[LogReport, Replay | None]:
    """Given a matching run without violations, return the report, and a run up to its end if it passes."""
    ending = _find_ending(checker, timeline, run, max_states, checker.end_rules)
    if ending.run and checker.partial:
        return report, ending.run  # its last steps may emit lines that the logs lack
    if ending.run:
        return checker.describe_steps(report, ending.run.steps, timeline.ends), ending.run

    if not checker.partial and not checker.complete:
        unfinished = _describe_unfinished(checker, timeline, ending)
        as_partial = EndRules(checker.machine, checker.choices, checker.id_actions, is_final=False)
        ending = _find_ending(checker, timeline, run, max_states, as_partial)
        if ending.run:
            return replace(report, unfinished=unfinished), None
    return _describe_failure(checker, report, timeline, ending), None


def _find_ending(
    checker: LogChecker,
    timeline: Timeline,
    run: Replay,
    max_states: int | None,
    rules: EndRules,
) -> _Ending:
    search = EndSearch(rules, limit_states(timeline, max_states))
    with catch_stop() as caught, enforce(SEARCH_SECONDS):
        ended = search.continue_run(run) or search.search_all_runs(timeline)
    if caught.is_interrupt:
        raise_stop(caught.reason)
    if caught.reason:
        return _Ending(None, search.failure, caught.reason)

    if ended and not checker.has_undecided_history(ended):
        return _Ending(ended)
    if ended:
        return _Ending(None, doubt=TOO_HARD)
    if not search.doubt and not checker.choices.is_exact:
        return _Ending(None, search.failure, UNTRIED_VALUES)
    return _Ending(None, search.failure, search.doubt)


def _describe_unfinished(checker: LogChecker, timeline: Timeline, ending: _Ending) -> str:
    """Return why logs do not pass as final ones."""
    if ending.failure is None:
        return f"the run may be unfinished ({ending.doubt})"
    obstacle = ending.failure.obstacle
    if obstacle.prop:
        return f"the run is unfinished, or it violates {obstacle.prop.name}"
    assert obstacle.owed is not None
    missing = cite_missing_line(checker, obstacle.owed, timeline.sort_lines()[-1], "the logs")
    return f"the run is unfinished, since {missing.node} has yet to emit {missing.event}"


def _describe_failure(
    checker: LogChecker, report: LogReport, timeline: Timeline, ending: _Ending
) -> LogReport:
    if ending.failure is None:
        return replace(report, doubt=f"no end of the run was found: {ending.doubt}")
    run, obstacle = ending.failure
    if obstacle.prop:
        with overtime():
            violation = checker.draw_violation(timeline, run, obstacle.prop, len(run.steps))
        doubt = checker.explain_bound({violation.name}) or ending.doubt
        return replace(report, violations=(violation,), doubt=doubt)

    assert obstacle.owed is not None
    missing = cite_missing_line(checker, obstacle.owed, timeline.sort_lines()[-1], "the logs")
    report = replace(report, unexplained=(missing,), assumptions=(), unexercised=(), unchecked=())
    if ending.doubt:
        return report.retract(f"a line is missing, unless another run avoids it: {ending.doubt}")
    return replace(report, verdict=LogVerdict.DIVERGES)


def cite_missing_line(checker: LogChecker, emit: RawMark, last: Entry, owner: str) -> Unexplained:
    """Return the event that should follow the `last` line of an id, or of the logs."""
    line = make_line(emit, last, time=None)
    event = show_event(checker.system, line.event, line.values)
    why = f"this is the last line of {owner}, although the logs are complete"
    node = checker.names[find_emitter(emit)]
    return Unexplained(last.file, last.line, node, event, last.text, (why,), is_missing=True)
