"""What the tables of the page can be asked for."""

from __future__ import annotations

import argparse
import re
import shutil
from pathlib import Path

from bench.peers.page import locate_page
from bench.peers.workloads import Tier


def page_parser(prog: str, description: str, epilog: str = "") -> argparse.ArgumentParser:
    """The options of every part of the page."""
    made = argparse.ArgumentParser(prog=f"python -m {prog}", description=description, epilog=epilog)
    add = made.add_argument
    add("--output", type=Path, default=locate_page(prog), help="the file to update")
    add("--only", type=_pattern, default="", help="select rows by a regular expression")
    return made


def parser(prog: str, description: str, epilog: str = "") -> argparse.ArgumentParser:
    """The options of those beside other model checkers."""
    made = page_parser(prog, description, epilog)
    add = made.add_argument
    add("--runs", type=int, default=1, help="repeat short runs and report the fastest")
    add("--limit", type=float, default=600, help="time limit per run, in seconds")
    sizes = made.add_mutually_exclusive_group()
    sizes.add_argument("--quick", action="store_true", help="small sizes only")
    sizes.add_argument("--all", action="store_true", help="all sizes")
    return made


def _pattern(text: str) -> re.Pattern[str]:
    try:
        return re.compile(text)
    except re.error as problem:
        raise argparse.ArgumentTypeError(
            f"`{text}` is not a regular expression: {problem}"
        ) from None


def runs(wanted: argparse.Namespace) -> str:
    """How often each was run."""
    return "one run of each" if wanted.runs == 1 else f"the fastest of {wanted.runs} runs"


def is_wanted(name: str, tier: Tier, wanted: argparse.Namespace) -> bool:
    """By its name, if names are given, and by its size, if sizes are."""
    if wanted.quick:
        sizes: set[Tier] = {Tier.QUICK}
    else:
        sizes = set(Tier) if wanted.all or wanted.only.pattern else {Tier.SHORT}
    return tier in sizes and wanted.only.search(name) is not None


def is_there(tool: str, *programs: str) -> bool:
    """Are the programs of a tool there?"""
    missing = [program for program in programs if not shutil.which(program)]
    if missing:
        print(f"skipping {tool}: {' and '.join(missing)} not found")
    return not missing
