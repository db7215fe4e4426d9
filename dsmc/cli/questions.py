"""The options of `check` that ask about a spec without editing it."""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING

import click

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import NOWHERE
from dsmc.cli.detail import get_text_options
from dsmc.cli.options import MISTAKE, complain

if TYPE_CHECKING:
    from dsmc.checker.options import Options
    from dsmc.frontend.project import Job

INVARIANT = click.option(
    "--invariant",
    "invariants",
    multiple=True,
    metavar="EXPR",
    help="Check only that EXPR is true in every state. Repeatable.",
)
REACH = click.option(
    "--reach",
    "goals",
    multiple=True,
    metavar="EXPR",
    help="Check only that EXPR can become true, and print the run. Repeatable.",
)
SHOW = click.option(
    "--show",
    "shown",
    multiple=True,
    metavar="EXPR",
    help="Add the value of EXPR to text and JSON traces, wherever it changes. Repeatable.",
)


class Questions(Frozen):
    """The expressions of `--invariant`, `--reach` and `--show`."""

    invariants: tuple[str, ...] = ()
    goals: tuple[str, ...] = ()
    shown: tuple[str, ...] = ()

    def apply(self, job: Job, options: Options) -> tuple[Job, Options]:
        """Return the job and the options of a check that answers the questions. Raises `Mistakes`."""
        if self.invariants or self.goals:
            from dsmc.frontend.questions import add_conditions

            job = add_conditions(job, self.invariants, self.goals)
            names = (asked.name for asked in job.asked)
            options = replace(options, properties=(*options.properties, *names))
        if self.shown:
            from dsmc.checker.tracing.shown_values import request_values

            job = request_values(job, self.shown, options.properties)
        return job, options


NO_QUESTIONS = Questions()


def reject_conflicts(questions: Questions, *, exports_traces: bool) -> None:
    """Exit with an error if an option would have no effect."""
    if questions.shown and get_text_options().is_quiet and not exports_traces:
        message = "`--show` adds values to traces, but `--quiet` prints no trace"
        help = "leave out `--quiet`, or write the traces with `--out DIR`"
        complain(Mistakes((Diagnostic("D724", message, NOWHERE, help=help),)))
        sys.exit(MISTAKE)
