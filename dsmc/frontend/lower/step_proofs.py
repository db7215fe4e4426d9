"""Ask the solver what one step does to a condition, in any state. False means that nothing was proved.

Example: `rest := 1` makes `rest == 0` false, and a step that does not assign `rest` keeps it false. The
proofs assume only the types of the variables, so they hold in every reachable state too.
"""

from __future__ import annotations

import math
from collections.abc import Iterator
from contextlib import closing, contextmanager
from typing import TYPE_CHECKING

from dsmc.base.work import limit_work
from dsmc.frontend.lower.procs import append_to_exits
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import build_head
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Action, System
from dsmc.smt.workspace import new_workspace

if TYPE_CHECKING:
    from dsmc.smt.abstraction import Prover


def prove_keeps_false(action: Action, condition: x.Expr, program: Program) -> bool:
    """Prove that no step of an action makes a condition true, for any values of its local names."""
    # Those names are independent of the action's parameters, even if they are spelt alike.
    names = {name: own(f"other.{name}") for name in x.free_names(condition)}
    is_false = x.negation(x.renamed(condition, names))
    step = (*build_head(action), *action.body)
    with _open_prover(program) as prover:
        return prover.proves_after(is_false, [step], is_false)


def prove_makes_false(action: Action, condition: x.Expr, program: Program) -> bool:
    """Prove that a condition, which may use an action's parameters, is false after each of its steps."""
    end = s.Assert(x.TRUE, message=own("end"))
    step = (*build_head(action), *append_to_exits(action.body, (end,)))
    with _open_prover(program) as prover:
        return prover.proves_within(step, [(end, x.negation(condition))])


@contextmanager
def _open_prover(program: Program) -> Iterator[Prover]:
    from dsmc.smt.abstraction import Prover
    from dsmc.smt.interrupts import heeded

    declarations = System(
        program.name,
        program.roles,
        program.variables,
        program.functions,
        init=(),
        actions=(),
        properties=(),
    )
    # A spec must always lower to the same system, whatever the solver has been asked before.
    with heeded(), new_workspace(), limit_work(math.inf), closing(Prover(declarations)) as prover:
        yield prover
