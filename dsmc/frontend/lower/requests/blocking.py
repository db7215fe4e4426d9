"""Says in which states a branch of an `either` can go on without waiting."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count

from dsmc.base.diagnostics import Mistakes
from dsmc.base.source import NOWHERE
from dsmc.frontend.lower.enabled import Precondition
from dsmc.frontend.lower.flow import mutexes
from dsmc.frontend.lower.procs import atomic
from dsmc.frontend.lower.requests.paths import is_injected
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.simplify import simplify

#: Ends the code at a point where the branch has got under way.
_PROCEEDS = s.Leave()


def may_wait(branch: s.Block, *, is_atomic: bool) -> bool:
    """Return whether some path through a branch meets a wait before its first effect."""
    return _has_wait(_cut(branch, is_atomic))


def build_test(condition: x.Expr, yes: s.Block, no: s.Block, *, is_atomic: bool) -> s.Statement:
    """Return an `if` whose test takes no step of its own."""
    if is_atomic:
        return s.If(condition, yes, no)
    guards = (s.Mark(s.GUARD, (one,)) for one in (condition, x.negation(condition)))
    return s.Choose(tuple((guard, *block) for guard, block in zip(guards, (yes, no), strict=True)))


class Readiness:
    """Builds the conditions for one program. They bind no name twice."""

    def __init__(self) -> None:
        self._precondition = Precondition(NOWHERE, count(1))

    def of_branch(self, branch: s.Block, *, is_atomic: bool) -> x.Expr:
        """Return the condition that a branch reaches its first effect without a message or a wait.

        Atomic code must run to its end. If a loop hides whether it can, the branch counts as blocked.
        """
        code = atomic(_cut(branch, is_atomic), lambda _: "")
        if not _has_wait(code):
            return x.TRUE
        # Weakest preconditions know only variables, so these stand in for the mutable locals.
        writes = (one for one in s.walk(code) if isinstance(one, s.SetLocal))
        mutable = {one.name: x.Global(one.name, one.type) for one in writes}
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
    return any(isinstance(one, s.Require | s.Pick) for one in s.walk(code))


def _cut(branch: s.Block, is_atomic: bool) -> s.Block:
    """Return the start of a branch as code of one step, in which every wait is a `require` or a `pick`."""
    scopes = {one.name for one in s.walk(branch) if isinstance(one, s.Scoped)}

    def cut_block(block: s.Block, is_atomic: bool) -> s.Block:
        made: list[s.Statement] = []
        for statement in block:
            made += cut_statement(statement, is_atomic)
            if made[-1:] == [_PROCEEDS]:
                break
        return tuple(made)

    def cut_statement(statement: s.Statement, is_atomic: bool) -> Iterator[s.Statement]:
        match statement:
            case s.Leave(name) if name not in scopes:
                yield _PROCEEDS
            case s.Await(condition):
                yield s.Require(condition)
            case s.If(condition, then, orelse) if isinstance(known := simplify(condition), x.Lit):
                yield from cut_block(then if known.value else orelse, is_atomic)
            case s.Choose(branches):
                written = [cut_block(one, is_atomic) for one in branches if not is_injected(one)]
                yield from written[0] if len(written) == 1 else (s.Choose(tuple(written)),)
            case s.Labelled(_, body):
                yield from cut_block(body, is_atomic)
            case s.Atomic(body):
                yield from cut_block(body, True)
                yield from () if is_atomic else (_PROCEEDS,)
            case s.Lock(body=body):
                is_free, _ = mutexes.taken(statement, x.TRUE)
                yield from (s.Require(is_free), *cut_block(body, False), _PROCEEDS)
            case s.Receive(arms):
                timeouts = [arm.when for arm in arms if arm.pattern is None]
                if x.TRUE not in timeouts:
                    yield s.Choose(tuple((s.Require(when),) for when in (x.FALSE, *timeouts)))
                yield _PROCEEDS
            case s.Loop(body):
                yield from (*cut_block(body, False), _PROCEEDS)
            case s.While(condition, body) if not is_atomic:
                yield s.If(condition, (*cut_block(body, False), _PROCEEDS))
            case s.Break() | s.Stop() | s.Return():
                yield _PROCEEDS
            case _ if is_atomic or isinstance(statement, _WITHOUT_EFFECT):
                yield s.map_parts(statement, lambda e: e, lambda b: cut_block(b, is_atomic))
            case _:
                yield _PROCEEDS

    return cut_block(branch, is_atomic)


_WITHOUT_EFFECT = s.Let | s.Pick | s.Require | s.Mark | s.If | s.Scoped | s.Leave | s.Try | s.Throw
