"""Find the symmetric types that the state of an observer depends on.

An *observer* follows the events of a history, and its variable holds only the number of its state. So a
permutation cannot rename the nodes and symbols in it directly. But an observer compares them only for
equality. A permutation therefore maps its state after some events to its state after the permuted events
(`backends.observing.Numbered.rename`). That must be done for every type in those events (`find_observed`).
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.history import FAULT, RECOVERED
from dsmc.ir.system import Observer, System
from dsmc.reduce.symmetry.permute import Named, names_in

#: The events that occur whether or not a node takes part in the history.
NODE_EVENTS = ("crash", RECOVERED, FAULT)
#: The observers of other objects ignore the crash of a node that is no client.
_RECORD_CRASHES = ("broadcast", "commit", "replicas")


def find_events(block: s.Block) -> Iterator[x.Observe]:
    """Yield the events that some code passes to observers."""
    for statement in s.walk(block):
        if isinstance(statement, s.Assign) and isinstance(statement.value, x.Observe):
            yield statement.value


def find_all_events(system: System, observer: Observer) -> Iterator[x.Observe]:
    """Yield the events that a system passes to one observer."""
    bodies = [action.body for action in system.actions]
    for block in (system.init, *bodies):
        for event in find_events(block):
            if event.observer == observer.variable:
                yield event


def find_observed(system: System, observer: Observer) -> frozenset[Named]:
    """Return the roles and symbols whose values the state of an observer can depend on.

    An *observer* follows the events of a history, so these are the types in the events' arguments. Symmetry
    reduction must permute its state whenever it permutes one of them.
    """
    records_crashes = observer.history.object in _RECORD_CRASHES
    types: set[Named] = set()
    for event in find_all_events(system, observer):
        kind = observer.occasions[event.event].kind
        if kind in NODE_EVENTS and not records_crashes:
            continue  # it matters only for a client, whose role occurs in other events too
        for argument in event.args:
            types |= names_in(narrow(argument).type)
    return frozenset(types)


def find_permuted(system: System, types: tuple[Named, ...]) -> list[tuple[Observer, Named]]:
    """Pair each observer with each of the symmetric `types` that it depends on."""
    pairs = []
    for observer in system.observers:
        observed = find_observed(system, observer)
        pairs += [(observer, of) for of in types if of in observed]
    return pairs


def list_swappable(observer: Observer) -> list[Named]:
    """Return the roles and symbols in an observer's events. Generated C refers to them by position."""
    types: set[Named] = set()
    for occasion in observer.occasions:
        for argument_type in occasion.types:
            types |= names_in(argument_type)
    return sorted(types, key=lambda of: of.name)


def narrow(e: x.Expr) -> x.Expr:
    """Return a `Node` as a value of its role, if the role is known. Any other expression stays."""
    match e:
        case x.Convert(inner, t.NodeId()):
            return inner
        case x.Lit(value, t.NodeId() as nodes):
            role, ordinal = t.node_role(nodes, value)
            return x.Lit(ordinal, role)
    return e
