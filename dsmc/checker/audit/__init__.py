"""The audit of a verdict that rests on reductions or on the SMT encoding.

It takes seeded random runs of the original system in the reference engine. No run may decide a property
that is claimed to have no such run, and the encoding must admit the steps. Its effort is counted, never
timed, so the same check always gets the same audit. Passing it proves nothing.
"""

from __future__ import annotations

import enum

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort
from dsmc.checker.audit.runs import take_runs
from dsmc.engine.outcome import Run
from dsmc.ir.system import System


class Encoding(enum.Enum):
    """The SMT encoding on which a verdict rests."""

    NONE = enum.auto()
    #: Channels and other unbounded values are arbitrary (`smt.abstraction`).
    PARTIAL = enum.auto()
    EXACT = enum.auto()


class Audit(Frozen):
    """The `runs` that decide properties, by number, and what the encoding gets wrong, if anything."""

    runs: dict[int, Run]
    mismatch: str
    #: How many steps were taken, and how many steps and conditions were compared with the encoding.
    steps: int
    compared: int


def audit_system(
    machine: PythonMachine,
    claims: frozenset[int],
    steps: int,
    encoding: Encoding = Encoding.NONE,
    encoded: System | None = None,
) -> Audit:
    """Look for runs that decide the `claims`, with the effort of about that many `steps`.

    If the machine takes only some steps of the system that was `encoded`, that system is given too.
    """
    if encoding is Encoding.NONE:
        sample = take_runs(machine, claims, Effort(steps))
        return Audit(sample.decided, "", sample.steps, 0)
    from dsmc.checker.audit.encoding import Comparison

    effort = Effort(steps // 3)
    sample = take_runs(machine, claims, effort)
    rest = Effort(steps - min(effort.spent, steps // 3))
    comparison = Comparison(
        machine, encoded or machine.system, rest, exact=encoding is Encoding.EXACT
    )
    mismatch = comparison.find_mismatch(sample)
    return Audit(sample.decided, mismatch, sample.steps, comparison.count)
