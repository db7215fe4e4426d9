"""The audit of a verdict that rests on reductions or on the SMT encoding.

It consists of seeded random tests. Its `effort` is counted, never timed, so the same check always gets the
same audit. Passing it proves nothing.

* `reductions` divides the applied reductions into `stages`, and tests each whether or not a violation is
  near. Most stages must follow runs of their source (`following`, `endings`) from random states (`starts`).
  Symmetry must commute with the steps (`permuting`), and a stubborn set with the runs outside it
  (`commuting`). These tests run generated code one action at a time (`stepping`, `cells`).
* `claims` interprets what a solver has proved in a random state (`trial`), which it adjusts until the
  premises hold (`steering`). `laws` evaluates proved laws.
* `audit_system` takes random `runs` of the original system. None may decide a property that is claimed to
  have no such run, and the `encoding` of a proof must admit their steps. `values` narrows choices that are
  too large for these runs.
* `lemmas` evaluates a learnt invariant on new random runs, and applies the other tests to its proof.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import Frozen
from dsmc.checker.audit.effort import Effort
from dsmc.checker.audit.runs import take_runs
from dsmc.engine.outcome import Run
from dsmc.ir.system import System

if TYPE_CHECKING:
    from dsmc.smt.agreement import Bounds


class Audit(Frozen):
    """The outcome of an audit. `failure` says in one line why it failed, and is empty if it passed."""

    failure: str
    #: The runs that decide properties, by number.
    runs: dict[int, Run]
    #: What the encoding gets wrong, if anything.
    mismatch: str
    #: How many steps were taken, and how many steps and conditions were compared with the encoding.
    steps: int
    compared: int


def audit_system(
    machine: PythonMachine,
    claims: frozenset[int],
    steps: int,
    *,
    seed: int = 0,
    encoded: System | None = None,
    undecided: frozenset[int] = frozenset(),
    bounds: Bounds | None = None,
) -> Audit:
    """Look for runs that decide the `claims`, with the effort of about that many `steps`.

    Runs for the `undecided` properties are returned too, but are no failure. If a system was `encoded`
    for a proof, perhaps within `bounds`, the runs are compared with that encoding. The machine may take
    only some of its steps.
    """
    walking = steps // 3 if encoded else steps
    sample = take_runs(machine, claims | undecided, Effort(walking), seed)
    mismatch, compared = "", 0
    if encoded:
        from dsmc.checker.audit.encoding import Comparison

        comparison = Comparison(machine, encoded, Effort(steps - walking), seed, bounds)
        mismatch, compared = comparison.find_mismatch(sample), comparison.count
    names = (machine.system.properties[n].name for n in sorted(claims.intersection(sample.decided)))
    refuted = next((f"a random run contradicts the verdict on `{name}`" for name in names), "")
    return Audit(mismatch or refuted, sample.decided, mismatch, sample.steps, compared)
