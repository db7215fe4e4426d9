"""Compares a remedy with the source, so that no advice asks for what is already there.

A reduction sees only a lowered system, and perhaps that of a variant. There `crash Server.2` has a
condition, `lose at most 1` may have no budget, and messages are duplicated although no fault says so.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.frontend.quoting import list_fault_clauses
from dsmc.frontend.syntax import ast
from dsmc.ir import expr as x
from dsmc.ir.protocol import Fault
from dsmc.reduce.declined import Declined, Remedy


def fit_to_source(declined: Declined, job: Job) -> Declined:
    """Adapt the remedy for a reduction that did not apply to what the user has actually written.

    The reduction saw only a lowered variant. It may ask for a fault budget that the source already has, and
    the remedy is then dropped.
    """
    remedy = declined.remedy
    if remedy is Remedy.BOUND_FAULT:
        unlimited = [fault for fault in _list_suspects(declined, job) if fault.limit is None]
        if unlimited:
            span = unlimited[0].span
            declined = replace(declined, file=span.source.name, line=span.line)
        else:
            remedy = Remedy.NONE
    elif remedy is Remedy.PLAIN_FAULT:
        remedy = _choose_for_condition(_list_suspects(declined, job), job)
    elif remedy is Remedy.GUARDS and unchosen(job).within == x.TRUE:
        remedy = Remedy.NONE  # the spec has no `explore while` to replace by guards
    return replace(declined, remedy=remedy, fault=None)


def _list_suspects(declined: Declined, job: Job) -> list[Fault]:
    """Return the declared faults that may be the one which has kept a reduction from applying."""
    cited = declined.fault
    if cited is None:
        return []

    faults = unchosen(job).faults
    place = (declined.file, cited.start, cited.end)
    at_place = [f for f in faults if (f.span.source.name, f.span.start, f.span.end) == place]
    # A fault that strikes inside a handler has the place of that handler.
    return at_place or [fault for fault in faults if fault.name == cited.name]


def _choose_for_condition(faults: list[Fault], job: Job) -> Remedy:
    """Return the edit that lets a fault strike any node at any time: drop its `when`, or its node."""
    for clause in list_fault_clauses(job):
        if not any(clause.span.contains(fault.span) for fault in faults):
            continue
        if clause.when:
            return Remedy.PLAIN_FAULT
        if any(isinstance(part, ast.Word) and part.node for part in clause.parts):
            return Remedy.ANY_NODE
    return Remedy.NONE
