"""Removes the conditions on which the faults of components depend, because they hold the budgets.

The result is only analysed, never run: it tells where a thread could get with any budget.

Example: `if failures < MOST { emit fault …; sleep 1 }` becomes a free choice of that block. The thread
then reaches its `sleep` even if `MOST` is 0, so raising a budget cannot make it punctual and remove runs.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.protocol import Program
from dsmc.ir.traversal import map_blocks


def remove_fault_guards(program: Program) -> Program:
    """Return the program in which nothing prevents a block with an `emit fault` from getting there.

    The `emit fault` must be a statement of the block itself, or of an `atomic` block or a procedure in it.
    """
    procedures = {proc.name: proc.body for proc in program.procs}

    def is_fault(statement: s.Statement) -> bool:
        match statement:
            case s.CallProc(name):
                return has_fault(procedures[name])
            case s.Atomic(body) | s.Labelled(_, body):
                return has_fault(body)
        return bool(s.find_faulty_instance(statement))

    def has_fault(block: s.Block) -> bool:
        return any(map(is_fault, block))

    def remove_test(statement: s.Statement) -> s.Statement:
        """Turn a condition that leads to a fault into a free choice."""
        match map_blocks(statement, remove_guards):
            case s.If(_, then, orelse) if has_fault(then) or has_fault(orelse):
                return s.Choose((then, orelse))
            case s.While(body=body) | s.For(body=body) if has_fault(body):
                return s.Choose(((s.Loop(body),), ()))
            case s.Receive(arms) as wait:
                opened = (replace(a, when=x.TRUE) if has_fault(a.body) else a for a in arms)
                return replace(wait, arms=tuple(opened))
            case other:
                return other

    def remove_guards(block: s.Block) -> s.Block:
        """Drop the statements that could block before the last fault of the block."""
        last_fault = max((n for n, statement in enumerate(block) if is_fault(statement)), default=0)
        before = (
            st for st in block[:last_fault] if not isinstance(st, s.Require | s.Await | s.Pick)
        )
        return tuple(map(remove_test, (*before, *block[last_fault:])))

    return map_all(program, remove_guards)
