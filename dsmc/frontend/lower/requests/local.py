"""Finds the code whose transactions are local: they wait for nothing, and test the variables they read.

Their aborts count as responses. The rule compares whole variables in the order of the text, so
`tested_data.py` finds the cases in which a partition may force such an abort after all.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import TypeGuard

from dsmc.frontend.lower.requests.paths import list_reached
from dsmc.frontend.lower.routines import is_periodic
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import code_of
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import NetworkKind, Process, Program, RoleAction
from dsmc.ir.system import Purpose

_WAITS = (s.Await, s.Require, s.Receive, s.Lock, s.Try, s.Interruptible)
DECISIONS = (s.If, s.While, s.For, s.Pick)


def can_time_out(program: Program) -> bool:
    """Return whether a program has a timeout, fair action, timer, detector or synchronous message."""
    actions = [one for code in program.codes for one in code.actions]
    actions += [one.action for code in program.codes for one in code.processes if one.action]
    statements = (one for block in code_of(program) for one in s.walk(block))
    return (
        bool(program.timers)
        or any(code.clocks for code in program.codes)
        or any(map(is_periodic, actions))
        or any(
            isinstance(one, s.Receive) and not all(a.pattern for a in one.arms)
            for one in statements
        )
        or any(one.purpose is Purpose.DETECTOR for one in program.variables)
        or any(one.network is NetworkKind.SYNCHRONOUS for one in program.messages)
    )


def is_local(routine: Process | RoleAction, program: Program, history: str) -> bool:
    """Return whether a process or action runs the transactions of a history alone.

    It must begin them and never wait. A condition may depend only on the variables that the code has
    already read as the transaction's data, and on those that no other code assigns.
    """
    if routine.is_task if isinstance(routine, Process) else routine.name == ON_START:
        return False
    statements = list_reached(routine.body)
    loops = [one.body for one in statements if isinstance(one, s.Loop | s.While)]
    # A loop inside a transaction may poll for a message.
    for block in (routine.body, *loops):
        if not any(is_event(one, history, "begin") for one in s.walk(block)):
            return False
    if any(isinstance(one, _WAITS) for one in statements):
        return False

    foreign = find_foreign(routine.body, program)

    def trace(expressions: Iterable[x.Expr]) -> set[str]:
        return find_sources(expressions, statements, program)

    if isinstance(routine, RoleAction):
        domains = (e for param in routine.params for e in (param.domain, param.where))
        if foreign & trace([routine.when, *domains]):
            return False
    for one in statements:
        if is_event(one, history, "read"):
            foreign -= trace(one.args)
        elif isinstance(one, DECISIONS) and foreign & trace(s.exprs_of(one)):
            return False
    return True


def find_foreign(body: s.Block, program: Program) -> set[str]:
    """Return the variables that something other than the body of one routine may change."""
    others = (block for block in code_of(program) if block is not body)
    generated = {one.name for one in program.variables if one.purpose is not Purpose.DECLARED}
    return generated.union(*map(s.assigned, others))


def is_event(statement: s.Statement, history: str, method: str) -> TypeGuard[s.Event]:
    """Return whether a statement reports a given event of a history."""
    if not isinstance(statement, s.Event):
        return False
    return (statement.history, statement.method) == (history, method)


def find_sources(
    expressions: Iterable[x.Expr], statements: Iterable[s.Statement], program: Program
) -> set[str]:
    """Return the variables and locals from which some statements compute the values of expressions."""
    functions = {one.name: one for one in program.functions}
    inputs: dict[str, list[x.Expr]] = defaultdict(list)
    for one in statements:
        if isinstance(one, s.Assign):
            inputs[one.place.base.name] += s.exprs_of(one)
        elif isinstance(one, s.Let | s.SetLocal):
            inputs[one.name].append(one.value)
    sources: set[str] = set()
    waiting = list(expressions)
    while waiting:
        e = waiting.pop()
        for name in {*looked_at([e], functions), *x.free_names(e)} - sources:
            sources.add(name)
            waiting += inputs[name]
    return sources
