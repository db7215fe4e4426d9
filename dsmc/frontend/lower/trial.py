"""Tests whether some code can change the state, by running it and undoing its effects.

Unlike a weakest precondition, this works for any code. It cannot be negated.

Example: the trial of `x := y` is `let saved = x; x := y; require x != saved; x := saved`. Every assigned
variable is restored, and marks and assertions are removed, so a trial that passes leaves no trace.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import redirect_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, assign, disj, internal
from dsmc.ir.channels import is_merge
from dsmc.ir.fresh import Fresh
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.traversal import rewrite_block

#: Records within a step that it passed a certain mark; false between steps.
PASSED = internal(own("passed_mark"), t.BOOL, x.FALSE)


def build_trial(block: s.Block, fresh: Fresh) -> s.Block:
    """Code without effect that blocks unless `block` can change a variable or merge a message."""
    silent = fresh.apart(_silence(block))
    suffix = fresh.suffix()
    written = dict.fromkeys(st.place.base for st in s.find_all(silent, s.Assign))
    saved = {v: x.Local(f"saved{n}{suffix}", v.type) for n, v in enumerate(written)}
    scope = f"trial{suffix}"

    save = (s.Let(old.name, variable) for variable, old in saved.items())
    run = s.Scoped(scope, redirect_exits(silent, scope))
    differences = (apply(Op.NE, variable, old) for variable, old in saved.items())
    restore = (s.Assign(s.Place(variable), old) for variable, old in saved.items())
    return (*save, run, s.Require(disj(x.FALSE, *differences)), *restore)


def declare_passed(program: Program) -> Program:
    """Add the variable `PASSED` if an action needs it."""
    is_used = any(PASSED.name in s.assigned(action.body) for action in program.actions)
    if not is_used or PASSED in program.variables:
        return program
    return replace(program, variables=(*program.variables, PASSED))


def _silence(block: s.Block) -> s.Block:
    def silence(statement: s.Statement) -> s.Block:
        if is_merge(statement):
            return (assign(PASSED, x.TRUE),)
        return () if isinstance(statement, s.Mark | s.Assert) else (statement,)

    return rewrite_block(block, silence)
