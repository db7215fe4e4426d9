"""`corrupt`: a message in flight says something else. If it is `signed`, that is noticed: it is thrown away.

Needs: the channels. Leaves: a step for each kind of message that may change.
"""

from __future__ import annotations

from dsmc.frontend.lower.faults.byzantine import anything
from dsmc.frontend.lower.faults.channel import Message, counted, keep
from dsmc.frontend.lower.faults.copies import is_copied
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import apply, disj
from dsmc.ir.faults import CORRUPT
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Fault, Program


def corrupt(program: Program) -> Program:
    """Let messages change on their way."""
    for fault in program.faults:
        if fault.name == CORRUPT:
            program = _one(program, fault)
    return program


def _one(program: Program, fault: Fault) -> Program:
    def changed(message: Message) -> tuple[x.Expr, s.Block] | None:
        if message.decl.signed:
            return x.TRUE, (message.marked("lose"), message.without())
        _, _, was = message.parts()
        if not was:
            return None
        said, params = anything(message.decl, fault)
        picks = tuple(s.Pick(p.name, p.type, p.domain, p.where) for p in params)
        lets, remaining = keep(message.remaining)
        now = (message.with_other((*said, *remaining)), message.marked("send", said))
        ways: list[s.Block] = [(message.marked("lose"), message.without(), *now)]
        if is_copied(program, message.decl):
            copied = (message.marked("duplicate"), message.marked("lose"))
            ways.append((s.Require(_may_stay(program, message)), *copied, *now))
        other = disj(*(apply(Op.NE, *pair) for pair in zip(was, said, strict=True)))
        return x.TRUE, (*lets, *picks, s.Require(other), s.Choose(tuple(ways)))

    return counted(program, fault, changed)


def _may_stay(program: Program, message: Message) -> x.Expr:
    """In a queue copies are made when it is their turn: or it could be filled with them without end."""
    overtaken = any(f.name == "reorder" for f in program.faults)
    return apply(Op.EQ, message.place, x.number(0)) if message.fifo and not overtaken else x.TRUE
