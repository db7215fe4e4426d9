"""The options that say where checks run: --jobs, --workers and --cluster."""

from __future__ import annotations

import functools
import json
import sys
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.base.resources import cores
from dsmc.cli.options import MISTAKE, chosen, complain
from dsmc.cli.process.facts import keep
from dsmc.cli.process.json_output import print_json

if TYPE_CHECKING:
    from dsmc.frontend.project import Job, Overrides

CLUSTER = click.option(
    "--cluster",
    default="",
    metavar="ADDRESS",
    help="Run on the Ray cluster at HOST:PORT or `auto`, or on a private one with `local`."
    " Needs the `ray` extra.",
)
_JOBS = click.option(
    "--jobs",
    "--workers",
    "-j",
    "workers",
    type=click.IntRange(0),
    metavar="N",
    help="Run N checks at a time; 0 means one per core. Default: 1, or 0 with --cluster.",
)


def parallel_options(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add --jobs and --cluster. Below `many_checks` they are set in the command's `options`; any
    other command gets `workers` and `cluster`. Both are as `open_executor` takes them.
    A command without `jobs` calls `stay_connected` itself.
    """

    @functools.wraps(command)
    def with_workers(*, workers: int | None, cluster: str, **rest: Any) -> Any:
        from dsmc.base.frozen import replace

        count = workers or 0
        if workers == 0 and not cluster:
            count = cores()
        usable = stay_connected(cluster, count, rest["jobs"]) if "jobs" in rest else cluster
        if "options" not in rest:
            return command(workers=count, cluster=usable, **rest)
        # An analysis may check variants of an invalid model, and then connects by itself.
        return command(options=replace(rest.pop("options"), workers=count, cluster=cluster), **rest)

    return _JOBS(CLUSTER(with_workers))


def stay_connected(cluster: str, workers: int, jobs: Iterable[Job] | None = None) -> str:
    """Connect to the cluster, if any, until the command ends, and return it. On an error, exit.

    If no job is valid, return "" without starting Ray, so that the command reports their errors.
    """
    if not cluster:
        return ""
    from dsmc.base.cluster import connect
    from dsmc.base.diagnostics import Mistakes
    from dsmc.checker.api import is_valid
    from dsmc.engine.outcome import Limits
    from dsmc.reports.json import mistakes_as_data

    keep(cluster=cluster)
    context = click.get_current_context()
    limits = Limits(seconds=context.params.get("max_time"), memory=context.params.get("max_memory"))
    if jobs is not None and not any(is_valid(job, limits) for job in jobs):
        return ""
    try:
        context.with_resource(connect(cluster, workers))
    except Mistakes as mistakes:
        complain(mistakes)
        if context.params.get("as_json"):
            data = mistakes_as_data(context.params.get("file", Path()), mistakes)
            print_json(json.dumps([data], indent=1, ensure_ascii=False))
        sys.exit(MISTAKE)
    return cluster


def load_quietly(
    files: Iterable[Path], models: Sequence[str], overrides: Overrides
) -> Iterator[Job]:
    """Yield the jobs of the files that have no errors, for `stay_connected`."""
    from dsmc.base.diagnostics import Mistakes

    for file in files:
        with suppress(Mistakes):
            yield from chosen(file, models, overrides)
