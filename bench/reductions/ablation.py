"""`python -m bench.reductions.ablation`: the states searched when one reduction at a time is disabled.

It shows what each reduction adds to the others, and where one gets in another's way.
"""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from bench.peers.page import put, render_section, table
from bench.peers.workloads import ROOT
from bench.reductions.systems import CASES, Case
from dsmc import Limits, Options, Overrides, Verdict, check, load
from dsmc.checker.options import Report
from dsmc.reduce.plan import SWITCHES, Reductions, at_once

#: Small systems on which the solver is quick, since each row repeats its analysis.
_SYSTEMS = ("two-phase commit, 5 participants", "writes to 3 replicas, a message lost")
_STATES = 1_000_000
_NOTES = """\
* All reductions apply from the first state. Each row disables one of those that took effect.
* A count below *all* means that the reduction hinders another one on this system."""


def main() -> None:
    """Write the table, and fail if disabling a reduction changes a verdict."""
    parser = argparse.ArgumentParser(prog="python -m bench.reductions.ablation")
    parser.add_argument("--output", type=Path, default=ROOT / "bench" / "RESULTS.md")
    wanted = parser.parse_args()
    rows = []
    for case in (case for case in CASES if case.name in _SYSTEMS):
        full = _check(case, Reductions())
        for switch in full.statistics.applied:
            other = _check(case, Reductions().without([switch]))
            for ours, theirs in zip(full.results, other.results, strict=False):
                if {ours.verdict, theirs.verdict} == {Verdict.HOLDS, Verdict.VIOLATED}:
                    sys.exit(f"{case.name}: the verdict of {ours.name} depends on {switch}")
            rows.append([case.name, SWITCHES[switch].title, _count(full), _count(other)])
    lines = table(["system", "reduction", "all", "without it"], rows, texts=2)
    heading = [f"state counts, with a limit of {_STATES:,}"]
    put(wanted.output, render_section("Each reduction left out", heading, lines, _NOTES))
    print(f"wrote {wanted.output}")


def _check(case: Case, reductions: Reductions) -> Report:
    (job,) = load(case.asked.spec, Overrides(case.asked.constants, case.faults or None))
    options = Options(
        case.asked.properties,
        Limits(_STATES),
        threads=1,
        reductions=at_once(reductions),
        minimise=False,
        handler_coverage=False,
        hunt=False,
    )
    return check(job, options)


def _count(report: Report) -> str:
    return "over" if report.statistics.stopped else f"{report.statistics.states:,}"


if __name__ == "__main__":
    main()
