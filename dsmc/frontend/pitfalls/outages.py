"""Finds the `outage` lines that stop fewer roles at once than they seem to."""

from __future__ import annotations

from collections.abc import Iterator

from dsmc.base.diagnostics import Diagnostic
from dsmc.frontend.lower.faults.outage import list_joint_roles
from dsmc.frontend.typecheck.ineffective import report_ineffective
from dsmc.ir.faults import SEPARATELY, TOGETHER
from dsmc.ir.protocol import Fault, Program


def check_outages(program: Program) -> Iterator[Diagnostic]:
    """Report a list of roles that says neither `together` nor `separately`, and either after one role."""
    outages = [fault for fault in program.faults if fault.name == "outage" and fault.limit != 0]
    joint = [set(list_joint_roles(program, fault)) for fault in outages]
    lines: dict[int, list[Fault]] = {}
    for fault in outages:
        words = [word for word in (TOGETHER, SEPARATELY) if word in fault.flags]
        if fault.shared and not words:
            lines.setdefault(fault.shared, []).append(fault)
        elif words and not fault.shared:
            reason = "the nodes of one role always stop together"
            help = f"remove it, or list several roles, as in `outage A, B {words[0]}`"
            yield report_ineffective(f"`{words[0]}`", fault.span, reason, help)

    for faults in lines.values():
        roles = [fault.role for fault in faults if fault.role]
        if not any(stopped.issuperset(roles) for stopped in joint):
            names = ", ".join(role.name for role in roles)
            yield Diagnostic(
                "D848",
                "this outage stops one role at a time",
                faults[-1].span,
                "the roles share only the budget",
                f"for one power failure, write `outage {names} together`;"
                f" otherwise write `outage {names} separately`",
            )
