"""Adds the explanations that a report needs, each within the time that is left."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from typing import TYPE_CHECKING

from dsmc.base.defects import contain_defect
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, overtime, use_allowance
from dsmc.base.phases import PhaseClock
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Options, Report
from dsmc.checker.run.runner import Runner
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import INTERRUPTED, Cause, catch_stop, cause_of

if TYPE_CHECKING:
    from dsmc.checker.explanations.smaller.model import ModelCheck

#: Advice takes a fixed number of steps, and usually under a second. This ends it if a single step is slow.
_MOST_SECONDS = 8.0
_URGENT_STOPS = (Cause.MEMORY_LIMIT, Cause.OUT_OF_MEMORY, Cause.INTERRUPTED)
_NO_ADVICE = "advice may be missing, because the time or memory for it ran out"
_LOST_NODE = (
    "the states of the lost worker or node could not be recovered;"
    " look at the cluster with `ray status`, and check again"
)


def explain(
    check: CheckContext, report: Report, clock: PhaseClock, check_model: ModelCheck
) -> Report:
    """Add advice on unknown results, and the details that the options ask for."""
    options = check.options
    watch = check.runner.watch
    if report.statistics.stopped or report.is_limited:
        from dsmc.checker.explanations.counts import show_largest_search

        report = show_largest_search(report, check.runner.log)
    with contain_defect("the search for advice"):
        report = _add_advice(report, options, check_model)
    if options.counterexamples > 1 and options.explores_states:
        from dsmc.checker.explanations.kinds.collect import add_counterexamples

        with contain_defect("the search for further counterexamples"):
            report = add_counterexamples(report, check.find_options_left(), watch)
    if report.pruning:
        from dsmc.checker.explanations.pruning.explain import add_pruned_sides

        with contain_defect("the explanation of pruning"):
            report = add_pruned_sides(report, check.find_options_left(), watch)
    return _add_time_spent(report, clock)


def add_proved_facts(report: Report, runner: Runner) -> Report:
    """Add what Z3 has proved for the verdicts, for `--explain-pruning`."""
    from dsmc.checker.explanations.pruning import explain as pruning

    with contain_defect("the explanation of pruning"):
        return pruning.add_proved_facts(report, runner)
    return report  # reached only if `contain_defect` has swallowed an error


def _add_advice(report: Report, options: Options, check_model: ModelCheck) -> Report:
    """Explain why a result is unknown, or why the search was stopped."""
    if report.is_compiled and any(one.verdict is Verdict.UNKNOWN for one in report.results):
        from dsmc.checker.explanations.advice.refusals import explain_refusals, explain_ticks

        with catch_stop() as caught, _make_time_for_advice(report, options):
            report = replace(report, notes=(*report.notes, *explain_ticks(report, options)))
        report = replace(report, notes=(*report.notes, *explain_refusals(report)))
        report = _note_stopped_advice(report, caught.reason)
    if report.has_lost_node:  # the size of the instance is not the cause
        return replace(report, notes=(*report.notes, _LOST_NODE))
    if report.is_limited:
        from dsmc.checker.explanations.explosion import explain_explosion
        from dsmc.checker.explanations.smaller.model import write_smaller_model

        with catch_stop() as caught:
            model = write_smaller_model(report, options, check_model)
            with _make_time_for_advice(report, options):
                report = replace(report, explosion=explain_explosion(report, options, model))
        report = _note_stopped_advice(report, caught.reason)
    return report


@contextmanager
def _make_time_for_advice(report: Report, options: Options) -> Iterator[None]:
    """Let advice run after a limit.

    The allowance for optional work may be used up by now, the sooner the busier the machine is. So advice is
    held to it only after Ctrl-C or a lack of memory.
    """
    stops = (report.statistics.stopped, *(result.note for result in report.results))
    is_urgent = report.interrupted or any(cause_of(stop) in _URGENT_STOPS for stop in stops)
    with (
        use_allowance() if is_urgent else overtime(),
        enforce(_MOST_SECONDS, options.limits.memory),
    ):
        yield


def _note_stopped_advice(report: Report, stop: str) -> Report:
    """Record that the search for advice was stopped: as an interrupt, or else by a note."""
    if stop == INTERRUPTED:
        return replace(report, interrupted=True)
    if stop and report.is_compiled and _NO_ADVICE not in report.notes:
        return replace(report, notes=(*report.notes, _NO_ADVICE))
    return report


def _add_time_spent(report: Report, clock: PhaseClock) -> Report:
    """Say where the time went if something is unknown, unless `--first` has asked for that."""
    stops = [result.note for result in report.results if result.verdict is Verdict.UNKNOWN]
    if stops and all(cause_of(stop) is Cause.FIRST_FOUND for stop in stops):
        return report
    if not (stops or any(unmet.unknown for unmet in report.surprises)):
        return report
    from dsmc.checker.explanations.time_spent import list_activities

    return replace(report, time_spent=list_activities(clock))
