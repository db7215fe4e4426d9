"""Help pages whose options are arranged in sections."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any

import click


class SectionedCommand(click.Command):
    """A command with `sections`, which map each heading to its options, separated by spaces."""

    def __init__(self, *args: Any, sections: Mapping[str, str], **kwargs: Any) -> None:
        super().__init__(*args, **kwargs)
        self.sections = sections

    def format_options(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        """Write one list per section."""
        for heading, rows in list_options(ctx).items():
            with formatter.section(heading):
                formatter.write_dl(rows, col_max=24)


def list_options(context: click.Context) -> dict[str, list[tuple[str, str]]]:
    """Return the usage and description of each option of a command, by heading."""
    command = context.command
    rows = {
        next((name for name in param.opts if name.startswith("--")), param.opts[0]): row
        for param in command.get_params(context)
        if isinstance(param, click.Option) and (row := param.get_help_record(context))
    }
    sections = command.sections if isinstance(command, SectionedCommand) else {}
    found = {heading: [*map(rows.pop, names.split())] for heading, names in sections.items()}
    if rows:
        found["Other options" if sections else "Options"] = list(rows.values())
    return found
