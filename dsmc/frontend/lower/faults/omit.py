"""`omit send R`, `omit receive R`: nodes of which any message may be lost, as they send or receive it.

Needs: the channels. Leaves: who omits, where only so many nodes do; a step for each kind of message that
such a node may send, or get.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import Budget, build_condition, names_of, unique
from dsmc.frontend.lower.faults.channel import Message, striking
from dsmc.frontend.lower.network.wire import can_be
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import assign, conj, disj, is_node_of, narrowed, read, status_of
from dsmc.ir.faults import OMISSIONS, OMIT_SEND
from dsmc.ir.names import SELF
from dsmc.ir.protocol import Fault, Program


def omit(program: Program) -> Program:
    """Let nodes omit to send or to receive."""
    for fault in program.faults:
        if fault.name in OMISSIONS:
            program = _one(program, fault)
    return program


def _one(program: Program, fault: Fault) -> Program:
    role = fault.role
    assert role is not None
    taken = names_of(program.variables)
    budget = Budget(fault, taken)
    who = status_of(role, "omits")
    who = replace(who, name=unique(who.name, taken))

    def omitted(message: Message) -> tuple[x.Expr, s.Block] | None:
        sender, receiver, _ = message.parts()
        node = sender if fault.name == OMIT_SEND else receiver
        if not can_be(node.type, role):
            return None
        one = narrowed(node, role)
        omits, begins = read(who, one), (assign(who, x.TRUE, one), *budget.spend)
        may = disj(omits, budget.left) if budget.spend else x.TRUE
        more = (s.If(omits, (), begins),) if budget.spend else ()
        may = conj(may, x.substitute(build_condition(fault, program), {SELF: one}))
        return conj(is_node_of(node, role), may), (message.marked("lose"), message.without(), *more)

    variables = (who, *budget.variables) if budget.spend else ()
    return striking(program, fault, omitted, variables)
