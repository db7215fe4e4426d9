"""Compare `dsmc tolerate` with one `dsmc check` at the largest budget: `python -m bench.tolerate`."""

from __future__ import annotations

import json
import os
import subprocess
import sys
from pathlib import Path
from typing import Any

from bench.peers.asked import page_parser
from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table

SPECS = Path(__file__).parents[2] / "specs"
CASES = (
    ("two_phase_commit", "restart Coordinator at most 2; lose at most 2"),
    (
        "two_phase_commit_ends",
        "crash Coordinator at most 1; crash Backup at most 1; lose at most 2",
    ),
    ("paxos", "restart Acceptor at most 1; lose at most 2"),
    ("saga", "restart Orchestrator at most 2; fail call at most 2; fail compensate at most 2"),
    ("sequencer", "restart Sequencer at most 2; crash Replica at most 1; lose at most 3"),
    ("byzantine_vote", "byzantine Replica at most 2; crash Replica at most 2; lose at most 2"),
)
_COLUMNS = ("Spec", "Budgets", "Checks", "`check` (s)", "`tolerate` (s)", "Ratio")
_NOTES = """`dsmc tolerate` is compared with `dsmc check` at the largest budget. Each is one run of a whole
process with one thread and no cache. Its CPU time includes the C compiler's."""


def measure(command: str, spec: str, faults: str) -> tuple[float, Any]:
    """Return the CPU seconds of a command, and its report."""
    arguments = [str(SPECS / f"{spec}.dsm"), "--faults", faults, "--threads", "1", "--json"]
    before = sum(os.times()[2:4])
    done = subprocess.run(
        [sys.executable, "-m", "dsmc", command, *arguments],
        capture_output=True,
        check=False,
        env={**os.environ, "DSMC_CACHE": ""},
    )
    assert done.returncode in (0, 1), done.stderr
    return sum(os.times()[2:4]) - before, json.loads(done.stdout)[0]


def main() -> None:
    """Measure the selected specs and update the results page."""
    args = page_parser("bench.tolerate", "Compare `dsmc tolerate` with one check.").parse_args()
    others, rows = Others(), []
    for spec, faults in CASES:
        if not args.only.search(spec):
            continue
        one, _ = measure("check", spec, faults)
        every, report = measure("tolerate", spec, faults)
        counts = (len(report["properties"][0]["points"]), report["checks"])
        rows.append([spec, *map(str, counts), *(f"{x:.1f}" for x in (one, every, every / one))])
        print(*rows[-1], sep="  ", flush=True)
    if not rows:
        sys.exit("no row matches the selection")
    method, body = [*heading(None), str(others)], table(_COLUMNS, rows)
    put(args.output, render_section("Cost of `dsmc tolerate`", method, body, _NOTES))


if __name__ == "__main__":
    main()
