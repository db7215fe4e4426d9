"""Keeps the standard output of `--json` for the JSON document alone.

Libraries print too: Ray announces a restarted worker, from a thread or from native code. So everything that
is written to standard output goes to standard error instead, except through `print_json`.
"""

from __future__ import annotations

import sys
from contextlib import redirect_stdout
from typing import TextIO

import click

from dsmc.cli.process.streams import detach_output

#: The key under which the command's context has the stream for the document.
_STREAM = "dsmc.json_stream"


def reserve_standard_output(context: click.Context) -> None:
    """Send all output of the current command to standard error, except that of `print_json`."""
    context.meta[_STREAM] = detach_output()
    context.find_root().with_resource(redirect_stdout(sys.stderr))


def print_json(document: str) -> None:
    """Print the JSON document of the current command, with a final newline."""
    context = click.get_current_context(silent=True)
    stream: TextIO | None = context.meta.get(_STREAM) if context else None
    click.echo(document.removesuffix("\n"), file=stream)
