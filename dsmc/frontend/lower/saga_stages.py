"""Turns the marks of `frontend.saga_starts` into assignments.

They are marks so that they add neither a step to a process nor a point at which a node can crash.
The pass therefore follows `processes` and `crash`.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.ir import stmt as s
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.traversal import rewrite_block

#: The variable that says how far the first saga has got.
SAGA_STAGE = own("saga_stage")


def store_saga_stages(program: Program) -> Program:
    """Return the program without marks of the kind `STORE`."""
    if all(variable.short_name != SAGA_STAGE for variable in program.variables):
        return program
    steps = tuple(replace(step, body=_expand_marks(step.body)) for step in program.steps)
    return replace(map_all(program, _expand_marks), steps=steps)


def _expand_marks(block: s.Block) -> s.Block:
    return rewrite_block(block, lambda statement: (s.expand_mark(statement) or statement,))
