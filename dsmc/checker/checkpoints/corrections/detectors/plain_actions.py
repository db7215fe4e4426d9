"""Finds the specs in which releases up to 0.14.0 took a plain top-level `action` for work."""

from __future__ import annotations

from dsmc.checker.checkpoints.corrections.detectors.spec_features import has_property
from dsmc.frontend.compile import unchosen
from dsmc.frontend.project import Job
from dsmc.ir.system import Fairness, Quiescent, System


def may_rest_earlier(job: Job, system: System) -> bool:
    """Return whether a property is judged at rest, and a plain top-level action could have delayed that."""
    has_plain_action = any(action.fairness is Fairness.NONE for action in unchosen(job).actions)
    return has_plain_action and has_property(system, Quiescent)
