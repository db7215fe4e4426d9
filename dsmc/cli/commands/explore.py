"""`explore`"""

from __future__ import annotations

from pathlib import Path

import click

from dsmc.cli.options import (
    DEFINE,
    FAULTS,
    FILE,
    chosen,
    max_time,
    or_mistakes,
    single_option,
)


@click.command()
@FILE
@single_option("--model", "-m", metavar="NAME", help="Start with this model.")
@DEFINE
@FAULTS
@max_time("Time limit for the check that runs after each save.", default=30)
@click.option(
    "--port",
    type=click.IntRange(0, 65535),
    default=0,
    metavar="N",
    help="Port on 127.0.0.1. Default: any free port.",
)
@click.option("--open/--no-open", "opens", default=True, help="Open the browser (the default).")
def explore(
    file: Path,
    model: str | None,
    define: tuple[str, ...],
    faults: str | None,
    max_time: float,
    port: int,
    opens: bool,
) -> None:
    """Run a spec step by step in the browser.

    Choose steps and faults, branch from a counterexample, evaluate expressions, and see why a guard
    is false. The page reloads when the spec is saved. Needs the `explore` extra.
    """
    from dsmc.base.diagnostics import Mistakes
    from dsmc.base.extras import suggest_extra
    from dsmc.cli.viewer.workspace import Workspace
    from dsmc.frontend.project import Overrides

    try:
        from dsmc.cli.viewer.server import serve
    except ModuleNotFoundError as error:
        message = f"the explorer needs {error.name}; {suggest_extra('explore')}"
        raise click.UsageError(message) from None
    overrides = Overrides(define, faults)

    def check_arguments() -> None:
        """Errors inside a file are shown in the page, where they can be fixed without a restart."""
        try:
            chosen(file, [model] if model else [], overrides)
        except Mistakes as errors:
            if not all(Path(d.span.source.name).is_file() for d in errors.diagnostics):
                raise

    or_mistakes(check_arguments)
    serve(Workspace(file, model or "", overrides), port, max_time, opens=opens)
