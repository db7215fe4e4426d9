"""The command-line options that the benchmarks share."""

from __future__ import annotations

import argparse
import re
from pathlib import Path

from bench.page import locate_page


def page_parser(prog: str, description: str, epilog: str = "") -> argparse.ArgumentParser:
    """The options of every part of the page."""
    made = argparse.ArgumentParser(description=description, epilog=epilog)
    add = made.add_argument
    add("--output", type=Path, default=locate_page(prog), help="the file to update")
    add("--only", type=_pattern, default="", help="select rows by a regular expression")
    return made


def _pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as problem:
        raise argparse.ArgumentTypeError(
            f"`{text}` is not a regular expression: {problem}"
        ) from None
