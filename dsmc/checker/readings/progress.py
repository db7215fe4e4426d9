"""Proves that the observers of shared readings make no step count as progress.

A step is progress if it changes the state, and a state is at rest if no work would change it. Example: a
timeout only records an event that the spec's own guarantees ignore. It is then no progress, and a state in
which it is enabled may be at rest. An added observer that remembers the event would hide that state from
a `quiescent` property.

That cannot happen to a step that always changes a variable which the spec has in any case: it is progress
with and without the observer. The code shows this for most steps (`lower.analyses.stuttering`).
This module asks the solver about the others, such as `inbox -= item` for an `item in inbox`.
"""

from __future__ import annotations

from collections.abc import Collection
from contextlib import closing

from dsmc.base.defects import contain_defect
from dsmc.base.work import limit_work
from dsmc.checker.audit.claims import describe_claim, refute_claims, scale_work
from dsmc.ir import expr as x
from dsmc.ir.build import conj, read
from dsmc.ir.system import Action, Purpose, System
from dsmc.reduce.protocol.network import Network
from dsmc.smt.abstraction import Prover
from dsmc.smt.claims import Proved, collect_proved
from dsmc.smt.interrupts import heeded

#: The most work for the proof. Without one, the readings get searches of their own.
_SOLVER_WORK = 0.5
#: The variables whose change counts. No guarantee adds one of them, and no variant merges their values.
_COUNTED = (
    Purpose.DECLARED,
    Purpose.BUDGET,
    Purpose.STATUS,
    Purpose.COUNTER,
    Purpose.LOOP,
    Purpose.RECEIVED,
    Purpose.QUORUM,
)


def always_change_state(system: System, actions: Collection[Action]) -> bool:
    """Return whether each step of some actions is proved to change a variable that is no observer's.

    The solver's claims are audited at once, because the search that relies on them may have no audit.
    """
    claims: list[Proved] = []
    with contain_defect("the proof that extra properties can share a search"):
        with collect_proved(claims.append):
            is_proved = _prove_changes(system, actions)
        if is_proved:
            _audit(claims)
        return is_proved
    return False


def _prove_changes(system: System, actions: Collection[Action]) -> bool:
    counted = {variable.name for variable in system.variables if variable.purpose in _COUNTED}
    counted -= {observer.variable for observer in system.observers}
    steps = [step for step in Network(system).steps if step.action in actions]

    with heeded(), limit_work(_SOLVER_WORK), closing(Prover(system)) as prover:
        for step in steps:
            written = [read(system.variable(name)) for name in sorted(step.writes & counted)]
            unchanged = conj(*(x.equal(x.before(value), value) for value in written))
            if not prover.proves_after(x.TRUE, [step.block], x.negation(unchanged)):
                return False
    return True


def _audit(claims: list[Proved]) -> None:
    """Raise `AssertionError` if a random state refutes a claim."""
    tested = refute_claims(claims, scale_work(len(claims), transitions=0))
    if tested.refuted is not None:
        subject = describe_claim(claims[tested.refuted].claim)
        raise AssertionError(f"a random state refutes what the solver proved {subject}")
