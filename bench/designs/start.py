"""`python -m bench start`: measure how long the small designs of the README take from text to verdict."""

from __future__ import annotations

import sys
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench import ROOT
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import MAIN_PAGE, digits, put, render_section, table
from bench.processes import CHECK, invoke, run

#: The designs whose pictures the README links to. Each has the models `bug` and `fixed`.
DESIGNS = ("causal_chat", "atomic_commit", "trip_saga", "quorum_reads", "write_skew", "redo_log")
_ROUNDS = 3
_LIMIT_SECONDS = 60
_NOTES = """\
* The first two rows are the start of Python and of dsmc. The others check a model in `models/guide/`.
* The *first run* starts with an empty cache. The *second run* finds the verdicts of the first there."""


class Timing(NamedTuple):
    """The seconds that a command takes with an empty cache, and when it is repeated."""

    first: float
    second: float


def list_commands() -> dict[str, list[str]]:
    """Return the command of each row, by the row's name."""
    commands = {
        "`python -c pass`": [sys.executable, "-c", "pass"],
        "`dsmc --version`": [*invoke(), "--version"],
    }
    for design in DESIGNS:
        for model in ("bug", "fixed"):
            path = f"models/guide/{design}.dsm"
            commands[f"{design}, {model}"] = [*CHECK, path, "--model", model]
    return commands


def time_command(command: list[str], cache: str) -> float:
    """Return the wall time of a command, and exit if it fails, as after an unexpected verdict."""
    process = run(command, ROOT, _LIMIT_SECONDS, DSMC_CACHE=cache)
    if process.code:
        sys.exit(f"`{' '.join(command)}` failed:\n{process.text}")
    return process.seconds


def measure(command: list[str]) -> Timing:
    """Run a command twice with a new cache, in several rounds, and return the medians."""
    first_runs, second_runs = [], []
    for _ in range(_ROUNDS):
        with TemporaryDirectory(prefix="bench-") as cache:
            first_runs.append(time_command(command, cache))
            second_runs.append(time_command(command, cache))
    return Timing(median(first_runs), median(second_runs))


def main() -> None:
    """Measure the selected rows, and update the results page."""
    parser = page_parser("start", "Measure default checks of small designs.")
    parser.set_defaults(output=MAIN_PAGE)
    args = parser.parse_args()
    commands = {name: each for name, each in list_commands().items() if args.only.search(name)}
    if not commands:
        sys.exit("no row matches the selection")

    background_load = Others()
    rows = []
    for name, command in commands.items():
        timing = measure(command)
        rows.append([name, digits(timing.first), digits(timing.second)])
        print("  ".join(rows[-1]), flush=True)

    method = [*heading(None), f"the median of {_ROUNDS} runs; {background_load}"]
    body = table(["check", "first run, seconds", "second run, seconds"], rows)
    put(args.output, render_section("Small designs", method, body, _NOTES))
