"""Says in which states a branch of an `either` can go on: it need not wait, and changes the state.

Example: for the branch `await granted; tx.commit`, the condition is `granted`. It is the weakest
precondition of the branch's first step. Where that is unknown, the condition is false. An abort beside
the branch then counts as a refusal, so doubt cannot make `available` hold.
"""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import NOWHERE
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.flow import mutexes
from dsmc.frontend.lower.inspection import find_synchronous_kinds
from dsmc.frontend.lower.procs import atomic, redirect_exits
from dsmc.frontend.lower.requests.context import Context, is_step, list_certain
from dsmc.frontend.lower.requests.paths import is_injected
from dsmc.frontend.lower.routines import Sending, list_kinds
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import apply, default, disj
from dsmc.ir.names import own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program
from dsmc.ir.simplify import simplify
from dsmc.ir.traversal import list_assignments, map_blocks, rewrite_block

#: Ends the code at a point where the branch has got under way.
_PROCEEDS = s.Leave()
#: The flag that a branch has committed or sent a message, and the scope around that branch.
_CHANGED = x.Local(own("changed"), t.BOOL)
_BRANCH = own("branch")
#: The statements that do not yet get a branch of a thread under way.
_WITHOUT_EFFECT = s.Let | s.Pick | s.Require | s.Mark | s.If | s.Scoped | s.Leave | s.Try | s.Throw


def build_test(condition: x.Expr, yes: s.Block, no: s.Block, *, is_atomic: bool) -> s.Statement:
    """Return an `if` whose test takes no step of its own."""
    if is_atomic:
        return s.If(condition, yes, no)
    if_true = (s.Mark(s.GUARD, (condition,)), *yes)
    if_false = (s.Mark(s.GUARD, (x.negation(condition),)), *no)
    return s.Choose((if_true, if_false))


class Readiness:
    """Builds the conditions for one history of a program. They bind no name twice."""

    def __init__(self, program: Program, history: str) -> None:
        self._history = history
        self._precondition = Precondition(NOWHERE, count(1))
        self._synchronous = find_synchronous_kinds(program)

    def of_branch(self, branch: s.Block, context: Context) -> x.Expr:
        """Return a condition under which a branch changes the state without a message or a wait.

        Atomic code must run to its end. Where that is unclear, the branch counts as blocked.
        """
        if any(_has_wait(self._build_step((later,), is_atomic=True)) for later in context.after):
            return x.FALSE
        code = self._build_step(branch, is_atomic=context.is_atomic)
        if context.is_free or self._always_changes(branch, context):
            return self._find_condition(code) if _has_wait(code) else x.TRUE
        if not context.is_atomic:
            return x.FALSE
        return self._find_condition(self._require_change(code, context))

    def _build_step(self, block: s.Block, *, is_atomic: bool) -> s.Block:
        """Return the first step of a block. A synchronous send waits for a handler that accepts it."""

        def block_send(statement: s.Statement) -> s.Block:
            return (s.Require(x.FALSE) if self._is_synchronous(statement) else statement,)

        return atomic(
            _extract_first_step(rewrite_block(block, block_send), is_atomic), lambda _: ""
        )

    def _is_synchronous(self, statement: s.Statement) -> bool:
        kinds = list_kinds(statement.message) if isinstance(statement, Sending) else ()
        return not self._synchronous.isdisjoint(kinds)

    def _find_change(self, statement: s.Statement, context: Context) -> x.Expr:
        """Return when a statement makes a change that the rest of its step cannot undo."""
        match statement:
            case s.Event(self._history, method="commit"):
                return x.TRUE
            case s.Send(message) if context.received not in list_kinds(message):
                return x.TRUE
            case s.Broadcast(message, _, to) if context.received not in list_kinds(message):
                return simplify(apply(Op.NE, to, default(to.type)))
        return x.FALSE

    def _always_changes(self, branch: s.Block, context: Context) -> bool:
        """Does a branch certainly commit, send, or bring its thread to another control point?"""
        certain = list(list_certain((*branch, *context.following)))
        inner = (
            part for st in certain if isinstance(st, s.Atomic) for part in list_certain(st.body)
        )
        if any(self._find_change(st, context) == x.TRUE for st in (*certain, *inner)):
            return True
        # The first step of the branch starts at the control point of the choice.
        steps_at_choice = 1 if any(map(is_step, list_certain(branch))) else 0
        return not context.is_atomic and sum(map(is_step, certain)) > steps_at_choice

    def _require_change(self, code: s.Block, context: Context) -> s.Block:
        """Return atomic code that blocks unless it commits, sends, or gives a variable a new value.

        The rest of the step may restore the variables that it assigns, so those do not count.
        """

        def record(statement: s.Statement) -> s.Block:
            change = self._find_change(statement, context)
            if change == x.FALSE:
                return (statement,)
            return statement, s.SetLocal(_CHANGED.name, t.BOOL, disj(change, _CHANGED))

        restorable = s.assigned((*context.before, *context.after))
        written = (assignment.place.base for assignment in list_assignments(code))
        old = {
            v: x.Local(own(f"old {v.name}"), v.type) for v in written if v.name not in restorable
        }
        differences = (apply(Op.NE, variable, local) for variable, local in old.items())
        return (
            s.SetLocal(_CHANGED.name, t.BOOL, x.FALSE),
            *(s.Let(local.name, variable) for variable, local in old.items()),
            s.Scoped(_BRANCH, redirect_exits(rewrite_block(code, record), _BRANCH)),
            s.Require(disj(_CHANGED, *differences)),
        )

    def _find_condition(self, code: s.Block) -> x.Expr:
        """Return when atomic code can run to its end; false if a loop hides that."""
        # Weakest preconditions know only variables, so these stand in for the mutable locals.
        writes = (st for st in s.walk(code) if isinstance(st, s.SetLocal))
        mutable = {write.name: x.Global(write.name, write.type) for write in writes}
        code = s.map_local_writes(code, lambda w: (s.Assign(s.Place(mutable[w.name]), w.value),))

        def restore_locals(e: x.Expr) -> x.Expr:
            if isinstance(e, x.Global) and e.name in mutable:
                return x.Local(e.name, e.type)
            return x.map_children(restore_locals, e)

        try:
            condition = self._precondition.of_body(s.substitute_in(code, mutable))
        except Mistakes:
            return x.FALSE
        return simplify(restore_locals(condition))


def _has_wait(code: s.Block) -> bool:
    return any(isinstance(st, s.Require | s.Pick) for st in s.walk(code))


def _extract_first_step(branch: s.Block, is_atomic: bool) -> s.Block:
    """Return the start of a branch as code of one step, in which every wait is a `require` or a `pick`."""
    scopes = {st.name for st in s.walk(branch) if isinstance(st, s.Scoped)}

    def cut_block(block: s.Block, is_atomic: bool) -> s.Block:
        code: list[s.Statement] = []
        for statement in block:
            code += cut_statement(statement, is_atomic)
            if code[-1:] == [_PROCEEDS]:
                break
        return tuple(code)

    def cut_statement(statement: s.Statement, is_atomic: bool) -> Iterator[s.Statement]:
        match statement:
            case s.Leave(name) if name not in scopes:
                yield _PROCEEDS
            case s.Await(condition):
                yield s.Require(condition)
            case s.If(condition, then, orelse) if isinstance(known := simplify(condition), x.Lit):
                yield from cut_block(then if known.value else orelse, is_atomic)
            case s.Choose(branches):
                written = [cut_block(arm, is_atomic) for arm in branches if not is_injected(arm)]
                if len(written) == 1:
                    yield from written[0]
                else:
                    yield s.Choose(tuple(written))
            case s.Labelled(_, body):
                yield from cut_block(body, is_atomic)
            case s.Atomic(body):
                yield from cut_block(body, is_atomic=True)
                if not is_atomic:
                    yield _PROCEEDS
            case s.Lock(body=body):
                is_free, _ = mutexes.taken(statement, x.TRUE)
                yield from (s.Require(is_free), *cut_block(body, is_atomic=False), _PROCEEDS)
            case s.Receive(arms):  # no message need arrive, so only a timeout counts
                timeouts = [arm.when for arm in arms if arm.pattern is None]
                if x.TRUE not in timeouts:
                    yield s.Choose(tuple((s.Require(when),) for when in (x.FALSE, *timeouts)))
                yield _PROCEEDS
            case s.Loop(body):
                yield from (*cut_block(body, is_atomic=False), _PROCEEDS)
            case s.While(condition, body) if not is_atomic:
                yield s.If(condition, (*cut_block(body, is_atomic=False), _PROCEEDS))
            case s.Break() | s.Stop() | s.Return():
                yield _PROCEEDS
            case _ if is_atomic or isinstance(statement, _WITHOUT_EFFECT):
                yield map_blocks(statement, lambda b: cut_block(b, is_atomic))
            case _:
                yield _PROCEEDS

    return cut_block(branch, is_atomic)
