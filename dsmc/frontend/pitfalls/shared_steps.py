"""Finds the `shared` steps that stop with their nodes, although they stand for a server.

Example: a shared timeout lets a lease expire, and also resets a variable of its node. It cannot run while
that node is down, so the lease of a crashed holder never expires. Lowering decides which steps need their
node with `find_node_use`, and this check asks the same function.
"""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic, Note
from dsmc.frontend.lower.analyses.node_use import find_node_use
from dsmc.ir import stmt as s
from dsmc.ir import types as t
from dsmc.ir.build import picks
from dsmc.ir.expr import FALSE
from dsmc.ir.faults import STOPPING
from dsmc.ir.protocol import Program, RoleAction, RoleCode


def check_node_use(program: Program, code: RoleCode) -> Iterator[Diagnostic]:
    """Warn of each shared step of a role that needs a node which can crash. Needs: no procedures."""
    crashes = (fault for fault in program.faults if fault.name in STOPPING and fault.limit != 0)
    if not any(fault.role == code.role for fault in crashes):
        return
    # The standard components use a node on purpose, for example to lose its connection.
    standard = {instance.span for instance in program.instances if instance.is_standard}
    for action in code.actions:
        if not action.is_shared or action.when == FALSE or action.span in standard:
            continue
        guard = s.Require(action.when).at(action.when.span)
        if use := find_node_use((*picks(action.params), guard, *action.body), program):
            yield _describe(action, code.role, use)


def _describe(action: RoleAction, role: t.Role, use: s.Statement) -> Diagnostic:
    return Diagnostic(
        "D858",
        f"`{action.name}` is shared, but uses its node, so it stops while `{role.name}` is down",
        action.span,
        help="use only shared variables in it, or remove `shared` if the step belongs to the node",
        notes=(Note(use.span, "this needs a running node"),) if use.span.text else (),
    )
