"""Questions about the text of some code that several passes ask.

Example: the direction of `tries += 1` is `Op.ADD`. The answers say nothing about
whether a statement runs.
"""

from __future__ import annotations

from collections.abc import Iterable

from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.ops import Op
from dsmc.ir.protocol import NetworkKind, Program


def find_direction(assignment: s.Assign) -> Op | None:
    """Return the operator of `n += c` or `n -= c` with a positive constant, and otherwise None."""
    value = assignment.value
    if isinstance(value, x.Convert):
        value = value.of
    match value:
        case x.Apply(Op.ADD | Op.SUB as operator, (counter, x.Lit(int(amount)))):
            if counter == assignment.place.value and amount > 0:
                return operator
    return None


def are_monotonic(assignments: Iterable[s.Assign]) -> bool:
    """Return whether the assignments all count up, or all count down."""
    return set(map(find_direction, assignments)) in ({Op.ADD}, {Op.SUB})


def find_synchronous_kinds(program: Program) -> set[str]:
    """Return the kinds of messages that are handled within the step of their sender."""
    return {decl.kind.name for decl in program.messages if decl.network is NetworkKind.SYNCHRONOUS}
