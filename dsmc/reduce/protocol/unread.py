"""Removes the stores to a quorum's collection that nothing else reads.

Example: `on 3 of Vote when FAST` never fires if the constant `FAST` is false, but its votes are still
collected. If `Vote` is `counted`, the same steps also fill the collections of other quorums, and the
useless stores would keep those quorums from being recognised.

Every step stays, and has the same effect on all other variables, provided that:

1. no property, guard or remaining statement reads the collection (`drop_unread_collections`);
2. no removed store can have a range error (`_are_stores_safe`).
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of
from dsmc.ir.traversal import map_blocks
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.quorums import may_be_collection
from dsmc.smt.abstraction import Prover


def drop_unread_collections(network: Network) -> tuple[Network, list[str]]:
    """Stop collecting the votes of quorums that never use them, such as one whose guard is always false.

    Return the network without these stores, and the names of the variables that held the votes.
    """
    system = network.system
    collections = [variable.name for variable in system.variables if may_be_collection(variable)]
    if not collections:
        return network, []

    # A variable is needed if a property reads it, or the parameters or the guard of an action do.
    in_heads = chain.from_iterable(map(head_of, system.actions))
    needed = network.observed | network.reads(*in_heads)
    dropped = []
    for name in collections:
        if name in needed:
            continue
        # A store may read the collection itself, so look for readers once the stores are gone.
        actions = tuple(
            replace(action, body=_drop_stores(action.body, name)) for action in system.actions
        )
        in_bodies = chain.from_iterable(s.all_exprs(action.body) for action in actions)
        if name not in network.reads(*in_bodies) and _are_stores_safe(network, name):
            system = replace(system, actions=actions)
            dropped.append(name)

    if dropped:
        network = Network(system)
    return network, dropped


def _are_stores_safe(network: Network, name: str) -> bool:
    """Return whether no store to the variable can have a range error, in any state."""
    errors = RangeErrors(network, Prover(network.system))
    stores = chain.from_iterable(_list_stores(step.body, name) for step in network.steps)
    return all(errors.are_impossible_in((store,), known=[]) for store in stores)


def _is_store(statement: s.Statement, name: str) -> bool:
    """Return whether a statement only assigns to the variable, perhaps under a condition."""
    is_plain = all(isinstance(inner, s.If | s.Assign) for inner in s.walk((statement,)))
    return is_plain and s.assigned((statement,)) == {name}


def _list_stores(block: s.Block, name: str) -> Iterator[s.Statement]:
    """Yield the statements that `_drop_stores` removes."""
    for statement in block:
        if _is_store(statement, name):
            yield statement
        else:
            for inner in s.blocks_of(statement):
                yield from _list_stores(inner, name)


def _drop_stores(block: s.Block, name: str) -> s.Block:
    """Remove the statements that only assign to the variable, at any depth."""
    kept = (statement for statement in block if not _is_store(statement, name))
    return tuple(
        map_blocks(statement, lambda inner: _drop_stores(inner, name)) for statement in kept
    )
