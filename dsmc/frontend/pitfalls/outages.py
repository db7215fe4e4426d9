"""Finds the `outage` lines that stop fewer roles at once than they seem to."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.lower.faults.outage import list_joint_roles
from dsmc.frontend.typecheck.ineffective import report_ineffective
from dsmc.ir.faults import TOGETHER
from dsmc.ir.protocol import Fault, Program


def check_outages(program: Program) -> Iterator[Diagnostic]:
    """Warn of a list of roles that no line stops `together`, and of that word after a single role."""
    outages = [fault for fault in program.faults if fault.name == "outage" and fault.limit != 0]
    joint = [set(list_joint_roles(program, fault)) for fault in outages]
    lines: dict[int, list[Fault]] = {}
    for fault in outages:
        if fault.shared:
            lines.setdefault(fault.shared, []).append(fault)
        elif TOGETHER in fault.flags:
            reason = "the nodes of one role always stop together"
            help = "list all roles that lose power, as in `outage A, B together`"
            yield report_ineffective(f"`{TOGETHER}`", fault.span, reason, help)

    for faults in lines.values():
        roles = [fault.role for fault in faults if fault.role]
        if not any(stopped.issuperset(roles) for stopped in joint):
            names = ", ".join(role.name for role in roles)
            yield Diagnostic(
                "D848",
                "this outage stops one role at a time",
                faults[-1].span,
                "the roles share only the budget",
                f"for one power failure, write `outage {names} together`; otherwise give each role a line",
            )
