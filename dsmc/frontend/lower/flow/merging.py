"""Which statements of a process take no step of their own. docs/design/semantics.md states the rules.

A binding or a test without a place belongs to the step before it: they are parts of one statement of the
spec. So does the end of an operation, which nobody in the system sees. Its beginning is a step: others
may do something between two operations of a client.
"""

from __future__ import annotations

from dsmc.base.frozen import replace
from dsmc.base.source import NOWHERE
from dsmc.frontend.conditions import fold_constant
from dsmc.frontend.lower.faults.tried import may_block
from dsmc.frontend.lower.in_flight import is_observed
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import reads_state
from dsmc.ir.fresh import local_names
from dsmc.ir.names import DECIDE, SELF
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.simplify import simplify
from dsmc.ir.total import total

#: Events that belong to the step before them.
_ENDS = ("end", "refused", "unknown")
#: Statements that belong to the step before them if they have no place.
_PARTS = (s.Let, s.If, s.SetLocal, s.Pick, s.Await)


def continues_step(statement: s.Statement) -> bool:
    """Does a statement belong to the step before it?"""
    ends = isinstance(statement, s.Event) and statement.kind in _ENDS
    return ends or (not statement.span.source.name and isinstance(statement, _PARTS))


def continues_arm(first: s.Statement, arm: s.Arm | s.Collect, program: Program) -> bool:
    """Does the first statement of an arm belong to the step that takes the arm?

    An `atomic` in a hidden operation does if nothing can tell that the arm is taken later instead.
    """
    if isinstance(first, s.SetLocal):
        return not reads_state(first.value)
    if not isinstance(first, s.Atomic) or first.span != arm.span:
        return False
    head = replace(arm, body=(), after=None) if isinstance(arm, s.Arm) else replace(arm, body=())
    if any(map(reads_state, s.exprs_of(s.Receive((head,))))) or may_block(first.body):
        return False
    if arm.pattern is None:
        return True
    message = program.message(arm.pattern.kind)
    can_wait = message.network is NetworkKind.UNORDERED and not message.delay
    return can_wait and not is_observed(program, message)


class Constants:
    """The values that cannot change in a thread, whose number has the name `thread`."""

    def __init__(self, thread: str, program: Program) -> None:
        self._fixed_names = {SELF, thread}
        self._evaluates = program.folds_conditions
        self._functions = {function.name: function for function in program.functions}

    def is_constant(self, e: x.Expr) -> bool:
        """Does an expression depend on nothing that changes?"""
        is_fixed = not reads_state(e) and x.free_names(e) <= self._fixed_names
        return is_fixed and not (DECIDE in self._functions and self._decides(e))

    def _decides(self, e: x.Expr) -> bool:
        """A replay may reverse a decision in the middle of a thread, so its result must be stored."""
        called = (part.function for part in x.walk(e) if isinstance(part, x.Call))
        return any(name == DECIDE or self._decides(self._functions[name].body) for name in called)

    def _can_fold(self, let: s.Let, rest: s.Block) -> bool:
        return self.is_constant(let.value) and (
            let.name in local_names(rest)
            or total(simplify(let.value), self._functions)
            or (self._evaluates and fold_constant(let.value, self._functions, {}) is not None)
        )

    def fold(self, block: s.Block) -> s.Block:
        """Replace each `let` of a constant by its value.

        One that may be undefined stays unless a later statement uses it. If a `let` began a step, as
        the first argument of a call does, the next `let` of that step begins it.
        """
        kept: list[s.Statement] = []
        known: dict[str, x.Expr] = {}
        vacant = NOWHERE
        for number, statement in enumerate(block, 1):
            (made,) = s.substitute_in((statement,), known)
            place = made.span if made.span.source.name else vacant
            if isinstance(made, s.Let) and self._can_fold(made, block[number:]):
                known[made.name], vacant = made.value, place
            else:
                kept.append(replace(made).at(place) if isinstance(made, s.Let) else made)
                vacant = NOWHERE
        return tuple(kept)
