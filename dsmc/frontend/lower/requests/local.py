"""Finds the code whose transactions are local: they wait for nothing, and test the variables they read.

Their aborts count as responses. The rule compares whole variables in the order of the text, so
`tested_data.py` finds the cases in which a partition may force such an abort after all.

Example: `tx.begin; tx.read(k, balance); if balance == 0 { tx.abort } …` aborts because of its data. That
is an answer to the client, and no sign that another node was out of reach.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import TypeGuard

from dsmc.base.graphs import find_reachable
from dsmc.frontend.lower.inspection import find_synchronous_kinds
from dsmc.frontend.lower.requests.paths import list_reached
from dsmc.frontend.lower.routines import is_periodic
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import code_of
from dsmc.ir.names import ON_START
from dsmc.ir.protocol import Process, Program, RoleAction
from dsmc.ir.system import Purpose

_WAITS = (s.Await, s.Require, s.Receive, s.Lock, s.Try, s.Interruptible)
DECISIONS = (s.If, s.While, s.For, s.Pick)


def can_time_out(program: Program) -> bool:
    """Return whether a program has a timeout, fair action, timer, detector or synchronous message."""
    if program.timers or find_synchronous_kinds(program):
        return True
    if Purpose.DETECTOR.select(program.variables):
        return True
    for code in program.codes:
        waiting_actions = (process.action for process in code.processes if process.action)
        if code.clocks or any(map(is_periodic, (*code.actions, *waiting_actions))):
            return True
    return any(_has_timeout_arm(st) for block in code_of(program) for st in s.walk(block))


def _has_timeout_arm(statement: s.Statement) -> bool:
    return isinstance(statement, s.Receive) and any(arm.pattern is None for arm in statement.arms)


def is_local(routine: Process | RoleAction, program: Program, history: str) -> bool:
    """Return whether a process or action runs the transactions of a history alone.

    It must begin them and never wait. A condition may depend only on the variables that the code has
    already read as the transaction's data, and on those that no other code assigns.
    """
    if isinstance(routine, Process) and routine.is_task:
        return False
    if isinstance(routine, RoleAction) and routine.name == ON_START:
        return False
    statements = list_reached(routine.body)
    loops = [st.body for st in statements if isinstance(st, s.Loop | s.While)]
    # A loop inside a transaction may poll for a message.
    for block in (routine.body, *loops):
        if not any(is_event(st, history, "begin") for st in s.walk(block)):
            return False
    if any(isinstance(st, _WAITS) for st in statements):
        return False

    foreign = find_foreign(routine.body, program)

    def trace(expressions: Iterable[x.Expr]) -> set[str]:
        return find_sources(expressions, statements, program)

    if isinstance(routine, RoleAction):
        domains = (e for param in routine.params for e in (param.domain, param.where))
        if foreign & trace([routine.when, *domains]):
            return False
    for statement in statements:
        if is_event(statement, history, "read"):
            foreign -= trace(statement.args)
        elif isinstance(statement, DECISIONS) and foreign & trace(s.exprs_of(statement)):
            return False
    return True


def find_foreign(body: s.Block, program: Program) -> set[str]:
    """Return the variables that something other than the body of one routine may change."""
    others = (block for block in code_of(program) if block is not body)
    generated = {v.name for v in program.variables if v.purpose is not Purpose.DECLARED}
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
    functions = {function.name: function for function in program.functions}
    inputs: dict[str, list[x.Expr]] = defaultdict(list)
    for statement in statements:
        if isinstance(statement, s.Assign):
            inputs[statement.place.base.name] += s.exprs_of(statement)
        elif isinstance(statement, s.Let | s.SetLocal):
            inputs[statement.name].append(statement.value)

    def find_names(values: Iterable[x.Expr]) -> set[str]:
        return {name for e in values for name in (*looked_at([e], functions), *x.free_names(e))}

    return find_reachable(find_names(expressions), lambda name: find_names(inputs[name]))
