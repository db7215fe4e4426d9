"""`python -m bench.audit`: measure the share of a check's time that its audit takes."""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
import time
from pathlib import Path

import click

from bench.ladder.cases import Case, list_verdict_cases
from bench.peers.machine import heading
from bench.peers.page import locate_page, put, render_section, table

_COLUMNS = ("Model", "Audit (s)", "Share of the check")
_NOTES = """Each check is a whole process with default options, one thread and no cache. Times are
wall times."""


def measure(case: Case, folder: Path) -> list[str]:
    """Check a model, and return its row."""
    command = ["check", str(case.write(folder)), "--model", case.model, "--threads", "1", "--json"]
    began = time.perf_counter()
    done = subprocess.run(
        [sys.executable, "-m", "dsmc", *command],
        capture_output=True,
        check=False,
        env={**os.environ, "DSMC_CACHE": "", "DSMC_STRICT_REDUCTIONS": "1"},
    )
    total = time.perf_counter() - began
    if done.returncode:
        sys.exit(f"{case.name}: exit code {done.returncode}\n{done.stderr.decode()}")
    (report,) = json.loads(done.stdout)
    audits = [attempt for attempt in report["attempts"] if attempt["reason"] == "audit"]
    seconds = sum(audit["seconds"] for audit in audits)
    return [case.name, f"{seconds:.2f}", f"{seconds / total:.0%}"]


@click.command()
@click.option(
    "--only", default="^protocol", metavar="REGEX", help="The rows of the ladder to measure."
)
@click.option("--output", type=Path, default=locate_page("bench.audit"))
def main(only: str, output: Path) -> None:
    """Measure the audit on models of the ladder."""
    cases = [*list_verdict_cases(quick=True), *list_verdict_cases(quick=False)]
    rows = []
    with tempfile.TemporaryDirectory(prefix="bench-") as folder:
        for case in (case for case in cases if re.search(only, case.name)):
            rows.append(measure(case, Path(folder)))
            click.echo("  ".join(rows[-1]))
    body = table(_COLUMNS, rows, texts=1)
    put(output, render_section("Cost of the audit", list(heading(None)), body, _NOTES))


if __name__ == "__main__":
    main()
