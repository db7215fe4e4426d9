"""`python -m bench small_baseline`: record what `dsmc check` imports and translates for three small specs.

A test compares each commit with the record, so that these costs cannot grow unnoticed.
"""

from __future__ import annotations

import argparse
import json
import multiprocessing
import os
from concurrent.futures import ProcessPoolExecutor
from contextlib import redirect_stdout, suppress
from io import StringIO
from pathlib import Path

from bench import ROOT
from bench.mechanisms.baseline.costs import CostCounter, Costs

#: A check fails the test if one of its counts grows by this factor.
TOLERANCE = 1.1
FILE = Path(__file__).with_name("small.json")
_SPECS = ROOT / "specs"
#: The arguments of each check: one with a counterexample, one with the library, and one with a guarantee.
CHECKS = {
    "forgetful_voter": ("forgetful_voter.dsm", "--faults", "restart Voter at most 1"),
    "std_database": ("std_database.dsm",),
    "quorum_reads": ("guide/quorum_reads.dsm",),
}


def measure_check(name: str) -> Costs:
    """Run a check in a new process, which has imported nothing yet."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        return pool.submit(_measure, name).result()


def _measure(name: str) -> Costs:
    """The Python engine keeps the counts independent of the compilers that are installed."""
    from dsmc.cli import main  # noqa: PLC0415 - only the new process needs it

    os.environ["DSMC_PROGRESS"] = "0"
    counter = CostCounter()
    file, *options = CHECKS[name]
    with redirect_stdout(StringIO()) as report, suppress(SystemExit):
        main(["check", str(_SPECS / file), *options, "--no-cache", "--engine", "python"])
    if " states" not in report.getvalue():
        raise RuntimeError(f"the check of {name} has failed")
    return counter.read()


def read_costs() -> dict[str, Costs]:
    """Return the recorded counts of each check."""
    recorded = json.loads(FILE.read_text("utf-8"))
    return {name: Costs(**counts) for name, counts in recorded.items()}


def main() -> None:
    """Measure each check, and write the record."""
    argparse.ArgumentParser(description="Record the costs of three small checks.").parse_args()
    counts = {name: measure_check(name)._asdict() for name in CHECKS}
    FILE.write_text(json.dumps(counts, indent=2) + "\n", "utf-8")
