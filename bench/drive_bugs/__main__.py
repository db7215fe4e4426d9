"""Count the planted bugs that `dsmc drive` finds with default options: `python -m bench.drive_bugs`."""

from __future__ import annotations

import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path
from typing import NamedTuple

import click

from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table

FOLDER = Path(__file__).parent
LEAST_FOUND = 49
_SEEDS = (0, 1, 2)
#: The roles that each program implements.
_ROLES = {"orders": "Api,Worker", "fees": "Bank", "quorum": "Writer,Replica"}
_COLUMNS = (
    "Program",
    "Missed",
    "Seed",
    "Planted",
    "Found",
    "Latest run",
    "Runs of the correct program",
)
_NOTES = f"""The programs are in `bench/drive_bugs/`, and `BUG=name` plants a bug. They are an order
service with a database, a queue and a remote call; fees with real amounts; and a quorum write with guards.
The bugs were written for this project, and aimed at weak spots of release 0.5.0. They are model-labelled,
and were known while `drive` was improved, so expect a lower share on new code.

Each adapter asks for `operations` and `guards`. Each bug and seed is one `dsmc drive` with default options,
except that `--minimise-runs 0` saves the time after a mismatch. A bug is *found* if the verdict is a
confirmed `differs`, and *latest run* is the highest number of a run that found one. The benchmark fails if
a correct program does not conform, or if a seed finds fewer than {LEAST_FOUND}."""


class Result(NamedTuple):
    """Whether a program differs, and how many runs it has passed."""

    differs: bool
    runs: int


def list_bugs(program: str) -> list[str]:
    """Return the names of the bugs that a program's source can plant."""
    source = (FOLDER / f"{program}.js").read_text(encoding="utf-8")
    return list(dict.fromkeys(re.findall(r"\b(?:bug|over)\('(\w+)'", source)))


def drive(program: str, bug: str, seed: int) -> Result:
    """Test a program with a bug, or with none. Raises `ClickException` if there is no clear verdict."""
    options = ["--role", _ROLES[program], "--seed", str(seed), "--minimise-runs", "0", "--json"]
    command = [sys.executable, "-m", "dsmc", "drive", f"{program}.dsm", *options]
    done = subprocess.run(
        [*command, "--", "node", f"{program}.js"],
        cwd=FOLDER,
        env={**os.environ, "BUG": bug},
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode > 1:
        raise click.ClickException(f"{program} with {bug or 'no bug'}: {done.stdout}{done.stderr}")
    (report,) = json.loads(done.stdout)
    if report["confirmed"] is False:
        raise click.ClickException(f"{program} with {bug or 'no bug'}: an unconfirmed mismatch")
    return Result(report["verdict"] == "differs", report["runs"])


@click.command()
@click.option("--output", type=Path, default=FOLDER.parent / "RESULTS.md")
def main(output: Path) -> None:
    """Update the results page, and fail if a seed finds too few bugs."""
    if not shutil.which("node"):
        click.echo("skipped: `node` is not on the PATH")
        return
    others, rows, totals = Others(), [], dict.fromkeys(_SEEDS, 0)
    for seed in _SEEDS:
        for program in _ROLES:
            if (correct := drive(program, "", seed)).differs:
                raise click.ClickException(f"the correct {program} differs with seed {seed}")
            results = {bug: drive(program, bug, seed) for bug in list_bugs(program)}
            found = [one.runs + 1 for one in results.values() if one.differs]
            missed = ", ".join(f"`{bug}`" for bug, one in results.items() if not one.differs)
            totals[seed] += len(found)
            counts = (seed, len(results), len(found), max(found, default=0), correct.runs)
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
