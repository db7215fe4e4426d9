"""The approximations of a program with unbounded channels.

A node that retransmits forever makes a channel unbounded. Allowing those messages to be duplicated (see
`lower.faults.copies`) merges them and over-approximates the program: what holds after refinement holds,
and a run without duplication is a real run. The same goes for allowing more losses.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from dsmc.base.frozen import replace
from dsmc.checker.ledger import Relation
from dsmc.checker.plan.variants.decisions import Variant
from dsmc.frontend.lower.faults.copies import BACKLOG, JOINED
from dsmc.frontend.lower.network.wire import told_kind
from dsmc.ir import stmt as s
from dsmc.ir.access import find_observed_channels
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.system import Action, System
from dsmc.reduce import late


def approximate(original: Variant, system: System, unbounded: frozenset[str]) -> Iterator[Variant]:
    """Yield over-approximations from the coarsest to the finest, then an under-approximation."""
    if system.watched or find_observed_channels(system):
        return  # merging would change what guards or properties see
    program = without_losses(original.program, system)
    duplicable = list_duplicable(program)
    if unbounded <= duplicable or "" in duplicable:
        return  # these messages are merged already

    # Each duplicate may be answered, so the replies would pile up next.
    kinds = _add_replies(system, unbounded)
    under = Variant(
        with_copies(program, kinds, frozenset({JOINED})),
        "identical messages merged without duplicates",
        states=original.states,
        relation=Relation.UNDER_APPROXIMATION,
        parent=original,
    )
    merged = Variant(
        with_copies(program, kinds),
        "identical messages merged",
        states=original.states,
        relation=Relation.OVER_APPROXIMATION,
        parent=original,
        hunted=(original, under),
    )
    if any(f.name == "lose" and f.limit is not None for f in program.faults):
        yield replace(merged, program=_allow_all_losses(merged.program), loses_more=True)
    yield merged
    if kinds != unbounded:
        yield replace(merged, program=with_copies(program, unbounded))
    yield under


def _allow_all_losses(program: Program) -> Program:
    """Return the program without the budgets of its message losses."""
    faults = (replace(f, limit=None) if f.name == "lose" else f for f in program.faults)
    return replace(program, faults=tuple(faults))


def _add_replies(system: System, kinds: frozenset[str]) -> frozenset[str]:
    """Add to some message kinds all that are sent in reply to them, directly or indirectly."""
    steps = [(_list_kinds(a, "receive"), _list_kinds(a, "send")) for a in system.actions]
    size = 0
    while len(kinds) > size:
        size = len(kinds)
        for received, sent in steps:
            if received & kinds:
                kinds |= sent
    return kinds


def _list_kinds(action: Action, event: str) -> frozenset[str]:
    """Return the message kinds of an action's "send" or "receive" events."""
    kinds = (told_kind(statement, event) for statement in s.walk(action.body))
    return frozenset(kind for kind in kinds if kind)


def without_losses(program: Program, system: System) -> Program:
    """Remove the message losses from a program if no property can distinguish them from delays."""
    origins = (action.origin for action in late.without_losses(system).actions)
    if any("lose" in (origin.fault, origin.component_fault) for origin in origins):
        return program
    return replace(program, faults=tuple(f for f in program.faults if f.name != "lose"))


def list_duplicable(program: Program) -> frozenset[str]:
    """Return the message kinds with unlimited duplication. The empty name stands for all kinds."""
    return frozenset(f.message for f in program.faults if f.name == "duplicate" and f.limit is None)


def with_copies(
    program: Program, kinds: Iterable[str], flags: frozenset[str] = frozenset({BACKLOG})
) -> Program:
    """Allow unlimited duplication of some message kinds in a program."""
    new = sorted(set(kinds) - list_duplicable(program))
    faults = (Fault("duplicate", None, kind, "", None, flags) for kind in new)
    return replace(program, faults=(*program.faults, *faults))
