"""Compares the counted work of each phase of a check with its CPU time.

The search plan takes a unit of work for about a second. Where a phase costs far more, its budget ends too
late and its rivals starve. Where it costs far less, other work gets turns that it has not earned.
"""

from __future__ import annotations

import time
from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple
from unittest.mock import patch

from bench.baseline.rows import load_job, name_technique
from bench.ladder.cases import Case
from bench.verdicts.worker import limit_cpu
from dsmc import Options
from dsmc.checker.api import check
from dsmc.checker.results import LogEntry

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
