"""Lets a process keep its local steps although it receives from a channel that has no routes.

Example: `call_until_answered` retries once its messages have left the network. That guard reads two
channels, so `Network` finds no routes in them, and a receipt looks like foreign code that moves the
caller's program counter. No step of the caller would then be private.

Here such a receipt is attributed to its thread. The channel stays an ordinary shared variable, so no
step that sends on it, receives from it or reads it is a mover.
"""

from __future__ import annotations

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import system as y
from dsmc.ir import types as t
from dsmc.ir.build import me
from dsmc.ir.marks import has_mark
from dsmc.ir.names import SELF
from dsmc.reduce.declined import Remedy, decline
from dsmc.reduce.protocol.formulas import rewrite
from dsmc.reduce.protocol.network import Network, Step


def attribute_receipts(network: Network) -> Network:
    """Return a network in which each `receive` is recognisable as a step of its thread.

    `Network` does not restate the receipts from a channel that a guard or property inspects. Such a step
    would look like foreign code that moves the thread's program counter, and no step of the thread could
    be merged.
    """
    system = network.system
    unrouted = network.list_unrouted_channels()
    program_counters = y.Purpose.COUNTER.select(system.variables)

    def is_unrouted_receipt(step: Step) -> bool:
        moves_thread = not step.writes.isdisjoint(program_counters)
        if step.route or not moves_thread or not has_mark(step.body, "receive"):
            return False
        return any(network.reads(param.domain, param.where) & unrouted for param in step.params)

    _report_inspecting_guards(network)
    steps = [
        expose_receiver(system, step) if is_unrouted_receipt(step) else step
        for step in network.steps
    ]
    return network.with_steps(system, steps)


def expose_receiver(system: y.System, step: Step) -> Step:
    """Restate a receipt from a channel without routes as a step of the node `self`.

    Its guard then tests `pc[self]` instead of `pc[message.receiver]`, which shows where in its process the
    step belongs. The message stays a parameter, so the step is never moved or appended to another.
    """
    action = step.action
    role = next(role for role in system.roles if role.name == action.origin.role)
    node = me(role)
    # The action may define `self` as the receiver of its message. Here `self` becomes a free name.
    receiver = dict(action.names).get(SELF, node)
    if not isinstance(receiver, x.Lit):  # the only node of a role stays a constant
        action = y.map_action(action, lambda expr: rewrite(expr, {receiver: node}))

    # The index of a thread must come first, as in its other steps, so the message goes last.
    message, *other_params = [param for param in action.params if param.name != SELF]
    lets = (s.Let(name, value) for name, value in action.names if name != SELF)
    body = (*lets, *action.body)
    params = (*other_params, message)
    return Step(step.action, locals=(node,), params=params, guard=action.guard, body=body)


def _report_inspecting_guards(network: Network) -> None:
    """Tell the user which guards limit the reduction by reading a bag of messages.

    Queues are left out, because the guard of every delivery from a queue reads its channel.
    """
    system = network.system
    bags = {name for name in system.channels if isinstance(system.variable(name).type, t.Bag)}
    for action in system.actions:
        origin = action.origin
        is_step_of_node = origin.role and origin.kind.is_own  # and no fault
        if is_step_of_node and network.reads(action.guard) & bags:
            reason = "a guard reads messages in flight, so their sends and receipts are not moved"
            decline("local_steps", reason, origin.span, Remedy.NONE)
