"""Hides the changes to messages in flight that no run can repeat forever, for the proof of termination.

A message only gets older until it is due. It loses its delay bound, or the number of its call, only once.
So these changes end when the sends do. The prover gives each read of a channel an arbitrary value, and so
does not miss them.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj
from dsmc.ir.faults import DELAY, DRIFT
from dsmc.reduce.protocol.formulas import has_mark
from dsmc.reduce.protocol.instant import match_renumbering


def hide_ageing(system: y.System) -> y.System:
    """Return a system in which messages stay as they were sent, and time does not wait for them."""
    channels = frozenset(system.channels)

    def drop_ageing(block: s.Block) -> s.Block:
        kept = (
            st for st in block if not (isinstance(st, s.Assign) and st.place.base.name in channels)
        )
        return tuple(s.map_parts(st, lambda e: e, drop_ageing) for st in kept)

    def rewrite(action: y.Action) -> y.Action:
        if action.origin.construct is not y.Construct.TICK and action.origin.fault != DRIFT:
            return replace(action, body=_drop_renumbering(action.body))
        tests = x.conjuncts(action.guard)
        kept = (e for e in tests if channels.isdisjoint(looked_at((e,), system.functions_by_name)))
        return replace(action, guard=conj(*kept), body=drop_ageing(action.body))

    kept = (action for action in system.actions if not _only_lifts_bound(action, system))
    return replace(system, actions=tuple(map(rewrite, kept)))


def _only_lifts_bound(action: y.Action, system: y.System) -> bool:
    """Is it the fault `delay`? With a cap on copies, that may also add a message."""
    if action.origin.fault != DELAY or has_mark(action.body, s.TAKES_MERGED):
        return False
    purposes = {system.variable(name).purpose for name in s.assigned(action.body)}
    return purposes <= {y.Purpose.CHANNEL, y.Purpose.BUDGET}


def _drop_renumbering(block: s.Block) -> s.Block:
    """Leave out the code of `lower.network.renumbering` that takes messages out and puts them back."""
    kept: list[s.Statement] = []
    for statement in block:
        if match_renumbering((*kept[-2:], statement)):
            del kept[-2:]
        else:
            kept.append(s.map_parts(statement, lambda e: e, _drop_renumbering))
    return tuple(kept)
