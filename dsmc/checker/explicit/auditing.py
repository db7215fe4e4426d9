"""What a round of reduced searches claims, and what becomes of it after its audit (see `checker.audit`)."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.backends.python.machine import PythonMachine
from dsmc.base.frozen import replace
from dsmc.checker.explicit import merge
from dsmc.checker.explicit.attempt import Auditing, Query, Steps
from dsmc.checker.explicit.proved import Ledger
from dsmc.engine.doubts import Doubt, DoubtKind, blame
from dsmc.engine.outcome import Explored, Verdict
from dsmc.reduce.interface import Reduced, list_switches


def audit_round(query: Query, found: Explored, parts: Sequence[Reduced]) -> Steps[Explored]:
    """Audit what reduced systems have proved. Unless the audit passes, only runs remain of the result.

    Like the rest of the plan, this is pure.
    """
    switches = list_switches(record for part in parts for record in part.in_effect)
    claims = _list_claims(query, found)
    if not (query.audit and switches and claims):
        return found
    transitions, is_escalated = found.statistics.transitions, query.reductions.after > 0
    audited: Explored = yield Auditing(
        claims, switches, transitions, tuple(parts), query.audit, is_escalated
    )
    stopped = audited.statistics.stopped
    if not (audited.doubts or stopped):
        return found
    s = found.statistics
    return replace(
        found,
        decided=found.decided | audited.decided,
        not_shortest=found.not_shortest.union(audited.decided),
        statistics=replace(s, complete=False, complete_depth=0, stopped=stopped or s.stopped),
        proven=frozenset(),
        lives=found.lives and replace(found.lives, found=merge.find_lassos(found)),
        doubts=found.doubts + audited.doubts,
    )


def _list_claims(query: Query, found: Explored) -> frozenset[int]:
    """The safety properties that no run is said to decide. Liveness holds only without range errors."""
    if any(lived.verdict is Verdict.HOLDS for lived in merge.find_verdicts(found).values()):
        return frozenset({query.error})
    doubted = [doubt.properties for doubt in found.doubts]
    if query.error in found.decided or None in doubted:
        return frozenset()
    claims = found.proven & (query.wanted - query.limits.aside | {query.error})
    return claims.difference(found.decided, *filter(None, doubted))


def run_audit(
    machine: PythonMachine, request: Auditing, ledger: Ledger, seed: int
) -> tuple[Explored, str]:
    """Return the runs and the doubt that an audit finds, and its outcome for the log.

    Raises `ReductionError` if a claim in the ledger is refuted.
    """
    from dsmc.checker.audit import audit_system
    from dsmc.checker.audit.effort import scale_effort, scale_extra_effort
    from dsmc.checker.audit.reductions import audit_reductions

    solved = ledger.audit(request, seed)
    steps = scale_effort(machine.system, request.transitions) * request.length
    extra = scale_extra_effort(machine.system, request.switches) if request.is_escalated else 0
    tested = audit_reductions(request.parts, steps + extra, seed)
    with blame(*request.switches):
        audit = audit_system(machine, request.claims, steps // 8, seed=seed)
    found = replace(merge.nothing_explored(""), decided=audit.runs)
    if not (failure := audit.failure or tested.failure):
        done = filter(None, (str(tested), f"{audit.steps:,} random steps", solved))
        return found, f"passed: {', '.join(done)}"
    doubt = Doubt(DoubtKind.FAILED_AUDIT, tested.suspects or request.switches, failure)
    return replace(found, doubts=(doubt,)), f"failed: {failure}"
