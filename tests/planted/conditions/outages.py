"""Faults in the outages of several roles, and in the hunt among torn writes."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault

_TEST = "faults/crashes/test_joint_outages.py::test_"

FAULTS = {
    "torn writes: the hunt with one survivor proves": Fault(
        "checker/plan/test_torn_hunt.py::test_the_hunt_changes_no_verdict",
        Edit(
            "checker.plan.variants",
            "VariantRelation.UNDER_APPROXIMATION",
            "VariantRelation.SAME_PROGRAM",
        ),
    ),
    "joint outage: only one role stops": Fault(
        f"{_TEST}only_together_stops_both_roles",
        Edit("frontend.lower.faults.crash", "placeholders or self._stop_all", "self._stop_all"),
    ),
    "joint outage: only one role is interrupted": Fault(
        f"{_TEST}it_interrupts_a_step_of_each_role",
        Edit(
            "frontend.lower.faults.outage",
            "a.origin.role in roles",
            "a.origin.role == fault.role.name",
        ),
    ),
    "joint outage: reductions see only its first role": Fault(
        f"{_TEST}reductions_know_that_the_second_role_restarts",
        Edit("ir.system", "self.joint_roles or (self.role,)", "(self.role,)"),
    ),
}
