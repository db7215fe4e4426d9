"""Merges local steps in a search for stuck states.

Example: a consumer reads a row, computes a new value and writes it back if the row is unchanged. The
states between its private steps multiply those of all other consumers, and none offers a way out of its own.

The graph labels a transaction (see `fusion`) with its first step, and asks whether *work* leads from every
state to a condition. The answer is the same as without merging, provided that:

1. every later step of a transaction is work, or a fault could pass for a way out (`_list_optional_actions`);
2. no fault can drop a request or a reply that is moved, and leave its caller waiting (`_build_network`);
3. every mover commutes exactly, so no event of an operation moves (`_find_movers`);
4. no mover changes a condition. `privacy` sees to that, because the conditions are in temporal properties;
5. there is no `explore while`, which could forbid the steps that finish a transaction (`_may_merge`).

Punctual threads and notifications are left alone. The argument is in docs/design/stuck-states.md.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.reduce.dying import find_discardable
from dsmc.reduce.liveness import can_recycle_messages
from dsmc.reduce.plan import Reductions
from dsmc.reduce.protocol.dead import find_dead
from dsmc.reduce.protocol.fusion import Fusion
from dsmc.reduce.protocol.local import Process, find_processes
from dsmc.reduce.protocol.network import Network, Route
from dsmc.reduce.protocol.operations import Operations
from dsmc.reduce.protocol.result import Rewriting, describe_discarding
from dsmc.reduce.protocol.unrouted import attribute_receipts
from dsmc.smt.abstraction import Prover
from dsmc.smt.interrupts import heeded


class MergedWork(NamedTuple):
    """A system whose actions are transactions, and what it takes to discard its dead messages."""

    system: y.System
    rewriting: Rewriting
    #: The network of the source, in which the dead messages were found.
    network: Network
    dead: Mapping[Route, x.Expr]


def merge_work(source: y.System, allowed: Reductions) -> MergedWork | None:
    """Extend each action to a transaction. Return None if no steps can be merged."""
    if not _may_merge(source):
        return None
    network = _build_network(source)
    processes = _find_movers(network)

    actions = []
    combined = {}
    moved: set[str] = set()
    for action in source.actions:
        transaction = action
        parts: set[str] = set()
        for process in processes:
            fusion = Fusion(process)
            transaction = fusion.extend(action.name, transaction)
            parts |= fusion.merged
            moved |= fusion.moved
        actions.append(transaction)
        if parts:
            combined[action.name] = frozenset({action.name, *parts})
    if not moved:
        return None

    # Dead messages are easier to recognise in single steps than in transactions.
    dead = _find_dead_messages(network, source) if allowed.dead_messages else {}
    rewriting = replace(
        describe_discarding(source, dead),
        merges_local_steps=True,
        combined=tuple(combined.items()),
        shifted=_list_written(source, moved),
    )
    return MergedWork(replace(source, actions=tuple(actions)), rewriting, network, dead)


def _may_merge(system: y.System) -> bool:
    """The argument reorders a way out and appends steps to it, so the result might leave a bound."""
    return system.within == x.TRUE


def _build_network(system: y.System) -> Network:
    """Return the network as a check for deadlocks sees it, so that the analyses hide no endless wait."""
    no_deadlock = y.NoDeadlock("", x.FALSE)
    return Network(replace(system, properties=(*system.properties, no_deadlock)))


def _find_movers(network: Network) -> list[Process]:
    """Return the processes that have movers. Without a list of operations, their events stay in place."""
    optional = _list_optional_actions(network.system)
    return list(find_processes(attribute_receipts(network), optional, Operations()))


def _list_optional_actions(system: y.System) -> set[str]:
    """Return the faults, the plain actions and the receipts of copies. These may only begin a transaction."""
    return {action.name for action in system.actions if not action.origin.kind.is_work}


def _find_dead_messages(network: Network, source: y.System) -> dict[Route, x.Expr]:
    """Return the same dead messages as the passes for temporal properties, which this one replaces."""
    if not source.channels:
        return {}
    if can_recycle_messages(network):
        return find_discardable(network)
    with heeded():
        return find_dead(network, Prover(source), [], {})


def _list_written(system: y.System, actions: Collection[str]) -> frozenset[str]:
    """Return the variables that the named actions assign."""
    written: set[str] = set()
    for action in system.actions:
        if action.name in actions:
            written |= s.assigned(action.body)
    return frozenset(written)
