"""Test a "holds" that rests on reductions or on the SMT encoding, before it is reported.

A counterexample can be replayed, but a proof cannot. The audit therefore tries to refute the steps of
the proof by seeded random tests. Passing them proves nothing. Their `effort` is counted and never timed, so
the same check always gets the same audit. `docs/design/audit.md` says what the audit can miss.

The entry points are:

* `audit_system`, which takes random `runs` of the original system. None may contradict a verdict, and the
  `encoding` of a proof must admit their steps.
* `reductions`, which compares each reduction's result with its source, even if no violation is near.
* `claims`, which evaluates in random states what the solver has proved for the reductions.
* `lemmas`, `laws` and `delays`, for learnt invariants, proved laws and delay steps.

Throughout this package, a state, step or run *decides* a property if it violates it, or if it is a witness
of a `reachable` goal. A proof claims that no run decides its properties.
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
    """The outcome of `audit_system`."""

    #: Why the audit failed, in one line. It is empty if the audit passed.
    failure: str
    #: The runs that decide properties, by the number of the property.
    runs: dict[int, Run]
    #: What the encoding gets wrong, if anything.
    mismatch: str
    #: The number of random steps that were taken.
    steps: int
    #: The number of steps and conditions that were compared with the encoding.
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
    """Look for random runs that contradict a proof, with the effort of about `steps` steps.

    `claims` has the numbers of the proved properties, and a run that violates one fails the audit. Runs
    that violate the `undecided` ones are returned too, but are no failure.

    If the proof used a solver, `encoded` is the system that it was given, perhaps within `bounds`. Two
    thirds of the effort then go to checking that the solver's formulas admit these runs. The machine need
    not have all the steps of that system.
    """
    steps_for_runs = steps // 3 if encoded else steps
    sample = take_runs(machine, claims | undecided, Effort(steps_for_runs), seed)

    mismatch = ""
    compared = 0
    if encoded:
        from dsmc.checker.audit.encoding import Comparison

        comparison = Comparison(machine, encoded, Effort(steps - steps_for_runs), seed, bounds)
        mismatch = comparison.find_mismatch(sample)
        compared = comparison.count

    failure = mismatch
    refuted = claims.intersection(sample.decided)
    if refuted and not mismatch:  # a mismatch comes first, because it may be the cause
        name = machine.system.properties[min(refuted)].name
        failure = f"a random run contradicts the verdict on `{name}`"
    return Audit(
        failure, runs=sample.decided, mismatch=mismatch, steps=sample.steps, compared=compared
    )
