"""`cap`"""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.base.frozen import replace
from dsmc.cli.detail import DETAIL
from dsmc.cli.options import LIMIT, MAX_MEMORY, MAX_TIME, OK, OUT, SURPRISE, many_checks, max_states
from dsmc.cli.pictures import TRACE_FORMAT, Pictures, update_traces
from dsmc.cli.running import Reporter, each, show_progress
from dsmc.cli.viewing import page_options

if TYPE_CHECKING:
    from dsmc.analyses.cap import Table
    from dsmc.checker.options import Options
    from dsmc.frontend.project import Job


@click.command()
@many_checks
@max_states("search")
@MAX_TIME
@MAX_MEMORY
@OUT
@TRACE_FORMAT
@DETAIL
@page_options
def cap(jobs: Sequence[Job], options: Options, out: Path | None, as_json: bool) -> None:
    """Check consistency and availability under a partition.

    Classifies the design as CP (it stays consistent), AP (it stays available), both or neither.
    Checks consistency under partitions that heal, and availability under partitions that last. They
    separate the servers, unless the spec or --faults names the sides.
    Exits with 1 only if a model's `expect cap` is not met, and with 3 if a result is unknown.
    """
    from dsmc.analyses.cap import cap as analyse
    from dsmc.analyses.withholding import withhold_cap
    from dsmc.reports.commands.cap import as_data, build_document, find_cap_basis

    reporter = Reporter(build_document, as_data, as_json, out, _write_traces)
    ask = show_progress(lambda job, watch: analyse(job, options, watch))
    sys.exit(each(jobs, ask, _code, reporter, find_cap_basis, withhold=withhold_cap))


def _write_traces(pictures: Pictures, table: Table) -> list[str]:
    """Write a counterexample to each property that is violated during a partition."""
    results = tuple(map(table.select_shown, table.rows))
    return update_traces(pictures, replace(table.reports[-1], results=results))


def _code(table: Table) -> int:
    from dsmc.engine.outcome import Verdict

    if unmet := table.surprise:
        return LIMIT if unmet.unknown else SURPRISE
    findings = [one for row in table.rows for one in (row.baseline, row.partitioned, row.alone)]
    results = [finding.result for finding in findings if finding]
    results += [during for _, during in table.failed_readings]
    is_unknown = any(result.verdict is Verdict.UNKNOWN for result in results)
    if table.cap_class is None:
        may_be_vacuous = any(result.vacuity_doubt for result in results)
        is_unknown = is_unknown or may_be_vacuous or bool(table.perhaps_one_way)
    return LIMIT if is_unknown or table.interrupted else OK
