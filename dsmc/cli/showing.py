"""`lower`, `graph` and `explain`: commands that show something"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any

import click

from dsmc.cli.encoding import use_utf8
from dsmc.cli.options import (
    LIMIT,
    MAX_MEMORY,
    MAX_TIME,
    MISTAKE,
    OK,
    models,
    or_mistakes,
    single_option,
    take_first,
)

if TYPE_CHECKING:
    from dsmc.ir.system import System


@click.command()
@models
@click.option(
    "--to", type=click.Choice(["core", "python", "c"]), default="core", show_default=True,
    help="Print the core transition system, or the Python or C code generated from it.",
)  # fmt: skip
def lower(jobs: Sequence[Any], to: str) -> None:
    """Print the transition system that a spec compiles to."""
    from dsmc.checker.api import compile_job

    click.echo(or_mistakes(lambda: _LOWERED[to](compile_job(take_first(jobs)))), nl=False)


def _core(system: System) -> str:
    from dsmc.ir.print import print_system

    return print_system(system)


def _python(system: System) -> str:
    from dsmc.backends.python.machine import PythonMachine

    return PythonMachine(system).source + "\n"


def _c(system: System) -> str:
    """Without the headers that every such file begins with."""
    from dsmc.backends.c.codegen.generate import generate
    from dsmc.backends.c.codegen.layout import Layout

    text = generate(system, Layout(system))
    return text[text.index("/* The system `") :]


_LOWERED: dict[str, Callable[[System], str]] = {"core": _core, "python": _python, "c": _c}


@click.command()
@models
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
    default=200,
    show_default=True,
    metavar="N",
    help="Draw at most N states.",
)
@click.option(
    "--out",
    type=click.Path(path_type=Path, dir_okay=False),
    metavar="FILE",
    help="Output file: .dot, .svg, .png or .pdf. Default: DOT on standard output.",
)
@MAX_TIME
@MAX_MEMORY
def graph(
    jobs: Sequence[Any], property_: str | None, max_states: int, out: Path | None, **_limits: object
) -> None:
    """Draw the state graph of a small model."""
    from dsmc.analyses.state_graph import check_suffix, draw, write_drawing

    def drawn() -> Any:
        check_suffix(out)
        return draw(take_first(jobs), property_, max_states)

    drawing = or_mistakes(drawn)
    if drawing.note:
        click.echo(drawing.note, err=True)
    if out is None:
        use_utf8()
        click.echo(drawing.dot, nl=False)
    else:
        click.echo(write_drawing(drawing, out), err=True)
    sys.exit(LIMIT if drawing.note else OK)


@click.command()
@click.argument("code")
def explain(code: str) -> None:
    """Explain an error or warning code, such as D201."""
    from dsmc.base.diagnostics import did_you_mean
    from dsmc.base.diagnostics.codes import CODES, page

    wanted = code.strip().upper()
    wanted = wanted if wanted.startswith("D") else f"D{wanted}"
    if wanted not in CODES:
        hint = did_you_mean(wanted, CODES) or "Codes appear in brackets, as in `error[D201]`."
        click.echo(f"Unknown diagnostic code {code}. {hint}".rstrip(), err=True)
        sys.exit(MISTAKE)
    click.echo(page(wanted), nl=False)
