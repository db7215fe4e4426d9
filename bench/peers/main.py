"""`python -m bench peers`: measure, write the table, and fail if a tool found something else."""

from __future__ import annotations

import argparse
import os
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path

from bench.machine import Others, heading
from bench.page import MAIN_PAGE, put
from bench.peers.by_hand import ByHand
from bench.peers.dsmc_check import Dsmc, offers
from bench.peers.measuring import filled, is_there, is_wanted, parser, runs
from bench.peers.rumur import Rumur
from bench.peers.spin import Spin
from bench.peers.table import Row, is_wrong, render
from bench.peers.tlc import Tlc
from bench.peers.tools import Tool
from bench.peers.workloads import workloads


def main() -> None:
    """Measure what was asked for; the page is there from the first row on."""
    wanted = _arguments()
    chosen = [w for w in workloads() if is_wanted(w.name, w.size.tier, wanted)]
    if not chosen:
        sys.exit("no row matches the selection")
    tools, others, rows = list(_tools(wanted)), Others(), list[Row]()
    for workload, best in filled(chosen, tools, wanted):
        rows.append(Row(workload, best))
        lines = [*heading(_path("TLC_JAR")), f"{runs(wanted)}; {others}"]
        put(wanted.output, render(lines, tools, rows))
    print(f"wrote {wanted.output}")
    sys.exit(any(is_wrong(row, tools) for row in rows))


def _arguments() -> argparse.Namespace:
    options = parser(
        "peers",
        "Compare dsmc with SPIN, Rumur, TLC and a special-purpose C program.",
        "TLC needs the variables TLC_JAR (tla2tools.jar) and EXAMPLES (a checkout of the "
        "TLA+ Examples); the other tools are found on PATH. With --all, Rumur and TLC also run "
        "with two threads.",
    )
    options.set_defaults(output=MAIN_PAGE)
    return options.parse_args()


# ---------------------------------------------------------------- which tools


def _tools(wanted: argparse.Namespace) -> Iterator[Tool]:
    yield Dsmc(1)
    if offers("--threads"):
        yield Dsmc(2)
    yield Dsmc(None)
    threads = (1, 2) if wanted.all else (1,)
    if is_there("SPIN", "spin", "gcc"):
        yield Spin()
    if is_there("rumur", "rumur", "gcc"):
        yield from (Rumur(n) for n in threads)
    yield from _tlc(threads)
    if is_there("the custom C search", "gcc"):
        yield ByHand()


def _tlc(threads: Sequence[int]) -> Iterator[Tool]:
    jar, examples = _path("TLC_JAR"), _path("EXAMPLES")
    if not jar or not examples:
        print("skipping TLC: TLC_JAR and EXAMPLES must both be set")
    elif is_there("TLC", "java"):
        yield from (Tlc(jar, examples, n) for n in threads)


def _path(variable: str) -> Path | None:
    value = os.environ.get(variable)
    return Path(value).resolve() if value else None
