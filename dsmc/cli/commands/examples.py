"""`examples`"""

from __future__ import annotations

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
    from dsmc.cli.shipped_examples import copy_examples, list_commands, list_names, render_list

    if names or every:
        chosen = [*names, *list_names()] if every else list(names)
        target = folder or Path()
        files = or_mistakes(lambda: copy_examples(chosen, target))
        for path, is_new in files.items():
            click.echo(f"Wrote {path}" if is_new else f"{path} is already there")
        for command in list_commands(files, target):
            click.echo(f"Try, in {folder}: {command}" if folder else f"Try: {command}")
    elif folder is not None:
        raise click.UsageError("--to needs the name of an example, or --all")
    else:
        click.echo(f"{render_list()}\nCopy one with: dsmc examples NAME")
        click.echo("etcd_election comes with logs, and quorum_reads with a recorded history.")
