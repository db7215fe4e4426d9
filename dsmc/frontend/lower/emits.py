"""Makes every engine evaluate the arguments of `emit` that can cause a range error.

Example: `emit Shown(held?)` fails if `held` is `none`. An `emit` is only a mark, which a search skips, so
the pass puts `let checked = held?` before it. Nothing reads that name, so the error is its only effect.

Needs: actions only. Leaves: each such argument in a `let` before its mark.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.frontend.lower.build import evaluate_for_errors
from dsmc.ir import stmt as s
from dsmc.ir.fresh import Fresh, code_of
from dsmc.ir.protocol import Program


def emits(program: Program) -> Program:
    """Evaluate the arguments that can fail before each mark of an `emit`."""
    if not program.events:
        return program
    fresh = Fresh(code_of(program))

    def check(mark: s.Mark) -> s.Block:
        return (*(let.at(mark.span) for let in evaluate_for_errors(mark.args, fresh)), mark)

    actions = tuple(replace(a, body=s.map_emits(a.body, check)) for a in program.actions)
    return replace(program, init=s.map_emits(program.init, check), actions=actions)
