"""Removes the stores to a quorum's collection that nothing else reads.

A quorum handler whose guard is always false leaves such a collection. The steps that fill it with
`counted` messages also fill those of other quorums, and would keep these from being recognised.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.ir import stmt as s
from dsmc.ir.access import head_of
from dsmc.reduce.errors import RangeErrors
from dsmc.reduce.protocol.network import Network
from dsmc.reduce.protocol.quorums import may_be_collection
from dsmc.smt.abstraction import Prover


def drop_unread_collections(network: Network) -> tuple[Network, list[str]]:
    """Return the network without the stores to such collections, and their names."""
    system, dropped = network.system, list[str]()
    names = [v.name for v in system.variables if may_be_collection(v)]
    heads = (e for action in system.actions for e in head_of(action))
    needed = network.observed | network.reads(*heads) if names else set()
    for name in (name for name in names if name not in needed):
        actions = tuple(replace(a, body=_drop_stores(a.body, name)) for a in system.actions)
        if name in network.reads(*(e for a in actions for e in s.all_exprs(a.body))):
            continue
        errors = RangeErrors(network, Prover(network.system))
        stores = (store for step in network.steps for store in _list_stores(step.body, name))
        if all(errors.are_impossible_in((store,), []) for store in stores):
            system = replace(system, actions=actions)
            dropped.append(name)
    return Network(system) if dropped else network, dropped


def _is_store(statement: s.Statement, name: str) -> bool:
    """Does it only assign to the variable, perhaps under a condition?"""
    is_plain = all(isinstance(st, s.If | s.Assign) for st in s.walk((statement,)))
    return is_plain and s.assigned((statement,)) == {name}


def _list_stores(block: s.Block, name: str) -> Iterator[s.Statement]:
    for statement in block:
        if _is_store(statement, name):
            yield statement
        else:
            yield from (st for inner in s.blocks_of(statement) for st in _list_stores(inner, name))


def _drop_stores(block: s.Block, name: str) -> s.Block:
    kept = (st for st in block if not _is_store(st, name))
    return tuple(s.map_parts(st, lambda e: e, lambda b: _drop_stores(b, name)) for st in kept)
