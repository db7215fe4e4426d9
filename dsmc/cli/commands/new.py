"""`new`"""

from __future__ import annotations

import sys
from pathlib import Path

import click

from dsmc.cli.options import (
    MISTAKE,
)


@click.command()
@click.argument("name")
def new(name: str) -> None:
    """Create NAME.dsm, a commented starter spec."""
    from dsmc.base.files import write_file
    from dsmc.base.source import Source
    from dsmc.cli.starter import starter
    from dsmc.frontend.syntax.parser import parse

    path = Path(f"{name}.dsm")
    if name.endswith(".dsm") and Path(name).parent.is_dir():
        path = Path(name)
        name = path.stem.replace("-", "_")
    text = starter(name)
    if not name.isidentifier() or parse(Source(name, text)).problems:  # a word of the language
        help = "use letters, digits and _, and avoid keywords"
        click.echo(f"error[D706]: `{name}` is not a name: {help}", err=True)
        sys.exit(MISTAKE)
    if path.exists() or path.is_symlink():
        click.echo(f"error[D706]: `{path}` already exists", err=True)
        sys.exit(MISTAKE)
    write_file(path, text)
    click.echo(f"Wrote {path}. Try: dsmc check {path}")
