"""`simulate`"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from contextlib import closing
from functools import partial
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.base.limits import enforce
from dsmc.cli.detail import DETAIL, get_detail
from dsmc.cli.help import SectionedCommand
from dsmc.cli.options import (
    JSON,
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    NO_MINIMISE,
    OK,
    OUT,
    PROPERTY,
    SEED,
    SURPRISE,
    models,
)
from dsmc.cli.pictures import TRACE_FORMAT, get_selected_formats, update_traces
from dsmc.cli.running import Reporter, each
from dsmc.cli.viewing import page_options
from dsmc.cli.workers import parallel_options
from dsmc.engine.stop import Cause, cause_of

if TYPE_CHECKING:
    from dsmc.analyses.simulation import Simulation
    from dsmc.base.diagnostics import Mistakes
    from dsmc.checker.options import Options
    from dsmc.engine.simulate import Plan
    from dsmc.frontend.project import Job


@click.command(cls=SectionedCommand)
@models
@click.option(
    "--runs",
    type=click.IntRange(1),
    default=1000,
    show_default=True,
    metavar="N",
    help="Number of runs.",
)
@click.option(
    "--depth", type=click.IntRange(1, 1 << 31), default=100, show_default=True, metavar="D",
    help="Maximum number of steps per run.",
)  # fmt: skip
@SEED
@click.option(
    "--scheduler", type=click.Choice(["uniform", "pct", "swarm"]), default="uniform", show_default=True,
    help="uniform picks any enabled action. pct (probabilistic concurrency testing) schedules nodes"
    " by random priorities. swarm gives the actions new random weights in each run.",
)  # fmt: skip
@click.option(
    "--tests",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Also write passing runs that cover every handler, branch and fault to DIR, as ITF."
    " --trace-format selects the dialect.",
)
@PROPERTY
@OUT
@TRACE_FORMAT
@DETAIL
@page_options
@MAX_TIME
@MAX_MEMORY
@click.option(
    "--engine",
    type=click.Choice(["auto", "python", "c"]),
    default="auto",
    help="auto (default) uses C for long simulations, and samples wide ranges of integers in Python."
    " python and c enumerate every range.",
)
@NO_MINIMISE
@parallel_options
@JSON
def simulate(
    jobs: Sequence[Job],
    runs: int,
    depth: int,
    seed: int,
    scheduler: str,
    tests: Path | None,
    properties: tuple[str, ...],
    out: Path | None,
    max_time: float | None,
    max_memory: int | None,
    engine: str,
    no_minimise: bool,
    workers: int,
    cluster: str,
    as_json: bool,
) -> None:
    """Look for violations in random runs of a large model.

    Simulation can find a counterexample, but cannot show that a property holds.
    """
    from dsmc.analyses.simulation import simulate_all
    from dsmc.checker.options import Options
    from dsmc.engine.outcome import Limits
    from dsmc.engine.simulate import Plan
    from dsmc.reports.commands.simulate import build_simulation_document
    from dsmc.reports.json import simulation_data

    plan = Plan(runs, depth, seed, scheduler, max_time)
    build_document = partial(build_simulation_document, detail=get_detail())
    reporter = Reporter(build_document, simulation_data, as_json, out, update_traces)
    options = Options(
        properties,
        Limits(memory=max_memory),
        engine=engine,
        minimise=not no_minimise,
        cluster=cluster,
        workers=workers,
    )
    if len(jobs) > 1 and (cluster or workers > 1) and not tests:
        with closing(simulate_all(jobs, plan, options)) as results:
            sys.exit(each(jobs, lambda _: _take_next(results), _code, reporter))
    run = partial(_simulated, plan=plan, options=options, tests=tests)
    sys.exit(each(jobs, run, _code, reporter))


def _take_next(results: Iterator[Simulation | Mistakes]) -> Simulation:
    if isinstance(result := next(results), Exception):
        raise result
    return result


def _simulated(job: Job, *, plan: Plan, options: Options, tests: Path | None) -> Simulation:
    from dsmc.analyses.simulation import apply_limits, write_tests
    from dsmc.analyses.simulation import simulate as simulate_job
    from dsmc.base.frozen import replace
    from dsmc.cli.process.progress import progress

    plan, options = apply_limits(job, plan, options)
    with enforce(plan.seconds, options.limits.memory), progress(job.name or str(job.path)) as watch:
        written = tests and write_tests(
            job, plan, options.properties, tests, get_selected_formats()
        )
        simulation = simulate_job(
            job,
            plan,
            options.properties,
            watch,
            options.engine,
            minimise=options.minimise,
            parallel=options,
        )
    return replace(simulation, tests=written)


def _code(found: Simulation) -> int:
    """Runs that show nothing wrong are all that was asked for."""
    if found.surprises:
        return SURPRISE
    cause = cause_of(found.simulated.stopped)
    sampled = cause is Cause.TIME_LIMIT and found.simulated.steps > 0
    return OK if not found.simulated.stopped or sampled else LIMIT
