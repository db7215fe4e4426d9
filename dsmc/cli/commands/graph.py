"""`graph`"""

from __future__ import annotations

import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click

from dsmc.cli.options import (
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    OK,
    THREADS,
    one_model,
    or_mistakes,
    single_option,
    take_first,
)

if TYPE_CHECKING:
    from dsmc.analyses.state_graph import Drawing
    from dsmc.checker.options import Options
    from dsmc.frontend.project import Job


@click.command()
@one_model
@click.option(
    "--roles", is_flag=True, help="Draw the roles and components, with their messages and calls."
)
@click.option(
    "--variable",
    "variables",
    multiple=True,
    metavar="ROLE.NAME",
    help="Draw the state machine of this variable. Repeatable, for variables of one role.",
)
@single_option(
    "--property",
    "-p",
    "property_",
    metavar="NAME",
    help="Highlight this property's counterexample or witness.",
)
@click.option(
    "--max-states",
    type=click.IntRange(1),
    metavar="N",
    help="Draw at most N states (default: 200). With --variable, search at most N (default: all).",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Output file: .dot, .svg, .png or .pdf. Default: DOT on standard output.",
)
@MAX_TIME
@MAX_MEMORY
@THREADS
def graph(
    jobs: Sequence[Job],
    property_: str | None,
    max_states: int | None,
    out: Path | None,
    roles: bool,
    variables: tuple[str, ...],
    max_time: float | None,
    max_memory: int | None,
    threads: int,
) -> None:
    """Draw the roles, a state machine, or all states.

    Without --roles or --variable, it draws the whole state graph, which suits only a small model.
    """
    from dsmc.analyses.state_graph import MAX_STATES, check_suffix, draw, save_drawing
    from dsmc.checker.options import Options
    from dsmc.engine.outcome import Limits

    views = {"--roles": roles, "--variable": variables, "--property": property_}
    given = [flag for flag, value in views.items() if value]
    if len(given) > 1:
        raise click.UsageError(f"{given[0]} cannot be combined with {given[1]}.")
    if roles and max_states:
        raise click.UsageError("--roles runs no search, so --max-states has no effect.")

    def drawn() -> Drawing:
        check_suffix(out)
        job = take_first(jobs)
        if roles:
            return _draw_roles(job)
        if variables:
            options = Options(limits=Limits(max_states, max_time, max_memory), threads=threads)
            return _draw_state_machine(job, variables, options)
        return draw(job, property_, max_states or MAX_STATES)

    began = time.monotonic()
    drawing = or_mistakes(drawn)
    if drawing.note:
        click.echo(drawing.note, err=True)
    if out is None:
        click.echo(drawing.dot, nl=False)
    else:
        seconds_left = None if max_time is None else max_time - (time.monotonic() - began)
        written = save_drawing(drawing, out, seconds_left, max_memory)
        click.echo(written.message, err=True)
        if written.is_stopped:
            sys.exit(LIMIT)
    sys.exit(LIMIT if drawing.note else OK)


def _draw_roles(job: Job) -> Drawing:
    from dsmc.analyses.state_graph import Drawing
    from dsmc.analyses.views.dot import render_roles
    from dsmc.analyses.views.roles import find_architecture

    return Drawing(render_roles(find_architecture(job)), note="")


def _draw_state_machine(job: Job, variables: Sequence[str], options: Options) -> Drawing:
    from dsmc.analyses.state_graph import Drawing
    from dsmc.analyses.views.dot import describe_gaps, render_state_machine
    from dsmc.analyses.views.state_machine import find_state_machine
    from dsmc.cli.process.progress import progress

    names = [name.strip() for value in variables for name in value.split(",")]
    with progress(job.name or str(job.path)) as watch:
        machine = find_state_machine(job, names, options, watch)
    return Drawing(render_state_machine(machine), note=describe_gaps(machine))
