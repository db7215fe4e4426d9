"""Fairness constraints that several actions share.

Needs: the final actions. Leaves: one weak constraint for all handlers of a receiver and a sender.
Only temporal properties depend on fairness, so a program without one stays as it is.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import as_node
from dsmc.ir import expr as x
from dsmc.ir.names import FROM, SELF, own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, Fairness, Temporal

_SENDER = own("sending_node")


def share_fairness(program: Program) -> Program:
    """Let every step satisfy the constraints that the manual's table gives it."""
    if not any(isinstance(prop, Temporal) for prop in program.properties):
        return program
    for role in program.roles:
        program = _join_handlers(program, role.name)
    return program


def _join_handlers(program: Program, role: str) -> Program:
    """Give all handlers of a role one constraint, so that no choice between them is forced."""
    handlers = [a for a in program.actions if a.origin.role == role]
    senders = {a.name: sender for a in handlers if (sender := _find_sender(a))}
    if len({a.owed or a.name for a in handlers if a.name in senders}) < 2:
        return program
    is_mixed = len({sender.type for sender in senders.values()}) > 1

    def join(action: Action) -> Action:
        if is_mixed:
            node = (_SENDER, as_node(program, senders[action.name]))
            action = replace(action, names=(*action.names, node), key=(SELF, _SENDER))
        return replace(action, owed=f"{role}.{own('handlers')}")

    actions = tuple(join(a) if a.name in senders else a for a in program.actions)
    return replace(program, actions=actions)


def _find_sender(action: Action) -> x.Expr | None:
    """The sender of the message, if the action is weakly fair per receiver and sender."""
    if action.fairness is not Fairness.WEAK or not action.origin.receives:
        return None
    queued = ((p.name, x.Local(p.name, p.type)) for p in action.params if p.name == FROM)
    labels = (*queued, *action.names)
    return next((sender for name, sender in labels if action.key == (SELF, name)), None)
