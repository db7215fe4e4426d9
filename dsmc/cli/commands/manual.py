"""The command `dsmc manual`."""

from __future__ import annotations

import click

from dsmc.cli.options import or_mistakes


@click.command()
@click.argument("page", required=False)
@click.argument("section", required=False, default="")
def manual(page: str | None, section: str) -> None:
    """Print the index of the manual, or one of its pages.

    Prints PAGE as Markdown, or only its SECTION, as in `dsmc manual faults partitions`. It needs no
    network. `dsmc manual brief` has what a first spec needs, to keep beside the editor or
    to give to a coding assistant.
    """
    from dsmc.cli.shipped_manual import INDEX, render_page

    text = or_mistakes(lambda: render_page(INDEX if page is None else page, section))
    click.echo(text, nl=False)
