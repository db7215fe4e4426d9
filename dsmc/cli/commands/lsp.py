"""`lsp`"""

from __future__ import annotations

import click

from dsmc.cli.options import or_mistakes


@click.command()
@click.option("--stdio", is_flag=True, expose_value=False, help="Ignored; some editors pass it.")
def lsp() -> None:
    """Run the language server for editors.

    It speaks the Language Server Protocol on standard input and output, and needs the `lsp` extra.
    """
    or_mistakes(_require_pygls)
    from dsmc.base.interpreter import raise_interpreter_limits
    from dsmc.cli.lsp.connection import serve
    from dsmc.cli.lsp.server import server

    raise_interpreter_limits()
    serve(server)


def _require_pygls() -> None:
    from dsmc.base.diagnostics import Diagnostic, Mistakes
    from dsmc.base.extras import suggest_extra
    from dsmc.base.source import NOWHERE

    try:
        import pygls.lsp.server  # noqa: F401 - absent from pygls 1
    except ImportError:
        message = "`dsmc lsp` needs pygls 2 or later"
        raise Mistakes((Diagnostic("D732", message, NOWHERE, help=suggest_extra("lsp")),)) from None
