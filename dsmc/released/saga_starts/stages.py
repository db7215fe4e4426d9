"""Keeps track of how far a saga has got, for the reading of `requests`.

Requests arrive as marks, which add neither a step to a process nor a point at which a node can crash.
The pass follows `transactions`, so an event counts only once it is committed.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, me
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.traversal import rewrite_block

#: The variable with the stage. Its subject is the history.
SAGA_STAGE = own("saga_stage")
STAGE_TYPE = t.Enum("Stage", ("idle", "requested", "recorded"))
IDLE = x.Lit(0, STAGE_TYPE)
REQUESTED = x.Lit(1, STAGE_TYPE)
RECORDED = x.Lit(2, STAGE_TYPE)


def store_saga_stages(program: Program) -> Program:
    """Assign the stage at requests and events. If each node has a stage, only its `end` counts."""
    stage = next((v for v in program.variables if v.short_name == SAGA_STAGE), None)
    if stage is None:
        return program

    def store_stage(statement: s.Statement) -> s.Block:
        if isinstance(statement, s.Event) and statement.history == stage.subject:
            if stage.owner is None:
                return statement, assign(stage, RECORDED)
            if statement.method == "end":
                return statement, assign(stage, RECORDED, me(stage.owner))
        return (s.expand_mark(statement) or statement,)

    def rewrite(block: s.Block) -> s.Block:
        return rewrite_block(block, store_stage)

    steps = tuple(replace(step, body=rewrite(step.body)) for step in program.steps)
    return replace(map_all(program, rewrite), steps=steps)
