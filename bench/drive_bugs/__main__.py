"""Count the planted bugs that `dsmc drive` finds with default options: `python -m bench.drive_bugs`."""

from __future__ import annotations

import copy
import itertools
import re
import shutil
from pathlib import Path
from typing import Any
from unittest import mock

import click

from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table
from dsmc.analyses.testgen.choose import Walker
from dsmc.analyses.testgen.external import api
from dsmc.analyses.testgen.external.protocol import Timeouts
from dsmc.analyses.testgen.tester import Effort
from dsmc.cli.commands.drive import drive
from dsmc.engine.outcome import Verdict
from dsmc.engine.simulate import Plan
from dsmc.frontend.compile import load

FOLDER = Path(__file__).parent
LEAST_FOUND = 49
_SEEDS = (0, 1, 2)
#: The roles that each program implements.
_ROLES = {"orders": ("Api", "Worker"), "fees": ("Bank",), "quorum": ("Writer", "Replica")}
_DEFAULTS: dict[Any, Any] = {option.name: option.default for option in drive.params}
_COLUMNS = ("Program", "Missed", "Seed", "Planted", "Found", "Latest run")
_NOTES = f"""The programs are in `bench/drive_bugs/`, and `BUG=name` plants a bug. They are an order
service with a database, a queue and a remote call; fees with real amounts; and a quorum write with guards.
The bugs were written for this project, and aimed at weak spots of release 0.5.0. They are model-labelled,
and were known while `drive` was improved, so expect a lower share on new code.

Each adapter asks for `operations` and `guards`. Each bug and seed is one test with the default options of
`dsmc drive`, except that no mismatch is minimised. The tests of a program and seed take the same runs, so
these are generated once. A bug is *found* if the verdict is a confirmed `differs`, and *latest run* is the
highest number of a run that found one. The benchmark fails if a seed finds fewer than {LEAST_FOUND} bugs,
or if a correct program does not conform with the first seed."""


class SharedRuns:
    """Stands in for the class `Walker`. It builds one, and gives each test the runs of the first."""

    def __init__(self) -> None:
        self._walker: Walker | None = None
        self._runs: Any = None

    def __call__(self, *arguments: Any) -> SharedRuns:
        """Build the walker, unless an earlier test has."""
        self._walker = self._walker or Walker(*arguments)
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
    source = (FOLDER / f"{program}.js").read_text(encoding="utf-8")
    return list(dict.fromkeys(re.findall(r"\b(?:bug|over)\('(\w+)'", source)))


def find_bugs(program: str, bugs: list[str], seed: int) -> dict[str, int]:
    """Return the bugs that are found, each with the number of its run. The empty name plants none."""
    (job,) = load(FOLDER / f"{program}.dsm")
    plan = Plan(_DEFAULTS["runs"], _DEFAULTS["depth"], seed)
    timeouts = Timeouts(_DEFAULTS["start_timeout"], _DEFAULTS["step_timeout"])
    target = api.Target(("node", str(FOLDER / f"{program}.js")), _ROLES[program], (), timeouts)
    demands, found = api.Demands(Effort(minimise_runs=0), False, None), {}
    with mock.patch("dsmc.analyses.testgen.tester.Walker", SharedRuns()):
        for bug in bugs:
            with mock.patch.dict("os.environ", BUG=bug):
                report = api.drive(job, target, plan, lambda _: None, demands)
            if report.verdict is Verdict.VIOLATED and report.is_confirmed:
                found[bug] = report.runs + 1
            elif report.verdict is not Verdict.HOLDS:
                raise click.ClickException(f"{program} with {bug or 'no bug'} has no clear verdict")
    return found


@click.command()
@click.option("--output", type=Path, default=FOLDER / "RESULTS.md")
def main(output: Path) -> None:
    """Update the results page, and fail if a seed finds too few bugs."""
    if not shutil.which("node"):
        click.echo("skipped: `node` is not on the PATH")
        return
    others, rows, totals = Others(), [], dict.fromkeys(_SEEDS, 0)
    for seed in _SEEDS:
        for program in _ROLES:
            bugs = list_bugs(program)
            found = find_bugs(program, [""] * (seed == _SEEDS[0]) + bugs, seed)
            if "" in found:
                raise click.ClickException(f"the correct {program} differs")
            missed = ", ".join(f"`{bug}`" for bug in bugs if bug not in found)
            totals[seed] += len(found)
            counts = (seed, len(bugs), len(found), max(found.values(), default=0))
            rows.append([program, missed, *map(str, counts)])
            click.echo("  ".join(rows[-1]))
    planted = sum(len(list_bugs(program)) for program in _ROLES)
    summary = ", ".join(f"{count} with seed {seed}" for seed, count in totals.items())
    body = [f"Found, of {planted} bugs: {summary}.", "", *table(_COLUMNS, rows, texts=2)]
    put(
        output,
        render_section("Bugs that `drive` finds", [*heading(None), str(others)], body, _NOTES),
    )
    if min(totals.values()) < LEAST_FOUND:
        raise click.ClickException(f"too few bugs were found: {summary}")


if __name__ == "__main__":
    main()
