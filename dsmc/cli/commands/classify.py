"""`classify`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from functools import partial
from typing import TYPE_CHECKING

import click

from dsmc.cli.help import SectionedCommand
from dsmc.cli.options import LIMIT, MAX_MEMORY, MAX_TIME, OK, many_checks, max_states
from dsmc.cli.running import Reporter, each, show_progress
from dsmc.cli.viewing import page_options
from dsmc.cli.workers import parallel_options

if TYPE_CHECKING:
    from dsmc.checker.options import Options
    from dsmc.frontend.project import Job


@click.command(cls=SectionedCommand)
@many_checks
@parallel_options
@max_states("search")
@MAX_TIME
@MAX_MEMORY
@page_options
@click.option(
    "--traces", is_flag=True, help="Show counterexamples to the weakest violated guarantees."
)
def classify(jobs: Sequence[Job], options: Options, traces: bool, as_json: bool) -> None:
    """Find the strongest guarantees that hold under each fault.

    Runs one search per guarantee and kind of fault. Exits with 0, or with 3 if a result is unknown.
    """
    from dsmc.analyses.classify import Matrix
    from dsmc.analyses.classify import classify as analyse
    from dsmc.analyses.withholding import withhold_matrix
    from dsmc.reports.commands.classify import (
        as_data,
        build_document,
        find_matrix_basis,
        list_unknown,
    )

    reporter = Reporter(partial(build_document, traces=traces), as_data, as_json)
    ask = show_progress(lambda job, watch: analyse(job, options, watch))

    def choose_code(matrix: Matrix) -> int:
        return LIMIT if any(map(list_unknown, matrix.rows)) else OK

    sys.exit(each(jobs, ask, choose_code, reporter, find_matrix_basis, withhold=withhold_matrix))
