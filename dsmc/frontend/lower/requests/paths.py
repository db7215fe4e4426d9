"""Follows all paths through code without procedures, whatever blocks and jumps they pass.

Example: in `loop { send Put to peer; receive { … } }`, the send comes before any receipt, and so it is a
request. Each iteration is a new operation, so no facts flow back to the head of a loop. That is why this
is not built on `ir.flow`, which computes a fixed point.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable
from typing import Generic, TypeVar

from dsmc.base.frozen import replace
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.flow import Jump
from dsmc.ir.simplify import simplify

Fact = TypeVar("Fact")


def is_injected(branch: s.Block) -> bool:
    """Return whether a branch of a choice is a fault or the `or` block of a `try`, and no `either`."""
    return any(_is_injected_throw(statement) for statement in branch[-1:])


def _is_injected_throw(statement: s.Statement) -> bool:
    return isinstance(statement, s.Throw) and bool(statement.label or statement.is_interrupt)


class Paths(Generic[Fact]):
    """A forward analysis that rewrites the code. Each loop is followed once.

    `visit` gets each statement, in the order of the text, with the facts of the paths that reach it. It
    returns the statement to keep, and the facts after it or, for a compound one, at the start of its blocks.
    """

    def __init__(
        self, visit: Callable[[s.Statement, set[Fact]], tuple[s.Statement, set[Fact]]]
    ) -> None:
        self._visit = visit
        #: The facts at the jumps whose target has not been reached yet.
        self._jumps: dict[s.Statement, set[Fact]] = defaultdict(set)

    def run(self, block: s.Block, start: Fact) -> tuple[s.Block, set[Fact]]:
        """Return the rewritten block, and the facts of all paths that end it or jump out of it."""
        rewritten, facts = self._follow(block, {start})
        return rewritten, facts | self._take_jumps(lambda _: True)

    def _follow(self, block: s.Block, facts: set[Fact]) -> tuple[s.Block, set[Fact]]:
        rewritten = []
        for statement in block:
            visited, facts = self._visit(statement, facts)
            entered, facts = self._enter(visited, facts)
            rewritten.append(entered)
        return tuple(rewritten), facts

    def _follow_branches(
        self, branches: Iterable[s.Block], facts: set[Fact]
    ) -> tuple[list[s.Block], set[Fact]]:
        """Return the rewritten branches, and the facts at the end of any of them."""
        rewritten = []
        after: set[Fact] = set()
        for branch in branches:
            block, at_end = self._follow(branch, facts)
            rewritten.append(block)
            after |= at_end
        return rewritten, after

    def _enter(self, statement: s.Statement, facts: set[Fact]) -> tuple[s.Statement, set[Fact]]:
        """Return a statement with its blocks rewritten, and the facts that reach the next one."""
        match statement:
            case _ if isinstance(statement, Jump):
                if not _is_injected_throw(statement):
                    self._jumps[statement] |= facts
                return statement, set()
            case s.If(condition, then, orelse):
                known = simplify(condition)
                then, if_true = self._follow(then, set() if known == x.FALSE else facts)
                orelse, if_false = self._follow(orelse, set() if known == x.TRUE else facts)
                return replace(statement, then=then, orelse=orelse), if_true | if_false
            case s.Choose(branches):
                blocks, after = self._follow_branches(branches, facts)
                return replace(statement, branches=tuple(blocks)), after
            case s.Receive(arms):
                blocks, after = self._follow_branches((arm.body for arm in arms), facts)
                pairs = zip(arms, blocks, strict=True)
                arms = tuple(replace(arm, body=block) for arm, block in pairs)
                return replace(statement, arms=arms), after
            case s.Loop() | s.While() | s.For():
                return self._enter_loop(statement, facts)
            case s.Try():
                return self._enter_try(statement, facts)
            case s.Scoped(name, body):
                body, after = self._follow(body, facts)
                return replace(statement, body=body), after | self._jumps.pop(s.Leave(name), set())
            case s.Labelled() | s.Atomic() | s.Lock():
                body, after = self._follow(statement.body, facts)
                return replace(statement, body=body), after
        return statement, facts

    def _enter_loop(
        self, loop: s.Loop | s.While | s.For, facts: set[Fact]
    ) -> tuple[s.Statement, set[Fact]]:
        outer_breaks = self._jumps.pop(s.Break(), set())
        test = simplify(loop.condition) if isinstance(loop, s.While) else None
        body, after = self._follow(loop.body, set() if test == x.FALSE else facts)
        breaks = self._jumps[s.Break()]
        self._jumps[s.Break()] = outer_breaks

        is_endless = isinstance(loop, s.Loop) or test == x.TRUE
        at_exit = breaks if is_endless else facts | after | breaks
        return replace(loop, body=body), at_exit

    def _enter_try(self, statement: s.Try, facts: set[Fact]) -> tuple[s.Statement, set[Fact]]:
        outer = self._jumps
        self._jumps = defaultdict(set)
        body, after = self._follow(statement.body, facts)
        thrown = self._take_jumps(
            lambda jump: isinstance(jump, s.Throw) and statement.catches(jump.error)
        )
        for jump, earlier in outer.items():
            self._jumps[jump] |= earlier
        # If only faults lead to the handler, it is visited, but its paths do not count.
        handler, caught = self._follow(statement.handler, thrown or facts)
        if thrown:
            after = after | caught
        return replace(statement, body=body, handler=handler), after

    def _take_jumps(self, is_wanted: Callable[[s.Statement], bool]) -> set[Fact]:
        """Remove some of the pending jumps, and return their facts."""
        wanted = [jump for jump in self._jumps if is_wanted(jump)]
        return set().union(*map(self._jumps.pop, wanted))


def list_reached(block: s.Block) -> list[s.Statement]:
    """Return the statements of a block, without those that a constant condition or a jump cuts off."""
    reached = []

    def visit(statement: s.Statement, facts: set[None]) -> tuple[s.Statement, set[None]]:
        if facts:
            reached.append(statement)
        return statement, facts

    Paths(visit).run(block, None)
    return reached
