"""The option `--watch`, and what cannot be combined with it."""

from __future__ import annotations

import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

import click

from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.source import NOWHERE
from dsmc.cli.options import ARGUMENTS, MISTAKE, complain

FLAG = "--watch"
WATCH = click.option(
    FLAG,
    is_flag=True,
    is_eager=True,  # `--json` needs to know of it
    help="Check again whenever a spec or model is saved.",
)
#: By parameter name: why the option does not suit a check that is repeated, and what to do instead.
_CONFLICTS = {
    "open": (
        "each save would open another page",
        "write the page with `--html FILE`, and reload it",
    ),
    "save_scenarios": ("each save would add files", "save the scenarios with a plain check"),
    "checkpoint": ("a save makes the checkpoint useless", "run a long check without `--watch`"),
    "cluster": ("each save would connect to Ray again", "run a long check without `--watch`"),
}


def start_watching(files: Sequence[Path], out: Path | None, max_memory: int | None) -> int:
    """Repeat the current command after each save, until Ctrl-C. Return the exit code."""
    context = click.get_current_context()
    if errors := tuple(_find_errors(context, files)):
        complain(Mistakes(errors))
        return MISTAKE
    from dsmc.cli.watch.loop import watch

    arguments = [argument for argument in context.meta[ARGUMENTS] if argument != FLAG]
    return watch(arguments, files, out, max_memory)


def is_watching() -> bool:
    """Whether this process only watches files, and leaves the checks to other processes."""
    return sys.argv[1:2] == ["check"] and FLAG in sys.argv


def _find_errors(context: click.Context, files: Sequence[Path]) -> Iterator[Diagnostic]:
    for name, (reason, help) in _CONFLICTS.items():
        if context.get_parameter_source(name) is click.core.ParameterSource.COMMANDLINE:
            message = f"`--watch` cannot be combined with `--{name.replace('_', '-')}`: {reason}"
            yield Diagnostic("D733", message, NOWHERE, "", help)
    for file in files:
        if os.path.exists(file) and not os.path.isfile(file):  # noqa: PTH110, PTH113 - never raise
            message = f"`{file}` cannot be watched, because it is not a regular file"
            yield Diagnostic("D733", message, NOWHERE, "", "name the `.dsm` files to check")
