"""`cascade R over n`: a node may crash while more than n messages are in flight to it.

Example: under `cascade Server over 1`, the crash of a server is enabled while two requests wait for it.

The load is right only if the channels count every copy. They therefore become `watched`, the type checker
rejects unlimited duplication with this fault, and the checker does not cap copies.

Needs: the crash step (see `crash.py`) and the channels. Leaves: the load in the guard of that step.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node, caption
from dsmc.frontend.lower.network.wire import can_be
from dsmc.ir import expr as x
from dsmc.ir import types as t
from dsmc.ir.build import apply, conj, fields_of, me, read
from dsmc.ir.faults import CASCADE
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Program
from dsmc.ir.signatures import UNBOUNDED
from dsmc.ir.system import Action, Variable

_COUNT = t.Int(0, UNBOUNDED)


def cascade(program: Program) -> Program:
    """Allow the crashes of `cascade` only under overload."""
    for fault in program.faults:
        if fault.name == CASCADE and fault.role:
            program = _require_overload(program, fault, fault.role)
    return program


def _require_overload(program: Program, fault: Fault, role: t.Role) -> Program:
    names = [c.variable for c in program.channels if any(can_be(m.receiver, role) for m in c.kinds)]
    load: x.Expr = x.number(0)
    for channel in (v for v in program.variables if v.name in names):
        load = apply(Op.ADD, load, _count_waiting(program, channel, me(role)), type=_COUNT)

    def restrict(action: Action) -> Action:
        # Two imports of one file share their spans, so the role must match too.
        is_of_line = action.span == fault.span and action.origin.role == role.name
        if action.origin.fault != CASCADE or not is_of_line:
            return action
        guard = conj(action.guard, apply(Op.GT, load, fault.argument))
        return replace(action, guard=guard, body=(caption("crash from overload"), *action.body))

    actions = tuple(map(restrict, program.actions))
    return replace(program, actions=actions, watched=(*program.watched, *names))


def _count_waiting(program: Program, channel: Variable, node: x.Expr) -> x.Expr:
    """Return the number of messages to a node in a bag, or in the queues from all senders."""
    node = as_node(program, node)
    name = own("waiting")
    match channel.type:
        case t.Bag(t.Record() as record):
            _sender, receiver, *_ = fields_of(x.Local(name, record))
            is_for_node = x.equal(as_node(program, receiver), node)
            messages = x.Binder(name, record, read(channel), is_for_node)
            return x.Fold(x.Quantifier.SUM, (messages,), x.number(1), _COUNT)
    senders = x.Binder(name, node.type, x.whole(node.type), x.TRUE)
    length = apply(Op.LEN, read(channel, x.Local(name, node.type), node), type=_COUNT)
    return x.Fold(x.Quantifier.SUM, (senders,), length, _COUNT)
