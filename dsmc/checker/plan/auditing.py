"""What a round of reduced searches claims, and what becomes of it after its audit (see `checker.audit`)."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import Outcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import Auditing, Steps
from dsmc.reduce.interface import Reduced, list_switches

_UNAUDITED = (
    "{}: a complete search of {:,} reduced states found no violation or witness, but the audit of its"
    " reductions did not finish ({}), so that is not yet a verdict"
)


def audit_round(query: Query, found: Outcome, parts: Sequence[Reduced]) -> Steps[Outcome]:
    """Audit what reduced systems have proved. Unless the audit passes, only runs remain of the result.

    Like the rest of the plan, this is pure.
    """
    switches = list_switches(record for part in parts for record in part.applied)
    claims = _list_claims(query, found)
    if not (query.policy.audits and switches and claims):
        return found
    transitions, is_escalated = found.statistics.transitions, query.reductions.after > 0
    audited: Outcome = yield Auditing(
        claims, switches, transitions, tuple(parts), query.audit_length, is_escalated
    )
    found = found.add(audited.ledger).doubt(*audited.doubts)
    if not (stopped := audited.statistics.stopped):
        return found
    unaudited = found.ledger.proved & (query.question.required_safety | query.question.temporal)
    names = ", ".join(
        query.facts.names[n] for n in sorted(unaudited - query.question.temporal_probes)
    )
    note = _UNAUDITED.format(
        names or query.facts.names[query.question.error], found.statistics.states, stopped
    )
    statistics = replace(found.statistics, complete=False, complete_depth=0, stopped=stopped)
    ledger = found.ledger.retract()
    return replace(found, ledger=ledger, statistics=statistics, notes=(*found.notes, note))


def _list_claims(query: Query, found: Outcome) -> frozenset[int]:
    """The safety properties that no run is said to decide. Liveness holds only without range errors."""
    ledger = found.retract_doubted().ledger
    if not query.question.temporal.isdisjoint(ledger.proved):
        return frozenset({query.question.error})
    if query.question.error in ledger.runs:
        return frozenset()
    return ledger.proved & (query.question.required_safety | {query.question.error})
