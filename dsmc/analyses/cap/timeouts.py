"""Disables chosen timeouts in a typed program."""

from __future__ import annotations

from collections.abc import Container, Iterable
from itertools import chain

from dsmc.base.frozen import Frozen, replace
from dsmc.base.source import Span
from dsmc.ir import stmt as s
from dsmc.ir.expr import FALSE
from dsmc.ir.fresh import list_blocks
from dsmc.ir.protocol import Proc, Program, RoleCode
from dsmc.ir.traversal import rewrite_block, walk_with_calls


class Timeout(Frozen):
    """A timeout of a role, or of one of its `receive` statements, as a step of a trace names it."""

    role: str
    title: str
    #: If a component hides its code, as a remote call does, this is the place of the call.
    place: Span


def disable_timeouts(timeouts: Iterable[Timeout], program: Program) -> Program:
    """Return the program in which some timeouts never fire."""
    codes = {code.role.name: code for code in program.codes}
    procs = {proc.name: proc for proc in program.procs}
    for timeout in timeouts:
        code = codes[timeout.role]
        statements = walk_with_calls(tuple(chain.from_iterable(list_blocks(code))), procs)
        calls = [statement for statement in statements if isinstance(statement, s.CallProc)]
        places = {timeout.place}
        for call in calls:
            if call.span == timeout.place:
                places.update(_list_exits_by_timeout(call, procs))

        codes[timeout.role] = _disable_in_role(places, code)
        for name in {call.procedure for call in calls}:
            procs[name] = replace(procs[name], body=_disable_in_block(places, procs[name].body))
    return replace(program, codes=tuple(codes.values()), procs=tuple(procs.values()))


def _list_exits_by_timeout(call: s.CallProc, procs: dict[str, Proc]) -> list[Span]:
    """Return the timeouts at which a call returns or throws. Its other timeouts retry."""
    places = []
    for statement in walk_with_calls((call,), procs):
        if isinstance(statement, s.Receive):
            for arm in statement.arms:
                exits = any(isinstance(inner, s.Return | s.Throw) for inner in s.walk(arm.body))
                if arm.pattern is None and exits:
                    places.append(arm.span)
    return places


def _disable_in_role(places: Container[Span], code: RoleCode) -> RoleCode:
    actions = [
        replace(action, when=FALSE) if action.timeout and action.span in places else action
        for action in code.actions
    ]
    # Only a thread can wait in a `receive`, and every thread is a process by now.
    processes = [
        replace(process, body=_disable_in_block(places, process.body)) for process in code.processes
    ]
    return replace(code, actions=tuple(actions), processes=tuple(processes))


def _disable_in_block(places: Container[Span], block: s.Block) -> s.Block:
    def disable(statement: s.Statement) -> s.Block:
        if not isinstance(statement, s.Receive):
            return (statement,)
        arms = [
            replace(arm, when=FALSE) if arm.pattern is None and arm.span in places else arm
            for arm in statement.arms
        ]
        return (replace(statement, arms=tuple(arms)),)

    return rewrite_block(block, disable)
