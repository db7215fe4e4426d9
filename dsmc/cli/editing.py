"""`examples` and `lsp`: commands that help to write a spec."""

from __future__ import annotations

import os
import sys
from pathlib import Path

import click

from dsmc.cli.options import or_mistakes


@click.command()
@click.argument("names", nargs=-1)
@click.option("--all", "every", is_flag=True, help="Copy every example.")
@click.option(
    "--to",
    "folder",
    type=click.Path(path_type=Path, file_okay=False),
    metavar="DIR",
    help="Copy into DIR instead of the current directory.",
)
def examples(names: tuple[str, ...], every: bool, folder: Path | None) -> None:
    """List or copy the example protocols.

    Each of NAMES is copied into specs/, with the specs that it imports, and its models into models/.
    Existing files are never overwritten.
    """
    from dsmc.cli.shipped_examples import copy_examples, list_names, render_list

    if names or every:
        chosen, target = [*names, *(list_names() if every else ())], folder or Path()
        for path in or_mistakes(lambda: copy_examples(chosen, target)):
            click.echo(f"Wrote {path}")
        click.echo(f"Try: dsmc test {target / 'models'}")
    elif folder is not None:
        raise click.UsageError("--to needs the name of an example, or --all")
    else:
        click.echo(f"{render_list()}\nCopy one with: dsmc examples NAME")


@click.command("lsp")
@click.option("--stdio", is_flag=True, expose_value=False, help="Ignored; some editors pass it.")
def serve_lsp() -> None:
    """Run the language server for editors.

    It speaks the Language Server Protocol on standard input and output, and needs the `lsp` extra.
    """
    or_mistakes(_require_pygls)
    from dsmc.base.interpreter import raise_interpreter_limits
    from dsmc.cli.lsp.server import server

    raise_interpreter_limits()
    with os.fdopen(os.dup(sys.stdout.fileno()), "wb") as output:  # pygls closes it at `exit`
        server.start_io(stdout=output)
    sys.exit(0 if server.is_shut_down else 1)  # as the protocol prescribes


def _require_pygls() -> None:
    from dsmc.base.diagnostics import Diagnostic, Mistakes
    from dsmc.base.source import NOWHERE

    try:
        import pygls.lsp.server  # noqa: F401 - absent from pygls 1
    except ImportError:
        message, help = "`dsmc lsp` needs pygls 2 or later", "pip install 'pygls>=2'"
        raise Mistakes((Diagnostic("D732", message, NOWHERE, help=help),)) from None
