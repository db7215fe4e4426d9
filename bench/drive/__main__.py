"""Compare `dsmc drive` on the Go example with `check_code` on the Python one: `python -m bench.drive`."""

from __future__ import annotations

import json
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import NamedTuple

import click

from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table
from tests.support.manual import find_blocks

ROOT = Path(__file__).parents[2]
SPEC = "specs/guide/atomic_commit.dsm"
PROGRAMS = ROOT / "specs/drivers/atomic_commit"
MOST_RATIO = 3
_REPEATS = 5
#: Runs the manual's test with its participants raised to `argv[1]`, and prints what `drive --json` would.
_RUN_TEST = """
import json, sys, dsmc, test_commit
check_code = dsmc.check_code
def check(spec, **arguments):
    (job,) = dsmc.load(spec, dsmc.Overrides((f"PARTICIPANTS={sys.argv[1]}",)))
    report = check_code(job, **arguments)
    print(json.dumps([{"runs": report.runs, "calls": report.calls}]))
dsmc.check_code = check
test_commit.test_commit()
"""
_COLUMNS = ("Test", "Participants", "Runs", "Calls", "Wall (s)", "Ratio", "CPU (s)", "Ratio")
_NOTES = f"""Each row tests both roles of the guide's two-phase commit, in the same runs. A figure is the
least of {_REPEATS} whole processes, which take turns. It includes the program and, for Go, `go run`
with a warm build cache. The benchmark fails if the ratio for Go is above {MOST_RATIO}."""


class Measurement(NamedTuple):
    """The seconds of one whole process, and what it tested."""

    wall: float
    cpu: float
    runs: int
    calls: int


def measure(arguments: list[str], folder: Path) -> Measurement:
    """Run Python with these arguments. Raises `CalledProcessError` unless the code conforms."""
    began, before = time.perf_counter(), sum(os.times()[2:4])
    done = subprocess.run([sys.executable, *arguments], cwd=folder, capture_output=True, check=True)
    wall, cpu = time.perf_counter() - began, sum(os.times()[2:4]) - before
    (report,) = json.loads(done.stdout)
    return Measurement(wall, cpu, report["runs"], report["calls"])


def list_tests(participants: int) -> dict[str, list[str]]:
    """Return Python's arguments for each test. The baseline comes first, and Go second."""
    drive = ["-m", "dsmc", "drive", SPEC, "-D", f"PARTICIPANTS={participants}", "--json", "--"]
    tests = {
        "`check_code`, Python": ["-c", _RUN_TEST, str(participants)],
        "`drive`, Go": [*drive, "go", "run", str(PROGRAMS / "commit.go")],
    }
    if shutil.which("node"):
        tests["`drive`, JavaScript"] = [*drive, "node", str(PROGRAMS / "commit.js")]
    return tests


@click.command()
@click.option("--output", type=Path, default=Path(__file__).parent / "RESULTS.md")
def main(output: Path) -> None:
    """Update the results page, and fail if driving the Go example is too slow."""
    if not shutil.which("go"):
        click.echo("skipped: `go` is not on the PATH")
        return
    others, rows, ratios = Others(), [], []
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name)
        shutil.copytree(ROOT / "specs/guide", folder / "specs/guide")
        code, test = find_blocks("drive", "python")
        (folder / "commit.py").write_text(code, encoding="utf-8")
        (folder / "test_commit.py").write_text(test, encoding="utf-8")
        for participants in (2, 5):
            tests = list_tests(participants)
            rounds = [[measure(one, folder) for one in tests.values()] for _ in range(_REPEATS)]
            best = [
                Measurement(*map(min, zip(*same, strict=True)))
                for same in zip(*rounds, strict=True)
            ]
            ratios.append(best[1].wall / best[0].wall)
            for title, one in zip(tests, best, strict=True):
                if (one.runs, one.calls) != (best[0].runs, best[0].calls):
                    raise click.ClickException(f"{title} took other runs than `check_code`")
                counts = (f"{count:,}" for count in (participants, one.runs, one.calls))
                wall = f"{one.wall:.2f}", f"{one.wall / best[0].wall:.1f}"
                cpu = f"{one.cpu:.2f}", f"{one.cpu / best[0].cpu:.1f}"
                rows.append([title, *counts, *wall, *cpu])
                click.echo("  ".join(rows[-1]))
    method = [*heading(None), str(others)]
    put(output, render_section("Driving a program", method, table(_COLUMNS, rows), _NOTES))
    if max(ratios) > MOST_RATIO:
        raise click.ClickException(f"driving Go takes {max(ratios):.1f} times as long")


if __name__ == "__main__":
    main()
