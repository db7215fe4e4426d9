"""`python -m bench charges`: list the phases of a check whose counted work is far from their CPU time.

The search plan takes a unit of work for about a second. Where a phase costs far more, its budget ends too
late and its rivals starve. Where it costs far less, other work gets turns that it has not earned.
"""

from __future__ import annotations

import multiprocessing
import time
from collections import defaultdict
from collections.abc import Iterable
from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from bench.designs.ladder.cases import Case
from bench.machine import heading
from bench.mechanisms.baseline.rows import PROOFS, list_rows, load_job, name_technique
from bench.mechanisms.verdict_worker import limit_cpu
from bench.options import page_parser
from bench.page import put, render_section, table
from dsmc import Options
from dsmc.checker.api import check
from dsmc.checker.results import LogEntry

PAGE = Path(__file__).with_name("RESULTS.md")
#: A phase is mispriced if it takes over this many seconds or units, and the two differ by over this factor.
LEAST_COST = 2.0
MOST_FACTOR = 4.0


class Phase(NamedTuple):
    """The attempts of a check that use one technique."""

    name: str
    work: float
    cpu_seconds: float

    @property
    def is_mispriced(self) -> bool:
        """Whether it is large, and its work is far from its time in either direction."""
        smaller, larger = sorted((self.work, self.cpu_seconds))
        return larger > LEAST_COST and larger > MOST_FACTOR * smaller


class Profile(NamedTuple):
    """The phases of a check, and the time of all that is no attempt."""

    phases: list[Phase]
    other_seconds: float


def profile_check(case: Case, seconds: int) -> Profile:
    """Check a model for at most some CPU seconds. The limit stays, so this needs a process of its own."""
    limit_cpu(seconds)
    job = load_job(case)

    began = time.process_time()
    # With this clock, the log of attempts has CPU times.
    with patch("time.perf_counter", time.process_time):
        report = check(job, Options(tuple(case.selected.split()), threads=1))
    total = time.process_time() - began

    phases = list_phases(report.attempts)
    return Profile(phases, other_seconds=total - sum(phase.cpu_seconds for phase in phases))


def list_phases(attempts: Iterable[LogEntry]) -> list[Phase]:
    """Add up the attempts of each technique."""
    groups = defaultdict(list)
    for entry in attempts:
        groups[name_technique(entry)].append(entry)

    phases = []
    for name, entries in groups.items():
        work = sum(entry.work for entry in entries)
        phases.append(Phase(name, work, cpu_seconds=sum(entry.seconds for entry in entries)))
    return phases


_COLUMNS = ("model", "mispriced phases", "work", "CPU seconds of attempts", "other CPU seconds")
_NOTES = f"""\
* A phase consists of the attempts with one technique. It is *mispriced* if its work or its CPU seconds
  exceed {LEAST_COST:g}, and the two differ by more than {MOST_FACTOR:g} times.
* *other* is translation, explanations and the reviews that do not search. Their budgets have other units.
* Each check has default options and one thread. The time of an external C compiler is not included."""


def render_row(name: str, profile: Profile) -> list[str]:
    """Return the cells of a model's row."""
    mispriced = [
        f"{phase.name}: {phase.work:.1f} units in {phase.cpu_seconds:.1f} s"
        for phase in profile.phases
        if phase.is_mispriced
    ]
    work = sum(phase.work for phase in profile.phases)
    seconds = sum(phase.cpu_seconds for phase in profile.phases)
    figures = [f"{figure:.1f}" for figure in (work, seconds, profile.other_seconds)]
    return [name, "; ".join(mispriced) or "none", *figures]


def _measure_row(case: Case, seconds: int) -> list[str]:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        future = pool.submit(profile_check, case, seconds)
        if isinstance(future.exception(), BrokenProcessPool | KeyboardInterrupt):
            return [case.name, "no report within the limit", "", "", ""]
        return render_row(case.name, future.result())


def main() -> None:
    """Measure the selected checks of the baseline, and write the table."""
    parser = page_parser("charges", "Compare counted work with CPU time.")
    parser.add_argument("--limit", type=int, default=120, help="CPU seconds per check")
    parser.set_defaults(output=PAGE)
    args = parser.parse_args()
    cases = [case for case in list_rows() if case not in PROOFS and args.only.search(case.name)]
    if not cases or args.limit < 1:
        parser.error("expected a selection with a row, and a positive limit")

    rows = []
    for case in cases:
        rows.append(_measure_row(case, args.limit))
        print("  ".join(rows[-1]), flush=True)
    body = table(_COLUMNS, rows, texts=2)
    put(args.output, render_section("Work and CPU time", list(heading(None)), body, _NOTES))
