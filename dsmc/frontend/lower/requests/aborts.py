"""Infers which aborts of transactions are voluntary.

An abort is voluntary if a node has chosen it: the node took a branch of an `either` on which every path
aborts, while another branch could go on. The runs that take the other branch show whether it blocks later.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto
from typing import TypeGuard

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.requests.blocking import Readiness, build_test, may_wait
from dsmc.frontend.lower.requests.paths import Paths, is_injected
from dsmc.frontend.lower.routines import is_periodic
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import disj
from dsmc.ir.protocol import NetworkKind, Program
from dsmc.ir.system import Purpose


class _Outcome(Enum):
    """How the transaction has ended on a path."""

    PENDING = auto()
    ABORTED = auto()
    COMMITTED = auto()


def is_abort(statement: s.Statement, history: str) -> TypeGuard[s.Event]:
    """Return whether a statement aborts a transaction of a history, for whatever reason."""
    return _is_event(statement, history, "abort")


def mark_aborts(program: Program, history: str) -> Program:
    """Mark the chosen aborts of a history, or all if its nodes cannot tell a partition from a delay."""
    if _can_notice_partition(program):
        return _Choices(history).mark_program(program)

    def mark_all(block: s.Block) -> s.Block:
        inner = (s.map_parts(statement, lambda e: e, mark_all) for statement in block)
        return tuple(_make_voluntary(one) if is_abort(one, history) else one for one in inner)

    return map_all(program, mark_all)


def _is_event(statement: s.Statement, history: str, method: str) -> bool:
    if not isinstance(statement, s.Event):
        return False
    return statement.history == history and statement.method == method


def _make_voluntary(abort: s.Event) -> s.Event:
    return replace(abort, is_voluntary=not abort.is_refusal)


class _Choices:
    """Finds the `either` statements that offer a choice between aborting and going on."""

    def __init__(self, history: str) -> None:
        self._history = history
        self._readiness = Readiness()

    def mark_program(self, program: Program) -> Program:
        steps = replace(program, codes=tuple(replace(c, processes=()) for c in program.codes))
        marked = map_all(steps, lambda block: self._mark(block, is_atomic=True))
        codes = []
        for code, old in zip(marked.codes, program.codes, strict=True):
            threads = (replace(p, body=self._mark(p.body, is_atomic=False)) for p in old.processes)
            codes.append(replace(code, processes=tuple(threads)))
        return replace(marked, codes=tuple(codes))

    def _mark(self, block: s.Block, *, is_atomic: bool) -> s.Block:
        def mark(statement: s.Statement) -> s.Statement:
            is_inside = is_atomic or isinstance(statement, s.Atomic)
            made = s.map_parts(statement, lambda e: e, lambda b: self._mark(b, is_atomic=is_inside))
            if isinstance(made, s.Choose) and not any(map(is_injected, made.branches)):
                return replace(made, branches=tuple(self._mark_branches(made, is_atomic)))
            return made

        return tuple(map(mark, block))

    def _mark_branches(self, either: s.Choose, is_atomic: bool) -> Iterator[s.Block]:
        chosen = [self._choose_abort(branch) for branch in either.branches]
        if not any(chosen):
            yield from either.branches
            return
        others = (one for one, made in zip(either.branches, chosen, strict=True) if not made)
        ready = [self._readiness.of_branch(one, is_atomic=is_atomic) for one in others]
        ready = [condition for condition in ready if condition != x.FALSE]
        for branch, voluntary in zip(either.branches, chosen, strict=True):
            if not voluntary or not ready or voluntary == branch:
                yield branch
            elif x.TRUE in ready:
                yield voluntary
            else:  # the program counter remembers whether there was a choice
                test = build_test(disj(*ready), voluntary, branch, is_atomic=is_atomic)
                yield (test.at(either.span),)

    def _choose_abort(self, branch: s.Block) -> s.Block | None:
        """Return the branch with the first abort of each path voluntary, unless some path has none."""

        def visit(one: s.Statement, facts: set[_Outcome]) -> tuple[s.Statement, set[_Outcome]]:
            if _Outcome.PENDING not in facts:
                return one, facts
            if is_abort(one, self._history):
                return _make_voluntary(one), facts - {_Outcome.PENDING} | {_Outcome.ABORTED}
            if _is_event(one, self._history, "commit"):
                return one, facts - {_Outcome.PENDING} | {_Outcome.COMMITTED}
            return one, facts

        made, outcomes = Paths(visit).run(branch, _Outcome.PENDING)
        return made if outcomes == {_Outcome.ABORTED} else None


def _can_notice_partition(program: Program) -> bool:
    """Has the program a way to stop waiting, a timer, a failure detector or a synchronous message?"""
    for code in program.codes:
        actions = (*code.actions, *(process.action for process in code.processes))
        if code.clocks or any(action and is_periodic(action) for action in actions):
            return True
        if any(_can_give_up(process.body, is_atomic=False) for process in code.processes):
            return True
    has_detector = any(variable.purpose is Purpose.DETECTOR for variable in program.variables)
    has_rendezvous = any(one.network is NetworkKind.SYNCHRONOUS for one in program.messages)
    return bool(program.timers) or has_detector or has_rendezvous


def _can_give_up(block: s.Block, *, is_atomic: bool) -> bool:
    """Has the code of a thread a timeout, an interrupt, a failing call, or an `either` that may wait?"""
    for statement in block:
        if isinstance(statement, s.Receive) and not all(arm.pattern for arm in statement.arms):
            return True
        branches = statement.branches if isinstance(statement, s.Choose) else ()
        if any(is_injected(one) or may_wait(one, is_atomic=is_atomic) for one in branches):
            return True
        is_inside = is_atomic or isinstance(statement, s.Atomic)
        if any(_can_give_up(inner, is_atomic=is_inside) for inner in s.blocks_of(statement)):
            return True
    return False
