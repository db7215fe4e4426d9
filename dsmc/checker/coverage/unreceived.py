"""Finds the messages that are sent to a role which has no code to receive them.

Example: `send Charge to Bank`, where `Bank` has no `on Charge`. No charge ever happens, so "charged at most
once" holds. The handler that would be reported as dead code is missing, so the `send` is reported instead.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.checker.coverage.points import Point, Sort
from dsmc.frontend.lower.analyses.routines import list_kinds
from dsmc.frontend.prelude.library import is_written_by_user
from dsmc.ir import expr as x
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.fresh import code_of, list_blocks
from dsmc.ir.names import written
from dsmc.ir.protocol import Program, RoleCode
from dsmc.ir.traversal import walk_with_calls


def find_unreceived(program: Program) -> Iterator[Point]:
    """Yield each `send`, `broadcast` and `reply` whose message no possible receiver can take.

    A point has the name that `expect … unused` takes: `Bank.Charge`, or `Charge` if the role is not known.
    """
    by_role = {code.role: set(_list_received(program, code)) for code in program.codes}
    by_any_role = set[str]().union(*by_role.values())

    statements = (statement for block in code_of(program) for statement in s.walk(block))
    for send in statements:
        if not isinstance(send, s.Send | s.Broadcast) or not is_written_by_user(send.span.source):
            continue
        role = _find_receiving_role(send.to)
        received = by_role[role] if role else by_any_role
        kinds = list_kinds(send.message)
        if received.isdisjoint(kinds):
            name = f"{role.name}.{kinds[0]}" if role else kinds[0]
            yield Point(Sort.MESSAGE, written(name), send.span)


def _list_received(program: Program, code: RoleCode) -> Iterator[str]:
    """Yield the kinds of message for which a role has a handler, or an arm of a `receive`."""
    for handler in code.handlers:
        yield handler.pattern.kind
    for quorum_handler in code.quorum_handlers:
        yield quorum_handler.pattern.kind

    procedures = {proc.name: proc for proc in program.procs}
    for block in list_blocks(code):
        for statement in walk_with_calls(block, procedures):
            if isinstance(statement, s.Receive):
                yield from (arm.pattern.kind for arm in statement.arms if arm.pattern)


def _find_receiving_role(to: x.Expr) -> t.Role | None:
    """Return the role of a node or of a set of nodes, or None if their type allows several."""
    while isinstance(to, x.Convert):
        to = to.of
    node_type = to.type.of if isinstance(to.type, t.Set) else to.type
    return node_type if isinstance(node_type, t.Role) else None
