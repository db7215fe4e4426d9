"""Which steps of a lowered system commit which declared faults."""

from __future__ import annotations

from collections.abc import Sequence

from dsmc.base.frozen import replace
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.faults import BYZANTINE, FROM_START, MUTATE, OMISSIONS
from dsmc.ir.names import own
from dsmc.ir.protocol import Fault
from dsmc.ir.traversal import rewrite_block


def describe_fault(fault: Fault) -> str:
    """Return the name and target of a fault, as in `crash Server`."""
    role = fault.role.name if fault.role else ""
    return " ".join(filter(None, (fault.name, role, fault.message, fault.label)))


def list_committed(action: y.Action, faults: Sequence[Fault]) -> list[Fault]:
    """Return the faults that a whole action may stand for; several if its origin does not say which."""
    origin = action.origin
    if origin.component_fault:
        return [fault for fault in faults if fault.span == origin.span]
    marks = [st for st in s.walk(action.body) if isinstance(st, s.Mark)]
    kinds = {"", *(told_kind(mark, mark.kind) for mark in marks if len(mark.args) == 3)}
    labels = {mark.text for mark in marks if mark.kind == origin.fault}
    if origin.fault == MUTATE:
        labels = {origin.receives or origin.text}
    roles = (origin.role, *origin.hosts)
    found = [
        fault
        for fault in faults
        if fault.name == origin.fault
        and fault.message in kinds
        and (not labels or not fault.label or fault.label in labels)
        and (fault.role is None or fault.name in OMISSIONS or fault.role.name in roles)
    ]
    return [fault for fault in found if fault.span == origin.span] or found


def list_marked(statement: s.Statement, faults: Sequence[Fault]) -> list[Fault]:
    """Return the faults that a mark records: those of a labelled statement, or of the initial state."""
    marked = (statement.kind, statement.text) if isinstance(statement, s.Mark) else None
    if marked == (BYZANTINE, FROM_START):
        found = [fault for fault in faults if fault.span == statement.span]
        # Two imports of one file share their spans.
        types = {part.type for e in s.all_exprs((statement,)) for part in x.walk(e)}
        return [fault for fault in found if fault.role in types] or found
    return [fault for fault in faults if fault.label and (fault.name, fault.label) == marked]


def instrument_faults(
    system: y.System, declared: Sequence[Fault], chosen: Sequence[Fault]
) -> tuple[y.System, dict[int, Fault]]:
    """Make each chosen fault violate an assertion of its own, and return the faults by its number.

    The system loses all properties but its assertions and range errors.
    """
    kept = tuple(p for p in system.properties if isinstance(p, y.NoError | y.Assertion))
    first = len(kept)
    assertions = [y.Assertion(own(f"fault {n}"), first + n) for n in range(len(chosen))]

    def report(faults: list[Fault]) -> s.Block:
        pairs = zip(chosen, assertions, strict=True)
        return tuple(s.Assert(x.FALSE, a.number) for f, a in pairs if any(f is g for g in faults))

    def rewrite(block: s.Block) -> s.Block:
        return rewrite_block(block, lambda st: (st, *report(list_marked(st, chosen))))

    actions = tuple(
        replace(a, body=(*report(list_committed(a, declared)), *rewrite(a.body)))
        for a in system.actions
    )
    properties = (*kept, *assertions)
    system = replace(system, init=rewrite(system.init), actions=actions, properties=properties)
    return system, {a.number: fault for a, fault in zip(assertions, chosen, strict=True)}
