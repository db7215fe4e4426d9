"""Finds the mirrors of a history of transactions, and their rows.

A *mirror* is one of several stores. Its `tx.recover` lists every key, from variables that a handler or a
process assigns, so a copy that is in flight can still change them. Its recovery may therefore lack an
uncommitted transaction (`histories/observing/mirrors.py`).
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.frontend.guarantees import is_recovery
from dsmc.frontend.listed_keys import lists_all_keys
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.access import looked_at
from dsmc.ir.build import default, read, up_of
from dsmc.ir.fresh import list_blocks
from dsmc.ir.history import History, MirrorRole
from dsmc.ir.names import SELF, own
from dsmc.ir.ops import Op
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.traversal import walk_with_calls


def find_mirrors(program: Program, history: History) -> tuple[MirrorRole, ...]:
    """Return the roles whose nodes are mirrors."""
    stated = {promise.guarantee for promise in program.promises if promise.history == history.name}
    if "durability" in stated and "atomicity" not in stated:
        return ()  # only atomicity would notice that a lag never ends

    recoveries = {
        code.role: list(_list_recovered(program, code, history)) for code in program.codes
    }
    if sum(role.size for role, found in recoveries.items() if found) <= 1:
        return ()

    key_type, _ = history.get_row_types()
    mirrors = {}
    for code in program.codes:
        for rows in recoveries[code.role]:
            has_locals = bool(x.free_names(rows) - {SELF})
            if (
                not has_locals
                and lists_all_keys(rows, key_type)
                and _can_catch_up(program, code, rows)
            ):
                mirrors[code.role] = MirrorRole(code.role, rows)
    return tuple(mirrors.values())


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
    stored = looked_at([rows], {function.name: function for function in program.functions})
    bodies = [handler.body for handler in code.handlers] + [
        process.body for process in code.processes
    ]
    statements = tuple(statement for body in bodies for statement in walk_with_calls(body, procs))
    return not s.assigned(statements).isdisjoint(stored)


def map_live_rows(program: Program, mirror: MirrorRole) -> x.Expr:
    """Return each node's rows as a partial map, which is empty while the node is down."""
    role = mirror.role
    node = x.Local(own("mirror"), role)
    rows = x.substitute(mirror.rows, {SELF: node})
    if not t.is_partial(rows.type):
        key_type, value_type = t.parts(rows.type)
        partial = t.partial_map(key_type, value_type)
        key = x.Local(own("mirrored"), key_type)
        entry = x.Make(partial.value, (x.Apply(Op.GET, (rows, key), value_type),), case=1)
        every_key = x.Binder(key.name, key_type, x.whole(key_type), x.TRUE)
        rows = x.Fold(x.Quantifier.MAP, (every_key,), entry, partial)

    up = up_of(role)
    if any(variable.name == up.name for variable in program.variables):
        rows = x.Cond(read(up, node), rows, default(rows.type), rows.type)
    every_node = x.Binder(node.name, role, x.whole(role), x.TRUE)
    return x.Fold(x.Quantifier.MAP, (every_node,), rows, t.Map(role, rows.type))
