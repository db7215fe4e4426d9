"""Sequential consistency: one legal order of all operations that keeps the order of each session.

It is not local: the objects are decided together. What breaks PRAM breaks it, and is found quickly; so
is, mostly, an order that respects real time, which is one of these. The rest is searched.
"""

from __future__ import annotations

from dsmc.histories.budget import Budget, Exhausted
from dsmc.histories.consistency.causal import causal_convergent, causal_memory
from dsmc.histories.consistency.interleaving import Blocked, interleaved
from dsmc.histories.consistency.reads_from import Readings, readings
from dsmc.histories.consistency.sessions import in_turn, lanes
from dsmc.histories.linearization.linearizable import clash, linearized, why_not
from dsmc.histories.model import Operations, Status
from dsmc.histories.objects import Specification
from dsmc.histories.verdict import Holds, Reason, Undecided, Verdict, Violated

_SECONDS = 3.0  # at most, for an order that respects real time
_LAST = 6  # so many of the last operations of a long order are named


def sequential(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Is there one legal order that keeps that of each session (Lamport 1979)?"""
    told = readings(history, spec)
    if isinstance(told, Violated):
        return told
    if isinstance(told, Readings) and told.are_told:  # to try many takes longer than to search
        for weaker in (causal_memory, causal_convergent):
            found = weaker(history, spec, budget)
            if isinstance(found, Violated):
                return found
    by_time = _by_time(history, spec, budget)
    if by_time is not None:
        return Holds(by_time)
    return search_interleavings(history, spec, budget)


def search_interleavings(history: Operations, spec: Specification, budget: Budget) -> Verdict:
    """Decide sequential consistency by search alone, which also chooses open results."""
    try:
        order = interleaved(spec, lanes(history.operations), budget)
    except Exhausted as limit:
        return Undecided(f"{limit}")
    if isinstance(order, Blocked):
        return _violated(spec, order)
    return Holds(tuple(o.id for o in order))


def _by_time(history: Operations, spec: Specification, budget: Budget) -> tuple[int, ...] | None:
    """An order that respects real time too, if one is found with a tenth of the time."""
    try:
        found = linearized(in_turn(history), spec, Budget(min(_SECONDS, budget.left / 10)))
    except Exhausted:
        return None
    return found if isinstance(found, tuple) else None


def _violated(spec: Specification, blocked: Blocked) -> Violated:
    last = blocked.order[-_LAST:]
    names = ", ".join(f"#{one.id}" for one in last)
    ends = f": it ends with {names}" if names else ""
    answered = [(one, state) for one, state in blocked.following if one.status is Status.OK]
    reasons = tuple(
        Reason("illegal", last[-1].id if last else None, one.id, clash(spec, state, one))
        for one, state in answered
    )
    sentences = (
        "No legal order of the operations respects session order.",
        f"The longest legal prefix has length {len(blocked.order)}{ends}.",
        *(why_not(spec, state, one) for one, state in answered),
    )
    involved = (*(o.id for o in last), *(one.id for one, _ in answered))
    return Violated("not sequential", sentences, reasons, involved)
