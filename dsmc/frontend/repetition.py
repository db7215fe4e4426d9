"""Reads from a program which messages and remote calls it can repeat without end.

A search finds out about one kind of message at a time, and must then start again. In a saga that resends
each of six steps, the messages of the last step pile up only deep in the sixth search. The program
shows all six at once.

The answers are guesses, because the code may be unreachable, or a loop may always end. So the checker uses
them only after a run has shown that something does repeat, and only where a wrong guess changes no verdict.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import NamedTuple

from dsmc.base.graphs import find_reachable
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.flow import Jump
from dsmc.ir.protocol import NetworkKind, Proc, Program, RoleCode
from dsmc.ir.traversal import walk_with_calls


class _RepeatedCode(NamedTuple):
    """The body of a timeout or a loop, and the condition under which it runs again."""

    condition: x.Expr
    body: s.Block


def list_resent_kinds(program: Program) -> frozenset[str]:
    """Return the kinds of message that a timeout or a loop sends again for as long as nothing arrives.

    Such code changes nothing that it reads, so each round leaves it ready for the same round again. That
    excludes a retry with a counter, and a heartbeat that sets a flag until it is answered.
    """
    procs = {proc.name: proc for proc in program.procs}
    functions = program.functions_by_name
    kinds: set[str] = set()
    for code in _list_repeated_code(program):
        statements = list(_walk_unanswered(code.body, procs))
        if any(map(_ends_repetition, statements)):
            continue
        expressions = [e for statement in statements for e in s.exprs_of(statement)]
        read = looked_at([code.condition, *expressions], functions)
        written = {st.place.base.name for st in statements if isinstance(st, s.Assign)}
        if written.isdisjoint(read):
            kinds |= _list_sent_kinds(statements)
    return frozenset(k for k in kinds if program.message(k).network is not NetworkKind.SYNCHRONOUS)


def list_repeated_kinds(program: Program, known: Collection[str] = ()) -> frozenset[str]:
    """Return the kinds of message that may be sent without end, including some that are `known` to be.

    Any timeout or loop counts, since a failed call can leave its condition as it was. So does the handler
    of a repeated message, such as the `serve` of a front end that calls a back end.
    """
    procs = {proc.name: proc for proc in program.procs}
    repeated = set(known)
    for code in _list_repeated_code(program):
        repeated |= _list_sent_kinds(walk_with_calls(code.body, procs))

    handlers = [handler for code in program.codes for handler in _list_handlers(code)]

    def list_replies(received: str) -> Iterator[str]:
        for kind, body in handlers:
            if kind == received:
                yield from _list_sent_kinds(walk_with_calls(body, procs))

    return frozenset(find_reachable(repeated, list_replies))


def _list_repeated_code(program: Program) -> Iterator[_RepeatedCode]:
    """Yield the timeouts and loops of all roles, except the loop in which a remote call awaits its reply."""
    call_instances = {instance.name for instance in program.call_instances}
    procs = {proc.name: proc for proc in program.procs if proc.instance not in call_instances}
    for code in program.codes:
        for action in code.actions:
            if action.timeout:
                yield _RepeatedCode(action.when, action.body)
        for process in code.processes:
            if process.action and process.action.timeout:
                yield _RepeatedCode(process.action.when, process.body)

            for statement in walk_with_calls(process.body, procs):
                if isinstance(statement, s.While):
                    yield _RepeatedCode(statement.condition, statement.body)
                elif isinstance(statement, s.Loop):
                    yield _RepeatedCode(x.TRUE, statement.body)


def _list_handlers(code: RoleCode) -> Iterator[tuple[str, s.Block]]:
    """Yield the kind of message and the body of each handler, whether or not it runs as a thread."""
    for handler in code.handlers:
        yield handler.pattern.kind, handler.body
    for process in code.processes:
        if process.is_handler:
            yield process.handled_kind, process.body


def _walk_unanswered(block: s.Block, procs: Mapping[str, Proc]) -> Iterator[s.Statement]:
    """Yield the statements of a block and of its procedures that can run while no message arrives."""
    for statement in block:
        yield statement
        if isinstance(statement, s.Receive):
            for arm in _list_timeout_arms(statement):
                yield from _walk_unanswered(arm.body, procs)
        elif isinstance(statement, s.CallProc):
            others = dict(procs)  # a procedure is not entered again from within itself
            if proc := others.pop(statement.procedure, None):
                yield from _walk_unanswered(proc.body, others)
        else:
            for inner in s.blocks_of(statement):
                yield from _walk_unanswered(inner, procs)


def _ends_repetition(statement: s.Statement) -> bool:
    """Return whether a statement may keep its code from running again while no message arrives."""
    if isinstance(statement, s.Receive):
        arms = _list_timeout_arms(statement)
        return all(_leaves(arm.body) for arm in arms)
    return isinstance(statement, s.SetLocal)  # it may count the rounds


def _leaves(block: s.Block) -> bool:
    return any(isinstance(statement, Jump) for statement in block)


def _list_timeout_arms(receive: s.Receive) -> list[s.Arm]:
    return [arm for arm in receive.arms if isinstance(arm, s.Arm) and arm.pattern is None]


def _list_sent_kinds(statements: Iterable[s.Statement]) -> set[str]:
    """Return the kinds of the messages that are written out in the `send` and `broadcast` statements."""
    kinds = set()
    for statement in statements:
        if not isinstance(statement, s.Send | s.Broadcast):
            continue
        match statement.message:
            case x.Make(type=t.Message() as message, case=case):
                kinds.add(message.kinds[case].name)
            case x.Lit(type=t.Message() as message, value=(case, *_)):
                kinds.add(message.kinds[case].name)
    return kinds
