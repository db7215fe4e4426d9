"""Records what the verdicts of a check rest on: its sizes, faults and assumptions."""

from __future__ import annotations

from dsmc.base.budget import hurry
from dsmc.base.frozen import replace
from dsmc.base.limits import enforce, use_allowance
from dsmc.base.phases import phase
from dsmc.checker.details import Configuration, evaluate_configuration, read_configuration
from dsmc.checker.limited import enforce_limits
from dsmc.checker.nested import CheckContext
from dsmc.checker.options import Report
from dsmc.checker.results import SKIPPED_REVIEWS
from dsmc.checker.review.unseen_rows import list_unseen_rows
from dsmc.engine.stop import catch_stop

#: The time for evaluating the configuration after a limit or Ctrl-C.
_EVALUATION_SECONDS = 1.0


@phase("looking for warnings")
def add_basis(check: CheckContext, report: Report) -> Report:
    """Add to a report what its verdicts rest on: the sizes, constants and faults, and notes on their scope.

    Every report has these, so they are evaluated even after a limit.
    """
    options = check.find_options_left()
    with hurry():
        notes = (*list_unseen_rows(report.system), *report.notes)
    if not options.explores_states:
        notes += (SKIPPED_REVIEWS,)

    configuration = None
    with catch_stop() as caught:
        if not report.interrupted:
            with use_allowance(), enforce_limits(options.limits):
                configuration = evaluate_configuration(check.job)
    report = replace(report, notes=notes, interrupted=report.interrupted or caught.is_interrupt)

    configuration = configuration or _recover_configuration(check, report)
    return replace(report, configuration=replace(configuration, fair=options.fair))


def _recover_configuration(check: CheckContext, report: Report) -> Configuration:
    """Evaluate the configuration after a limit or Ctrl-C if that is quick, and otherwise quote it."""
    if report.is_compiled or report.interrupted:
        memory = check.options.limits.memory
        with catch_stop(), use_allowance(), enforce(_EVALUATION_SECONDS, memory):
            return evaluate_configuration(check.job)
    with hurry():
        return read_configuration(check.job)
