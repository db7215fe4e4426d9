"""The options `--detail` and `--quiet`, which say how much of a result to show."""

from __future__ import annotations

import shutil
import sys
from typing import TYPE_CHECKING

import click

from dsmc.traces.formats import Detail

if TYPE_CHECKING:
    from dsmc.reports.text import TextOptions


def _store(context: click.Context, option: click.Parameter, value: object) -> None:
    context.meta[f"{__name__}.{option.name}"] = value


DETAIL = click.option(
    "--detail",
    type=click.Choice([level.value for level in Detail]),
    default=Detail.NORMAL.value,
    expose_value=False,
    callback=_store,
    help="How much to show: brief runs for a design document, normal (default), or full with every"
    " step, every cause and the details of the search.",
)
QUIET = click.option(
    "--quiet",
    "-q",
    is_flag=True,
    expose_value=False,
    callback=_store,
    help="Print only verdicts, the headlines of counterexamples, and warnings.",
)


def _get_stored(name: str) -> object:
    context = click.get_current_context(silent=True)
    return context.meta.get(f"{__name__}.{name}") if context else None


def get_detail() -> Detail:
    """Return the level of detail of the current command."""
    return Detail(str(_get_stored("detail") or Detail.NORMAL))


def get_text_options() -> TextOptions:
    """Return how the current command prints its reports."""
    from dsmc.reports.text import TextOptions

    # The pseudo-terminal of a CI job may have no width. Its lines stay whole, as in a pipe.
    columns = shutil.get_terminal_size(fallback=(0, 0)).columns
    width = columns if columns and sys.stdout.isatty() else None
    return TextOptions(get_detail(), bool(_get_stored("quiet")), width)
