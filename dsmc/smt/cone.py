"""Restricts a step to the statements on which some variables depend: their cone of influence.

The result has every run of the step, with the same values of those variables. It may have more runs,
because it lacks the range errors of the other statements. Steps that differ only elsewhere, as in a monitor
or in how they store messages, become equal, so the prover can reuse its answers about them.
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
    """Keep the conditions and jumps of a step, and what they or the final `variables` depend on."""
    # It only grows as the step is read backwards, so it includes what is needed after any later jump.
    needed = set(variables)

    def restrict_block(block: s.Block) -> s.Block:
        kept = [found for st in reversed(block) if (found := restrict_statement(st))]
        return tuple(reversed(kept))

    def restrict_statement(st: s.Statement) -> s.Statement | None:
        if isinstance(st, s.For | s.While):
            return restrict_loop(st)
        if s.blocks_of(st):
            st = map_blocks(st, restrict_block)
        if not is_needed(st):
            return None
        needed.update(*map(list_inputs, s.exprs_of(st)))
        return st

    def restrict_loop(loop: s.For | s.While) -> s.Statement | None:
        while True:
            size, kept = len(needed), map_blocks(loop, restrict_block)
            if not is_needed(kept):
                return None
            needed.update(*map(list_inputs, s.exprs_of(loop)))
            if len(needed) == size:
                return kept

    def is_needed(st: s.Statement) -> bool:
        match st:
            case s.Assign(place):
                return place.base.name in needed
            case s.Let(name):
                return name in needed
            case s.Pick() | s.Require() | s.Leave():
                return True
        return any(s.blocks_of(st))

    return restrict_block(step)
