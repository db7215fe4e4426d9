"""`lower`"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING

import click

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE
from dsmc.cli.options import (
    one_model,
    or_mistakes,
    take_first,
)

if TYPE_CHECKING:
    from dsmc.frontend.project import Job
    from dsmc.ir.system import System


@click.command()
@one_model
@click.option(
    "--to", type=click.Choice(["core", "python", "c"]), default="core", show_default=True,
    help="Print the core transition system, or the Python or C code generated from it.",
)  # fmt: skip
def lower(jobs: Sequence[Job], to: str) -> None:
    """Print the transition system that a spec compiles to."""
    from dsmc.checker.api import compile_job

    click.echo(or_mistakes(lambda: _LOWERED[to](compile_job(take_first(jobs)))), nl=False)


def _render_core(system: System) -> str:
    from dsmc.ir.print import print_system

    return print_system(system)


def _render_python(system: System) -> str:
    from dsmc.backends.python.machine import PythonMachine

    return PythonMachine(system).source + "\n"


def _render_c(system: System) -> str:
    """Return the generated C, without the headers that every such file begins with."""
    from dsmc.backends.c.codegen.generate import generate
    from dsmc.backends.c.codegen.layout import Layout
    from dsmc.backends.c.codegen.support import UnrepresentableError
    from dsmc.backends.choices import check_listed

    check_listed(system)
    try:
        text = generate(system, Layout(system))
    except UnrepresentableError as error:
        message = f"the C engine cannot run this spec: {error}"
        raise Mistakes((Diagnostic("D721", message, NOWHERE, help="use `--to python`"),)) from None
    return text[text.index("/* The system `") :]


_LOWERED: dict[str, Callable[[System], str]] = {
    "core": _render_core,
    "python": _render_python,
    "c": _render_c,
}
