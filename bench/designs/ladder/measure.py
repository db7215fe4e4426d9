"""Run dsmc and SPIN on the ladder's cases."""

from __future__ import annotations

import shutil
import sys
from dataclasses import dataclass
from enum import StrEnum
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

from bench.designs.ladder.cases import Case
from bench.peers import spin
from bench.peers.tools import Measured, Verdict, built
from bench.peers.workloads import HERE, workloads
from bench.processes import invoke, reported
from dsmc import Options, load
from dsmc.checker.api import check
from dsmc.engine.outcome import Limits, Statistics
from dsmc.reduce.plan import NO_REDUCTIONS

MEMORY_MIB = 8192
CALIBRATION = "twophase N=9"
CORE_PAXOS = Case("core Paxos B=4", HERE / "paxos.dsm", body="const B = 4")
#: Seconds that dsmc gets to write its report after its own time limit.
_GRACE = 30
_FIRST_ATTEMPTS = ("initial", "compiled")
#: What a user who knows the model might choose instead of the defaults.
HAND_PICKED = ("--always-reduce --no-hunt",)


class Outcome(StrEnum):
    """How a check compares with the model's `expect` lines."""

    EXPECTED = "as expected"
    PARTIAL = "as expected, other properties unknown"
    UNKNOWN = "unknown"
    WRONG = "wrong verdict"
    FAILED = "failed"

    @property
    def is_decided(self) -> bool:
        return self in (Outcome.EXPECTED, Outcome.PARTIAL)


@dataclass(frozen=True)
class Result:
    """One `dsmc check` process. `states` counts its largest search, and `peak` is in bytes."""

    case: Case
    outcome: Outcome
    seconds: float
    states: int | None
    peak: int
    verdict: str = ""
    #: The seconds spent in searches, and in the attempt to learn an invariant.
    searching: float = 0
    proving: float = 0


def measure_budget() -> float:
    """Return twice SPIN's time from text to verdict on the calibration workload."""
    (workload,) = (w for w in workloads() if w.name == CALIBRATION)
    with TemporaryDirectory(prefix="bench-") as folder:
        found = spin.Spin().measure(workload, Path(folder), 600)
    if (found.verdict, found.states) != (Verdict.HOLDS, workload.size.states):
        sys.exit(f"SPIN did not verify {CALIBRATION}; pass --budget SECONDS")
    return 2 * found.whole


def run_dsmc(
    case: Case, prepared: Path, budget: float, flags: str = "", python: str = sys.executable
) -> Result:
    """Check a case. The cache `prepared` holds only the compiled runtime."""
    limits = ["--max-time", f"{budget:g}", "--max-memory", f"{MEMORY_MIB}M"]
    with TemporaryDirectory(prefix="bench-") as folder:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        spec = case.write(Path(folder))
        command = [*invoke(python), "check", str(spec), "-m", case.model, *limits, "--json"]
        command += ["-p", case.selected] * bool(case.selected)
        ran, report = reported([*command, *flags.split()], cache, budget + _GRACE)
    if report is None:
        return Result(case, Outcome.FAILED, ran.seconds, None, ran.peak)
    later = (a for a in report["attempts"] if a["reason"] not in _FIRST_ATTEMPTS)
    states = max(search["states"] or 0 for search in (report["statistics"], *later))
    searching = sum(a["seconds"] for a in report["attempts"] if a["kind"] == "search")
    proving = sum(a["seconds"] for a in report["attempts"] if a["reason"] == "invariant")
    outcome, verdict = read_outcome(report), describe_verdicts(report)
    return Result(case, outcome, ran.seconds, states, ran.peak, verdict, searching, proving)


def describe_verdicts(report: dict[str, Any]) -> str:
    """Name the violated properties of a JSON report, or say whether all hold."""
    verdicts = {p["name"]: p["verdict"] for p in report["properties"]}
    if violated := [name for name, verdict in verdicts.items() if verdict == "violated"]:
        return f"{', '.join(violated)} violated"
    return "unknown" if "unknown" in verdicts.values() else "holds"


def read_outcome(report: dict[str, Any]) -> Outcome:
    """Classify a JSON report."""
    if report["surprises"]:
        return Outcome.UNKNOWN if all(s["unknown"] for s in report["surprises"]) else Outcome.WRONG
    unknown = any(p["verdict"] == "unknown" for p in report["properties"])
    return Outcome.PARTIAL if unknown else Outcome.EXPECTED


def run_spin(case: Case, budget: float) -> Measured:
    """Verify a case's Promela model, with SPIN's partial-order reduction."""
    assert case.promela is not None
    with TemporaryDirectory(prefix="bench-") as folder:
        flags = (spin.SAFETY, f"-DMEMLIM={MEMORY_MIB}")
        commands = spin.verifier(case.promela, Path(folder), flags)
        return built(commands, Path(folder), budget, spin.read_result)


def search_unreduced(case: Case, states: int, seconds: float) -> Statistics:
    """Search up to the limits on one thread, waiting for optimised code first."""
    options = Options(
        limits=Limits(states=states, seconds=seconds, memory=MEMORY_MIB << 20),
        engine="c",
        compiler="cc",
        threads=1,
        reductions=NO_REDUCTIONS,
        to_the_end=True,
        minimise=False,
    )
    with TemporaryDirectory(prefix="bench-") as folder:
        (job,) = (job for job in load(case.write(Path(folder))) if job.name == case.model)
        return check(job, options).statistics
