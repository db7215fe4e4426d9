"""Ghost code by which a search shows that a suspected pitfall really occurs (see `suspect.Witness`)."""

from __future__ import annotations

from collections.abc import Callable

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import assign, default, internal, read
from dsmc.ir.names import own
from dsmc.ir.protocol import Program
from dsmc.ir.system import Invariant, Storage, Variable
from dsmc.ir.traversal import rewrite_block


def make_ghost(name: str, type: t.Type) -> Variable:
    """Return a ghost variable that starts with the default of its type, and that no spec can name."""
    return replace(internal(own(name), type, default(type)), storage=Storage.GHOST)


_OCCURRED = make_ghost("occurred", t.BOOL)
#: The only property of an instrumented program. It is violated exactly if the pitfall occurs.
NEVER_OCCURS = Invariant(own("pitfall"), x.negation(read(_OCCURRED)))


def report_if(condition: x.Expr) -> s.Statement:
    """Return code that says that the pitfall has occurred, if a condition is true."""
    return s.If(condition, (assign(_OCCURRED, x.TRUE),))


def instrument(
    program: Program, ghost: Variable, rewrite: Callable[[s.Statement], s.Block]
) -> Program:
    """Return a program whose statements are rewritten to track a `ghost` and to call `report_if`."""
    program = map_all(program, lambda block: rewrite_block(block, rewrite))
    variables = (*program.variables, ghost, _OCCURRED)
    return replace(program, variables=variables, properties=(NEVER_OCCURS,), promises=())
