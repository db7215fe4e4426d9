"""The command `dsmc manual`."""

from __future__ import annotations

import click

from dsmc.cli.options import or_mistakes


@click.command()
@click.argument("page", required=False)
@click.argument("section", required=False, default="")
def manual(page: str | None, section: str) -> None:
    """List the pages of the manual, or print one.

    Prints PAGE as Markdown, or only its SECTION, as in `dsmc manual faults partitions`. It needs no
    network. `dsmc manual brief` is one page with all that a first spec needs, to keep beside the
    editor or to give to a coding assistant.
    """
    from dsmc.cli.shipped_manual import render_index, render_page

    text = render_index() if page is None else or_mistakes(lambda: render_page(page, section))
    click.echo(text, nl=False)
