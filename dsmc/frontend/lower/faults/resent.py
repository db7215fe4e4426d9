"""Over-approximates remote calls by letting every request that was ever sent arrive again at any time.

Example: a recovery job makes eight different calls. Any subset of them may be abandoned and still in flight,
which multiplies the states by 256. Here each send also leaves an abandoned copy that is never used up, so
only one set remains: that of the requests so far.

Every real run has a counterpart with the same values, in which the copy arrives in place of an abandoned
request. That arrival is a duplicate and so no work, and no guard looks for an abandoned request. A real
state at rest is therefore at rest here too. So this proves safety properties, also those at rest. It says
nothing about liveness, and none of its runs need be real.
"""

from __future__ import annotations

from collections.abc import Container

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import conj, fields_of
from dsmc.ir.channels import Send, Take, build_send, classify_write
from dsmc.ir.system import Action
from dsmc.ir.traversal import rewrite_block


def is_abandoned(message: x.Expr) -> x.Expr:
    """Return the condition that a request or reply has given up the number of its call."""
    _sender, _receiver, number, *_ = _list_fields(message)
    return x.equal(number, x.number(0))


def add_abandoned_copies(action: Action, requests: Container[str]) -> Action:
    """Let each send to a channel of `requests` add an abandoned copy too."""

    def add_copy(statement: s.Statement) -> s.Block:
        write = classify_write(statement, requests)
        if not isinstance(write, Send):
            return (statement,)
        sender, receiver, number, request = _list_fields(write.message)
        if isinstance(number, x.Lit) and number.value == 0:
            return (statement,)  # `renumber` adds an abandoned request itself
        copy = x.Make(write.message.type, (sender, receiver, x.number(0), request))
        return statement, build_send(s.Place(write.channel), copy)

    return replace(action, body=rewrite_block(action.body, add_copy))


def spare_abandoned(action: Action, requests: Container[str], *, has_duplicate: bool) -> Action:
    """Keep an action from using up an abandoned request.

    A receipt `has_duplicate`, which stands in for it. Any other step, such as a loss, stays possible.
    """
    guard = action.guard
    body: list[s.Statement] = []
    for statement in action.body:
        write = classify_write(statement, requests)
        if not isinstance(write, Take):
            body.append(statement)
        elif has_duplicate:
            guard = conj(guard, x.negation(is_abandoned(write.chosen)))
            body.append(statement)
        else:
            body.append(s.If(x.negation(is_abandoned(write.chosen)), (statement,)))
    return replace(action, guard=guard, body=tuple(body))


def _list_fields(message: x.Expr) -> tuple[x.Expr, ...]:
    return message.args if isinstance(message, x.Make) else fields_of(message)
