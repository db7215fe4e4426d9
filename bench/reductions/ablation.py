"""`python -m bench.reductions.ablation`: the states searched when one reduction at a time is disabled.

Each reduction has a small system on which it takes effect. The table shows what it adds to the others.
"""

from __future__ import annotations

import argparse
import os
import re
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from pathlib import Path

from bench.ladder.cases import DESIGNS, PRODUCTION, SHIPPED
from bench.peers.machine import heading
from bench.peers.page import put, render_section, table
from bench.peers.workloads import ROOT
from dsmc import Limits, Options, Overrides, Verdict, check, load
from dsmc.base.frozen import replace
from dsmc.reduce.plan import SWITCHES, Reductions, at_once

_STATES = 1_000_000
_OWN, _LIVE = ROOT / "bench" / "reductions", PRODUCTION / "liveness"
_BY_SOLVER = {"partial_order", "dead_steps"}
_NOTES = """\
* The reductions apply from the first state. Those that analyse all pairs of steps (partial order, dead
  steps) run only on their own systems.
* The states are those of the search that decides the properties. The seconds include the analyses.
* Dead steps save time in large searches, and never states."""


@dataclass(frozen=True)
class System:
    """A model, and the switches to disable on it in turn."""

    name: str
    spec: Path
    switches: str
    model: str = ""
    constants: str = ""
    properties: str = ""
    faults: str | None = None


SYSTEMS = (
    System(
        "2 sagas of 3 steps",
        _LIVE / "saga.dsm",
        "subsystems",
        "small",
        properties="nothing_half_done",
    ),
    System(
        "ABD, 3 replicas, availability",
        _LIVE / "abd.dsm",
        "quiescence",
        "small",
        properties="available",
    ),
    System(
        "ABD, 3 replicas, a crash",
        _LIVE / "abd.dsm",
        "symmetry dead_values dead_messages quorums local_steps unobserved_faults",
        "small",
        properties="linearizable no_deadlock",
        faults="crash Replica at most 1",
    ),
    System(
        "two-phase commit with retries, 4 participants",
        _LIVE / "two_phase_commit.dsm",
        "monitors tallies late",
        "small",
        "N=4",
        "agreement atomic_commit_ac1",
    ),
    System("Paxos with a nack", PRODUCTION / "styles" / "paxos_nack.dsm", "rounds", "target"),
    System("full Raft, 2 terms", SHIPPED / "full_raft.dsm", "saturation", "", "TERMS=2 ENTRIES=2"),
    System("Safekeeper", PRODUCTION / "protocols" / "safekeeper.dsm", "any_order", "small"),
    System("BookKeeper", PRODUCTION / "protocols" / "bookkeeper.dsm", "rejections", "small"),
    System(
        "Redlock, 3 nodes",
        DESIGNS / "redlock.dsm",
        "safe_states nonblocking",
        "small_delayed_restart",
    ),
    System(
        "PBFT with a vote log", PRODUCTION / "styles" / "pbft_log.dsm", "early_byzantine", "target"
    ),
    System(
        "quorum store, 3 replicas",
        SHIPPED / "quorum_store.dsm",
        "slices",
        "",
        "N=3 R=2 W=2",
        "valid",
    ),
    System(
        "Paxos as actions, 3 ballots",
        _OWN / "paxos.dsm",
        "partial_order dead_steps",
        constants="B=3",
    ),
)


def main() -> None:
    """Write the table, and fail if disabling a reduction changes a verdict."""
    parser = argparse.ArgumentParser(prog="python -m bench.reductions.ablation")
    parser.add_argument("--output", type=Path, default=ROOT / "bench" / "RESULTS.md")
    parser.add_argument("--only", default="", metavar="REGEX", help="measure only these switches")
    wanted = parser.parse_args()
    os.environ["DSMC_CACHE"] = ""
    rows = []
    for system in SYSTEMS:
        switches = [switch for switch in system.switches.split() if re.search(wanted.only, switch)]
        if not switches:
            continue
        allowed = at_once(Reductions())
        if _BY_SOLVER.isdisjoint(system.switches.split()):
            allowed = replace(allowed, partial_order=False, patience=_STATES)
        full, cells = _measure(system, allowed)
        for switch in switches:
            other, without = _measure(system, allowed.without([switch]))
            for name, verdict in full.items():
                if {verdict, other.get(name)} == {Verdict.HOLDS, Verdict.VIOLATED}:
                    sys.exit(f"{system.name}: the verdict of {name} depends on {switch}")
            rows.append([system.name, SWITCHES[switch].title, *cells, *without])
            print(*rows[-1], sep="; ", flush=True)
    head = ["system", "reduction", "states", "seconds", "states without it", "seconds"]
    method = [*heading(None), f"one thread, with a limit of {_STATES:,} states"]
    lines = table(head, rows, texts=2)
    put(wanted.output, render_section("Each reduction left out", method, lines, _NOTES))
    print(f"wrote {wanted.output}")


def _measure(system: System, reductions: Reductions) -> tuple[dict[str, Verdict], list[str]]:
    """Check in a new process, because a process keeps compiled code and the states of observers."""
    with ProcessPoolExecutor(1) as pool:
        return pool.submit(_check, system, reductions).result()


def _check(system: System, reductions: Reductions) -> tuple[dict[str, Verdict], list[str]]:
    jobs = load(system.spec, Overrides(tuple(system.constants.split()), system.faults))
    job = next(job for job in jobs if job.name == system.model or not system.model)
    options = Options(
        tuple(system.properties.split()),
        Limits(_STATES),
        threads=1,
        reductions=reductions,
        minimise=False,
        handler_coverage=False,
        hunt=False,
    )
    began = time.perf_counter()
    report = check(job, options)
    states = "over" if report.statistics.stopped else f"{report.statistics.states:,}"
    return {r.name: r.verdict for r in report.results}, [
        states,
        f"{time.perf_counter() - began:.1f}",
    ]


if __name__ == "__main__":
    main()
