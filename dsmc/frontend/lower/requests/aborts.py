"""Infers which aborts of transactions are voluntary.

An abort is voluntary if a node has chosen it: the node took a branch of an `either` on which every
path aborts, while another branch could go on. The runs that take the other branch show whether it blocks
later. In a program that cannot time out, the aborts of local transactions are voluntary too.
Code that this analysis does not understand leaves an abort unmarked, and so a refusal.

Example: the abort in `either { await granted; tx.commit } or { tx.abort }` is voluntary only in the
states in which `granted` is true. In the others it is the only way on.
"""

from __future__ import annotations

from collections.abc import Iterator
from enum import Enum, auto
from itertools import starmap
from typing import TypeGuard, TypeVar

from dsmc.base.frozen import replace
from dsmc.frontend.lower.procs import map_all
from dsmc.frontend.lower.requests.blocking import Readiness, build_test
from dsmc.frontend.lower.requests.context import Context, find_handler_context
from dsmc.frontend.lower.requests.local import can_time_out, is_event, is_local
from dsmc.frontend.lower.requests.paths import Paths, is_injected, list_reached
from dsmc.frontend.lower.routines import Sending, is_periodic
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.build import disj
from dsmc.ir.fresh import code_of
from dsmc.ir.protocol import Handler, Hook, Process, Program, QuorumHandler, RoleAction, RoleCode
from dsmc.ir.system import Action, Fairness
from dsmc.ir.traversal import map_blocks, rewrite_block

_Handler = TypeVar("_Handler", Handler, QuorumHandler)
_Action = TypeVar("_Action", Action, RoleAction, Hook)
_Routine = TypeVar("_Routine", Process, RoleAction)


class _Outcome(Enum):
    """How the transaction has ended on a path."""

    PENDING = auto()
    ABORTED = auto()
    COMMITTED = auto()


def is_abort(statement: s.Statement, history: str) -> TypeGuard[s.Event]:
    """Return whether a statement aborts a transaction of a history, for whatever reason."""
    return is_event(statement, history, "abort")


def mark_aborts(program: Program, history: str) -> Program:
    """Mark the aborts of a history that count as responses during a partition."""

    def mark(statement: s.Statement) -> s.Block:
        return (_make_voluntary(statement) if is_abort(statement, history) else statement,)

    def mark_all(block: s.Block) -> s.Block:
        return rewrite_block(block, mark)

    def mark_local(routine: _Routine) -> _Routine:
        if not is_local(routine, program, history):
            return routine
        return replace(routine, body=mark_all(routine.body))

    def mark_role(code: RoleCode) -> RoleCode:
        actions = tuple(map(mark_local, code.actions))
        processes = tuple(map(mark_local, code.processes))
        return replace(code, actions=actions, processes=processes)

    if not _uses_messages(program):  # a partition then has no effect
        return map_all(program, mark_all)
    if not can_time_out(program):
        program = replace(program, codes=tuple(map(mark_role, program.codes)))
    return _Choices(program, history).mark_program()


def list_unclear_aborts(program: Program, history: str) -> Iterator[tuple[s.Event, s.Statement]]:
    """Yield the aborts that are voluntary only as part of a local transaction which tests a value that
    it has not read. Each comes with that test.
    """
    from dsmc.frontend.lower.requests.tested_data import find_test_of_unread

    if not _uses_messages(program) or can_time_out(program):
        return
    chosen = _Choices(program, history).mark_program()
    for routine, marked in zip(_list_routines(program), _list_routines(chosen), strict=True):
        if not is_local(routine, program, history):
            continue
        if test := find_test_of_unread(routine.body, program, history):
            aborts = (st for st in list_reached(marked.body) if is_abort(st, history))
            yield from ((abort, test) for abort in aborts if not is_settled(abort))


def is_settled(abort: s.Event) -> bool:
    """Return whether an abort is a response, or a refusal, whether or not there is a partition."""
    return abort.is_voluntary or abort.is_refusal


def _list_routines(program: Program) -> Iterator[Process | RoleAction]:
    for code in program.codes:
        yield from code.actions
        yield from code.processes


def _make_voluntary(abort: s.Event) -> s.Event:
    return replace(abort, is_voluntary=not abort.is_refusal)


class _Choices:
    """Finds the `either` statements that offer a choice between aborting and going on."""

    def __init__(self, program: Program, history: str) -> None:
        self._program = program
        self._history = history
        self._readiness = Readiness(program, history)

    def mark_program(self) -> Program:
        """Return the program with each chosen abort marked as voluntary."""
        codes = tuple(map(self._mark_role, self._program.codes))
        actions = tuple(
            self._mark_action(action, is_free=action.fairness is Fairness.NONE)
            for action in self._program.actions
        )
        return replace(self._program, codes=codes, actions=actions)

    def _mark_role(self, code: RoleCode) -> RoleCode:
        """Mark each kind of code of a role, in the context in which it starts."""

        def mark_handler(handler: _Handler) -> _Handler:
            message = self._program.message(handler.pattern.kind)
            context = find_handler_context(message, handler.body)
            return replace(handler, body=self._mark(handler.body, context))

        def mark_process(process: Process) -> Process:
            context = Context(is_atomic=False, is_free=not process.is_task)
            return replace(process, body=self._mark(process.body, context))

        def mark_hook(hook: Hook) -> Hook:
            return self._mark_action(hook, is_free=True)

        at_start = Context(is_atomic=True, is_free=True)
        return replace(
            code,
            start=tuple(self._mark(block, at_start) for block in code.start),
            handlers=tuple(map(mark_handler, code.handlers)),
            quorum_handlers=tuple(map(mark_handler, code.quorum_handlers)),
            actions=tuple(self._mark_action(a, is_free=not is_periodic(a)) for a in code.actions),
            on_crash=tuple(map(mark_hook, code.on_crash)),
            on_restart=tuple(map(mark_hook, code.on_restart)),
            processes=tuple(map(mark_process, code.processes)),
        )

    def _mark_action(self, action: _Action, *, is_free: bool) -> _Action:
        context = Context(is_atomic=True, is_free=is_free)
        return replace(action, body=self._mark(action.body, context))

    def _mark(self, block: s.Block, context: Context) -> s.Block:
        """Mark the chosen aborts in each `either` of a block, the innermost first."""

        def mark(position: int, statement: s.Statement) -> s.Statement:
            if not any(is_abort(inner, self._history) for inner in s.walk((statement,))):
                return statement
            here = context.enter_statement(block, position)
            marked = map_blocks(statement, lambda b: self._mark(b, here.enter_block(statement, b)))
            if isinstance(marked, s.Choose) and not any(map(is_injected, marked.branches)):
                return replace(marked, branches=tuple(self._mark_branches(marked, here)))
            return marked

        return tuple(starmap(mark, enumerate(block)))

    def _mark_branches(self, either: s.Choose, context: Context) -> Iterator[s.Block]:
        """Yield the branches. One that aborts does so voluntarily wherever another could go on."""
        chosen = [self._choose_abort(branch) for branch in either.branches]
        if not any(chosen):
            yield from either.branches
            return
        ready = []
        for branch, voluntary in zip(either.branches, chosen, strict=True):
            if not voluntary:
                condition = self._readiness.of_branch(branch, context)
                if condition != x.FALSE:
                    ready.append(condition)

        for branch, voluntary in zip(either.branches, chosen, strict=True):
            if not voluntary or not ready or voluntary == branch:
                yield branch
            elif x.TRUE in ready:
                yield voluntary
            else:  # the program counter remembers whether there was a choice
                test = build_test(disj(*ready), voluntary, branch, is_atomic=context.is_atomic)
                yield (test.at(either.span),)

    def _choose_abort(self, branch: s.Block) -> s.Block | None:
        """Return the branch with the first abort of each path voluntary, unless some path has none."""

        def visit(
            statement: s.Statement, facts: set[_Outcome]
        ) -> tuple[s.Statement, set[_Outcome]]:
            if _Outcome.PENDING not in facts:
                return statement, facts
            if is_abort(statement, self._history):
                return _make_voluntary(statement), facts - {_Outcome.PENDING} | {_Outcome.ABORTED}
            if is_event(statement, self._history, "commit"):
                return statement, facts - {_Outcome.PENDING} | {_Outcome.COMMITTED}
            return statement, facts

        marked, outcomes = Paths(visit).run(branch, _Outcome.PENDING)
        return marked if outcomes == {_Outcome.ABORTED} else None


def _uses_messages(program: Program) -> bool:
    """Return whether some code sends or receives a message."""
    if any(code.handlers or code.quorum_handlers for code in program.codes):
        return True
    for block in code_of(program):
        for statement in s.walk(block):
            if isinstance(statement, Sending):
                return True
            if isinstance(statement, s.Receive) and any(arm.pattern for arm in statement.arms):
                return True
    return False
