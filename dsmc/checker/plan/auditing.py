"""Requests the audit of a round of reduced searches, and withdraws its proofs unless the audit passes.

A run is replayed in the original system, so a faulty reduction cannot cause a false violation. A proof
cannot be replayed. Instead, `checker.audit` tests the reductions on which it rests.
"""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.checker.findings import SearchOutcome
from dsmc.checker.plan.query import Query
from dsmc.checker.plan.requests import AuditRequest, Steps
from dsmc.reduce.interface import Reduced, list_switches

_UNAUDITED = (
    "{}: a complete search of {:,} reduced states found no violation or witness, but the audit of its"
    " reductions did not finish ({}), so that is not yet a verdict"
)


def audit_round(
    query: Query, found: SearchOutcome, parts: Sequence[Reduced]
) -> Steps[SearchOutcome]:
    """Have the reductions tested on random runs before the proofs of a reduced search are accepted.

    A failed test becomes a doubt, so that `retry` searches again without the suspect reductions. If a limit
    stops the test, the proofs are withdrawn. A search without reductions or proofs needs no audit.
    """
    used_reductions = list_switches(record for part in parts for record in part.applied)
    claims = _list_claims(query, found)
    if not (query.policy.audits and used_reductions and claims):
        return found

    audited: SearchOutcome = yield AuditRequest(
        claims=claims,
        switches=used_reductions,
        transitions=found.statistics.transitions,
        parts=tuple(parts),
        length=query.audit_length,
        is_escalated=query.reductions.after > 0,
    )
    found = found.add(audited.ledger).doubt(*audited.doubts)
    if audited.statistics.stopped:
        return _withdraw_proofs(query, found, audited.statistics.stopped)
    return found


def _withdraw_proofs(query: Query, found: SearchOutcome, stopped: str) -> SearchOutcome:
    """Withdraw the proofs of a search whose audit was `stopped`, and add a note that says why.

    Its counterexamples and witnesses stay, because each was replayed in the original system.
    """
    names = query.facts.names
    unaudited = sorted(found.ledger.proved & query.question.required) or [query.question.error]
    listed = ", ".join(names[number] for number in unaudited)
    note = _UNAUDITED.format(listed, found.statistics.states, stopped)
    return replace(
        found,
        ledger=found.ledger.retract(),
        statistics=replace(found.statistics, complete=False, complete_depth=0, stopped=stopped),
        notes=(*found.notes, note),
    )


def _list_claims(query: Query, found: SearchOutcome) -> frozenset[int]:
    """Return the safety properties for which the search claims that there is no run.

    The audit tries to refute these claims with random runs of the original system.
    """
    question = query.question
    ledger = found.retract_doubted().ledger
    if question.temporal & ledger.proved:
        return frozenset({question.error})  # a proof of liveness assumes that no step fails
    if question.error in ledger.runs:
        return frozenset()  # after a range error, no proof gives "holds" anyway
    return ledger.proved & (question.required_safety | {question.error})
