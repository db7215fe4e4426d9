"""`fmt`"""

from __future__ import annotations

import sys
from collections.abc import Iterable
from pathlib import Path

import click

from dsmc.cli.options import (
    MISTAKE,
    OK,
    SURPRISE,
    complain,
    worst,
)
from dsmc.cli.process.streams import print_verbatim


@click.command()
@click.argument("paths", nargs=-1, required=True, type=click.Path(path_type=Path))
@click.option(
    "--check",
    "only_check",
    is_flag=True,
    help="Write nothing; exit with 1 if a file needs formatting.",
)
def fmt(paths: tuple[Path, ...], only_check: bool) -> None:
    """Format specs and models in place. `-` reads standard input."""
    from dsmc.base.diagnostics import Mistakes

    codes = [OK]
    for path in _dsm_files(paths):
        try:
            codes.append(_format_file(path, only_check=only_check))
        except Mistakes as mistakes:
            complain(mistakes)
            codes.append(MISTAKE)
    sys.exit(worst(codes))


def _format_file(path: Path, *, only_check: bool) -> int:
    """Format one file, keeping its line ends and its encoding. Raises `Mistakes`."""
    from dsmc.base.files import write_named_file
    from dsmc.base.text import decode_text, encode_like
    from dsmc.frontend.syntax.format import format_source

    is_stdin = str(path) == "-"
    name = "standard input" if is_stdin else str(path)
    data, text = _read(path)
    formatted = format_source(name, text)
    changed = formatted != text
    if only_check:
        if changed:
            click.echo(f"would change {name}")
        return SURPRISE if changed else OK
    original = decode_text(data)
    if 2 * original.count("\r\n") > original.count("\n"):
        formatted = formatted.replace("\n", "\r\n")
    result = encode_like(data, formatted)
    if is_stdin or not path.is_file():  # a pipe cannot be rewritten
        with print_verbatim():
            click.echo(result, nl=False)
    elif changed:
        write_named_file(path, result)
        click.echo(f"changed {name}")
    return OK


def _dsm_files(paths: Iterable[Path]) -> list[Path]:
    from dsmc.base.files import find_specs

    return [file for path in paths for file in (find_specs(path) if path.is_dir() else [path])]


def _read(path: Path) -> tuple[bytes, str]:
    """Return the bytes and the text of a file or of standard input. Raises `Mistakes`."""
    from dsmc.base.diagnostics import Mistakes, Problems
    from dsmc.base.source import NOWHERE, decode
    from dsmc.frontend.project import report_read_errors

    problems = Problems()
    with report_read_errors(path, NOWHERE, problems):
        data = sys.stdin.buffer.read() if str(path) == "-" else path.read_bytes()
        return data, decode(data)
    raise Mistakes(problems.sorted())
