"""Hide the changes to messages in flight that no run can repeat forever, for the proof of termination.

Example: each tick lowers the time left for each message, which looks like a write to the whole channel. That
would keep `termination` from counting the sends and receipts on it.

Three changes are hidden. A message ages, but only until it is due (`_drop_ageing`). It loses its delay bound
(`_only_lifts_bound`) or the number of its call (`_drop_renumbering`), but only once. So these changes end
when the sends do. The prover gives each read of a channel an arbitrary value, and so does not miss them.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.build import conj
from dsmc.ir.faults import DELAY, DRIFT
from dsmc.ir.marks import has_mark
from dsmc.ir.traversal import map_blocks, remove_assignments
from dsmc.reduce.protocol.instant import match_renumbering


def hide_ageing(system: y.System) -> y.System:
    """Return a system in which messages stay as they were sent, and time does not wait for them.

    This serves the proof of termination, which counts sends and receipts. A tick that ages messages would
    look like a write to their whole channel, although each message ages only until it is due.
    """
    actions = []
    for action in system.actions:
        if _only_lifts_bound(action, system):
            continue
        advances_time = action.origin.construct is y.Construct.TICK or action.origin.fault == DRIFT
        if advances_time:
            actions.append(_ignore_channels(action, system))
        else:
            actions.append(replace(action, body=_drop_renumbering(action.body)))
    return replace(system, actions=tuple(actions))


def _ignore_channels(tick: y.Action, system: y.System) -> y.Action:
    """Return a tick that neither waits for messages nor ages them."""
    channels = frozenset(system.channels)
    other_tests = [
        test
        for test in x.conjuncts(tick.guard)
        if channels.isdisjoint(looked_at((test,), system.functions_by_name))
    ]
    return replace(tick, guard=conj(*other_tests), body=remove_assignments(tick.body, channels))


def _only_lifts_bound(action: y.Action, system: y.System) -> bool:
    """Return whether an action is a `delay` fault that only frees a message from its delay bound."""
    if action.origin.fault != DELAY:
        return False
    if has_mark(action.body, s.TAKES_MERGED):
        return False  # with a cap on copies, it may also add a message
    purposes = {system.variable(name).purpose for name in s.assigned(action.body)}
    return purposes <= {y.Purpose.CHANNEL, y.Purpose.BUDGET}


def _drop_renumbering(block: s.Block) -> s.Block:
    """Leave out the code of `lower.network.renumbering` that takes messages out and puts them back.

    That code is three statements in a row. It changes only which remote call a message belongs to.
    """
    kept: list[s.Statement] = []
    for statement in block:
        last_three = (*kept[-2:], statement)
        if match_renumbering(last_three):
            del kept[-2:]
        else:
            kept.append(map_blocks(statement, _drop_renumbering))
    return tuple(kept)
