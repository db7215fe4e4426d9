"""Faults that omit a crash point, or lose what a crash can see."""

from __future__ import annotations

from tests.planted.edits import Edit, Fault

_POINTS = "faults/crashes/test_crash_points.py::test_"
_CUTS = "frontend.lower.faults.cuts"

FAULTS = {
    "crash points: an effect follows every scope": Fault(
        f"{_POINTS}a_crash_point_stays_if_no_effect_must_follow[last call]",
        Edit(_CUTS, "if precedes_effect:", "if True:"),
    ),
    "crash points: no jump skips an effect": Fault(
        f"{_POINTS}a_crash_point_stays_if_no_effect_must_follow[atomic]",
        Edit(_CUTS, "not _list_left_scopes(statement) <= ahead.scopes", "False"),
    ),
    "crash points: no crash code counts votes": Fault(
        f"{_POINTS}a_tried_step_restores_the_votes_that_its_crash_code_can_count",
        Edit(
            "frontend.lower.faults.crash_points",
            "if list_synchronous_sends(self._hooks, self._program):",
            "if False:",
        ),
    ),
}
