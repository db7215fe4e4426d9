"""`selfcheck`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from typing import TYPE_CHECKING

import click

from dsmc.cli.options import JSON, LIMIT, MAX_MEMORY, MAX_TIME, OK, SURPRISE, max_states, models
from dsmc.cli.running import Reporter, each, show_progress

if TYPE_CHECKING:
    from dsmc.analyses.selfcheck import Comparison
    from dsmc.frontend.project import Job


@click.command()
@models
@max_states("search", 100_000)
@MAX_TIME
@MAX_MEMORY
@JSON
def selfcheck(
    jobs: Sequence[Job],
    max_states: int,
    max_time: float | None,
    max_memory: int | None,
    as_json: bool,
) -> None:
    """Compare the results of all engines and reductions.

    It also switches off some of the shortcuts that precede every search, and names those that it
    cannot test. Exits with 0 if the results agree, 1 if they differ (a bug in dsmc), and 3 if a
    limit left the comparison incomplete.
    """
    from dsmc.analyses.selfcheck import selfcheck as compare
    from dsmc.analyses.withholding import withhold_comparison
    from dsmc.engine.outcome import Limits
    from dsmc.reports.commands.selfcheck import as_data, build_document, find_reference_basis

    limits = Limits(max_states, max_time, max_memory)
    ask = show_progress(lambda job, watch: compare(job, limits, watch))
    reporter = Reporter(build_document, as_data, as_json)
    sys.exit(each(jobs, ask, _code, reporter, find_reference_basis, withhold=withhold_comparison))


def _code(found: Comparison) -> int:
    if found.differs:
        return SURPRISE
    return LIMIT if found.is_open else OK
