"""Restricts a step to the statements on which some variables depend: their cone of influence.

The result has every run of the step, with the same values of those variables. It may have more runs,
because it lacks the range errors of the other statements. Steps that differ only elsewhere, as in a monitor
or in how they store messages, become equal, so the prover can reuse its answers about them.

Example: for the variable `x`, the step `y := 1; z := 2; x := y` becomes `y := 1; x := y`.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeAlias

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.traversal import map_blocks

#: Returns the variables and local names that an expression may read.
ListInputs: TypeAlias = Callable[[x.Expr], frozenset[str]]


def restrict_step(step: s.Block, variables: frozenset[str], list_inputs: ListInputs) -> s.Block:
    """Return the slice of a step that decides whether it can run, and the final values of `variables`.

    For `x`, the step `y := 1; z := 2; x := y` becomes `y := 1; x := y`. The code is read backwards, and a
    statement is kept if it picks, requires or jumps, or sets a name that later code needs.
    """
    # It only grows as the step is read backwards, so it includes what is needed after any later jump.
    needed = set(variables)

    def restrict_block(block: s.Block) -> s.Block:
        last_first = [restrict_statement(statement) for statement in reversed(block)]
        return tuple(statement for statement in reversed(last_first) if statement)

    def restrict_statement(statement: s.Statement) -> s.Statement | None:
        if isinstance(statement, s.For | s.While):
            return restrict_loop(statement)
        if s.blocks_of(statement):
            statement = map_blocks(statement, restrict_block)
        if not is_needed(statement):
            return None
        needed.update(*map(list_inputs, s.exprs_of(statement)))
        return statement

    def restrict_loop(loop: s.For | s.While) -> s.Statement | None:
        """Read the body until nothing more is needed, since each iteration feeds the next."""
        while True:
            size = len(needed)
            kept = map_blocks(loop, restrict_block)
            if not is_needed(kept):
                return None
            needed.update(*map(list_inputs, s.exprs_of(loop)))
            if len(needed) == size:
                return kept

    def is_needed(statement: s.Statement) -> bool:
        match statement:
            case s.Assign(place):
                return place.base.name in needed
            case s.Let(name):
                return name in needed
            case s.Pick() | s.Require() | s.Leave():
                return True
        return any(s.blocks_of(statement))  # a branch or loop is needed if anything is left in it

    return restrict_block(step)
