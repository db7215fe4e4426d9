"""Kill checks at random moments and resume them, and measure what saving costs: `python -m bench.resume`.

Each check is a whole process with one thread. Compiled code is cached, but verdicts are not.
"""

from __future__ import annotations

import argparse
import json
import os
import random
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

SPECS = Path(__file__).parent.parent / "specs"
CASES = (
    ("async_paxos", "-D", "PROPOSERS=3", "-D", "ACCEPTORS=5"),
    ("async_raft", "-D", "TERMS=3", "-D", "ENTRIES=2"),
    ("quorum_register", "-D", "N=5"),
    ("concurrent_sagas", "-D", "SAGAS=3", "-D", "STEPS=3"),
    ("polling_commit", "-D", "N=4"),
)


def start(case: tuple[str, ...], *flags: str) -> subprocess.Popen[bytes]:
    """Start a check."""
    command = [sys.executable, "-m", "dsmc", "check", str(SPECS / f"{case[0]}.dsm"), *case[1:]]
    command += ["--threads", "1", "--no-cache", "--json", *flags]
    return subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.DEVNULL)


def measure(case: tuple[str, ...], *flags: str) -> tuple[float, float, Any]:
    """Return the wall time, the CPU time and the report of a check."""
    began, before = time.perf_counter(), sum(os.times()[2:4])
    output, _ = start(case, *flags).communicate()
    return time.perf_counter() - began, sum(os.times()[2:4]) - before, json.loads(output)[0]


def kill_and_resume(case: tuple[str, ...], seconds: float) -> Any:
    """Return the report of a check that was killed after some time and then resumed."""
    with tempfile.TemporaryDirectory() as folder:
        process = start(case, "--checkpoint", folder)
        time.sleep(seconds)
        process.kill()
        process.communicate()
        return measure(case, "--checkpoint", folder, "--resume")[2]


def main() -> None:
    """Print a Markdown table. Exits with 1 if a resumed check has other verdicts or traces."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--kills", type=int, default=4, help="for each spec")
    parser.add_argument("--runs", type=int, default=3, help="timed runs, of which the best counts")
    options, chance, failures = parser.parse_args(), random.Random(0), 0
    print("| Spec | States | Seconds | Saving, wall | Saving, CPU | Same results | Reused work |")
    print("|---|--:|--:|--:|--:|--:|--:|")
    for case in CASES:
        _, _, expected = measure(case)  # also compiles it
        plain, saving = [], []
        for _ in range(options.runs):
            plain.append(measure(case))
            with tempfile.TemporaryDirectory() as folder:
                saving.append(measure(case, "--checkpoint", folder))
        seconds = min(run[0] for run in plain)
        costs = (min(r[i] for r in saving) / min(r[i] for r in plain) - 1 for i in (0, 1))
        resumed = [kill_and_resume(case, chance.uniform(0, seconds)) for _ in range(options.kills)]
        same = sum(report["properties"] == expected["properties"] for report in resumed)
        reused = sum(any(n.startswith("resumed") for n in report["notes"]) for report in resumed)
        failures += options.kills - same
        print(
            f"| {' '.join(case)} | {expected['statistics']['states']:,} | {seconds:.1f}"
            f" | {' | '.join(f'{cost:+.0%}' for cost in costs)}"
            f" | {same} of {options.kills} | {reused} of {options.kills} |",
            flush=True,
        )
    sys.exit(bool(failures))


if __name__ == "__main__":
    main()
