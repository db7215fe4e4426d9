"""Count the planted bugs that `dsmc drive` finds with default options: `python -m bench drive_bugs`."""

from __future__ import annotations

import copy
import gc
import itertools
import re
import shutil
import sys
import time
import tomllib
from pathlib import Path
from typing import Any, NamedTuple
from unittest import mock

import click

from bench.machine import Others, heading
from bench.page import locate_page, put, render_section, table
from dsmc.cli.commands.drive import drive
from dsmc.drive.choose import Walker
from dsmc.drive.external import api
from dsmc.drive.external.protocol import Timeouts
from dsmc.drive.length import MOST_STEPS
from dsmc.drive.tester import Effort
from dsmc.engine.outcome import Verdict
from dsmc.engine.simulate import Plan
from dsmc.frontend.compile import load

FOLDER = Path(__file__).with_name("programs")
_SEEDS = (0, 1, 2)


class Program(NamedTuple):
    """A program, the roles that it implements, and how many of its bugs each seed must find."""

    command: tuple[str, ...]
    roles: tuple[str, ...]
    required: int


class Findings(NamedTuple):
    """The bugs that were found, each with the number of its run, and the time of the test without a bug."""

    runs: dict[str, int]
    seconds: float


_PROGRAMS = {
    "orders": Program(("node", str(FOLDER / "orders.js")), ("Api", "Worker"), 24),
    "fees": Program(("node", str(FOLDER / "fees.js")), ("Bank",), 12),
    "quorum": Program(("node", str(FOLDER / "quorum.js")), ("Writer", "Replica"), 16),
    "wallet": Program((sys.executable, str(FOLDER / "wallet")), ("Api", "Relay", "Monitor"), 21),
}
_DEFAULTS: dict[Any, Any] = {option.name: option.default for option in drive.params}
_COLUMNS = ("Program", "Missed", "Seed", "Planted", "Required", "Found", "Latest run", "Seconds")
_NOTES = """The programs are in `bench/real_systems/programs/`, and `BUG=name` plants a bug. They are an order
service with a database, a queue and a remote call; fees with real amounts; a quorum write with guards; and
a wallet with an outbox and an idempotent consumer. The bugs were written for this project. They are
model-labelled, and were known while `drive` was improved, so expect a lower share on new code.

Each adapter asks for `operations` and `guards`. Each bug and seed is one test with the default options of
`dsmc drive`, except that no mismatch is minimised. The tests of a program and seed take the same runs, so
these are generated once. A bug is *found* if the verdict is a confirmed `differs`, and *latest run* is the
highest number of a run that found one. *Seconds* is the wall time of the correct program's test, which
generates the runs. The benchmark fails if that program does not conform, or if fewer bugs are found than
*required*."""


class SharedRuns:
    """Stands in for the class `Walker`. It builds one, and gives each test the runs of the first."""

    def __init__(self) -> None:
        self._walker: Walker | None = None
        self._runs: Any = None

    def __call__(self, *arguments: Any, **options: Any) -> SharedRuns:
        """Build the walker, unless an earlier test has."""
        self._walker = self._walker or Walker(*arguments, **options)
        return self

    def __getattr__(self, name: str) -> Any:
        return getattr(self._walker, name)

    def generate_runs(self, *arguments: Any) -> Any:
        """Return the runs from the first one on. Each is generated when a test first needs it."""
        assert self._walker is not None
        self._runs = self._runs or itertools.tee(self._walker.generate_runs(*arguments), 1)[0]
        return copy.copy(self._runs)


def list_bugs(program: str) -> list[str]:
    """Return the names of the bugs that a program's source can plant."""
    if (edits := FOLDER / program / "bugs.toml").exists():
        return list(tomllib.loads(edits.read_text(encoding="utf-8")))
    source = (FOLDER / f"{program}.js").read_text(encoding="utf-8")
    return list(dict.fromkeys(re.findall(r"\b(?:bug|over)\('(\w+)'", source)))


def find_bugs(program: str, bugs: list[str], seed: int) -> Findings:
    """Test the correct program, and then each of its bugs. The former has the empty name if it differs."""
    began, seconds = time.monotonic(), 0.0
    (job,) = load(FOLDER / f"{program}.dsm")
    plan = Plan(_DEFAULTS["runs"], MOST_STEPS, seed)
    timeouts = Timeouts(_DEFAULTS["start_timeout"], _DEFAULTS["step_timeout"])
    target = api.Target(_PROGRAMS[program].command, _PROGRAMS[program].roles, (), timeouts)
    demands, found = api.Demands(Effort(minimise_runs=0), False, None, finishes_work=True), {}
    with mock.patch("dsmc.drive.tester.Walker", SharedRuns()):
        for bug in ("", *bugs):
            with mock.patch.dict("os.environ", BUG=bug):
                report = api.drive(job, target, plan, lambda _: None, demands)
            seconds = seconds or time.monotonic() - began
            if report.verdict is Verdict.VIOLATED and report.is_confirmed:
                found[bug] = report.runs + 1
            elif report.verdict is not Verdict.HOLDS:
                raise click.ClickException(f"{program} with {bug or 'no bug'} has no clear verdict")
    return Findings(found, seconds)


@click.command()
@click.option("--only", default="", metavar="REGEX", help="The programs to test.")
@click.option("--output", type=Path, default=locate_page("drive_bugs"))
def main(only: str, output: Path) -> None:
    """Update the results page, and fail if a seed finds too few bugs."""
    if not shutil.which("node"):
        click.echo("skipped: `node` is not on the PATH")
        return
    gc.set_threshold(500_000)  # as the command line does
    others, rows, totals, failed = Others(), [], dict.fromkeys(_SEEDS, 0), []
    programs = [program for program in _PROGRAMS if re.search(only, program)]
    for seed in _SEEDS:
        for program in programs:
            required = _PROGRAMS[program].required
            bugs = list_bugs(program)
            found, seconds = find_bugs(program, bugs, seed)
            if "" in found:
                raise click.ClickException(f"the correct {program} differs")
            missed = ", ".join(f"`{bug}`" for bug in bugs if bug not in found)
            totals[seed] += len(found)
            counts = (seed, len(bugs), required, len(found), max(found.values(), default=0))
            rows.append([program, missed, *map(str, counts), f"{seconds:.0f}"])
            if len(found) < required:
                failed.append(f"{program} with seed {seed}")
            click.echo("  ".join(rows[-1]))
    planted = sum(len(list_bugs(program)) for program in programs)
    summary = ", ".join(f"{count} with seed {seed}" for seed, count in totals.items())
    body = [f"Found, of {planted} bugs: {summary}.", "", *table(_COLUMNS, rows, texts=2)]
    put(
        output,
        render_section("Bugs that `drive` finds", [*heading(None), str(others)], body, _NOTES),
    )
    if failed:
        raise click.ClickException(f"too few bugs were found: {', '.join(failed)}")
