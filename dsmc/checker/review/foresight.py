"""The parts of the review that need no verdict, so that they can run while the properties are searched."""

from __future__ import annotations

from dsmc.backends.python.wide import needs_sampling
from dsmc.base.background import Call
from dsmc.checker.nested import Check
from dsmc.checker.review.covering import list_handler_walks
from dsmc.checker.review.hazards.examination import list_samples
from dsmc.checker.review.needs import list_vacuity_walks
from dsmc.ir.protocol import Program
from dsmc.ir.system import System


def list_review_calls(check: Check, program: Program, system: System) -> list[Call]:
    """Return the calls that the review makes if every property holds. Those for warnings come first,
    because a check with violations needs them too.
    """
    if needs_sampling(system):  # the solver's answers depend on its earlier queries
        return []
    return [
        *list_samples(check),
        *list_vacuity_walks(check, program, system),
        *list_handler_walks(check),
    ]
