"""Finds the mirrors of a history of transactions, and their rows.

A *mirror* is one of several stores. Each of its `tx.recover` has the same rows. They list every key, from
variables that a handler or a process assigns, so a copy that is in flight can still change them. Its recovery
may therefore lack an uncommitted transaction (`histories/observing/mirrors.py`), if it then catches up
(`checker/strategies/stuck/mirrors.py`).
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.frozen import replace
from dsmc.frontend.guarantees import find_history, is_recovery
from dsmc.frontend.listed_keys import lists_all_keys
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import CAUGHT_UP, History, MirrorRole, ProgressForm, Promise, allows_lag
from dsmc.ir.names import SELF, own
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.traversal import walk_with_calls


def find_mirrors(program: Program, history: History) -> tuple[MirrorRole, ...]:
    """Return the roles whose nodes are mirrors."""
    stated = {promise.guarantee for promise in program.promises if promise.history == history.name}
    if "durability" in stated and "atomicity" not in stated:
        return ()  # only atomicity would notice a read from a lagging mirror
    if program.within != x.TRUE:
        return ()  # a run could leave the `explore while` bound before its lag is judged

    recoveries = {code.role: set(_list_recovered(program, code, history)) for code in program.codes}
    if sum(role.size for role, found in recoveries.items() if found) <= 1:
        return ()

    key_type, _ = history.get_row_types()
    mirrors = []
    for code in program.codes:
        if len(recoveries[code.role]) != 1:
            continue  # the rows that have lagged might not be the ones that catch up
        (rows,) = recoveries[code.role]
        has_locals = bool(x.free_names(rows) - {SELF})
        if not has_locals and lists_all_keys(rows, key_type) and _can_catch_up(program, code, rows):
            mirrors.append(MirrorRole(code.role, rows))
    return tuple(mirrors)


def _list_recovered(program: Program, code: RoleCode, history: History) -> Iterator[x.Expr]:
    procs = {proc.name: proc for proc in program.procs}
    for block in list_blocks(code):
        for statement in walk_with_calls(block, procs):
            if (
                isinstance(statement, s.Event)
                and statement.history == history.name
                and is_recovery(statement)
            ):
                yield from statement.args


def _can_catch_up(program: Program, code: RoleCode, rows: x.Expr) -> bool:
    procs = {proc.name: proc for proc in program.procs}
    stored = looked_at([rows], program.functions_by_name)
    bodies = [handler.body for handler in code.handlers] + [
        process.body for process in code.processes
    ]
    statements = tuple(statement for body in bodies for statement in walk_with_calls(body, procs))
    return not s.assigned(statements).isdisjoint(stored)


def map_rows(mirror: MirrorRole) -> x.Expr:
    """Return the map from each node of a role to its rows."""
    role = mirror.role
    node = x.Local(own("mirror"), role)
    rows = x.substitute(mirror.rows, {SELF: node})
    every_node = x.Binder(node.name, role, x.whole(role), x.TRUE)
    return x.Fold(x.Quantifier.MAP, (every_node,), rows, t.Map(role, rows.type))


def forbid_lag(program: Program) -> Program:
    """A `Rewrite` in which each recovery must fit those of the other stores at once."""
    histories = tuple(replace(history, mirrors=()) for history in program.histories)
    return replace(program, histories=histories)


def require_catching_up(program: Program) -> Program:
    """A `Rewrite` in which `atomicity` and `durability` say that a lagging mirror can always catch up."""

    def restate(promise: Promise) -> Promise:
        if not allows_lag(find_history(program, promise), promise):
            return promise
        return replace(promise, words=(CAUGHT_UP,), progress=ProgressForm.NEVER_STUCK)

    return replace(program, promises=tuple(map(restate, program.promises)))
