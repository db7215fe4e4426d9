"""Finds the violations that no model of a spec accounts for.

A model that shows a bug need not list every property which that bug violates. So beside
`expect known violated`, a violation of `important` is *uncovered*, and does not fail that model. But unless
another model shows that `important` holds, or expects its violation, the real design may violate it too.
"""

from __future__ import annotations

import os
from collections.abc import Sequence
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.checker.expectations import demand_holding, list_unmentioned
from dsmc.checker.inputs.other_models import list_own_files
from dsmc.checker.options import Report
from dsmc.checker.readings.rows import list_all_results
from dsmc.checker.results import Surprise
from dsmc.checker.review.dead_code import Place
from dsmc.engine.outcome import Verdict
from dsmc.engine.stop import RESUMABLE, cause_of
from dsmc.frontend.project import Job


class PropertyOutcome(NamedTuple):
    """What the check of one model has shown about one property."""

    name: str
    #: Where the spec declares it.
    place: Place
    #: Whether it holds, or has a violation that this model expects or fails for.
    is_accounted_for: bool = False
    #: If its violation is uncovered, the failure that applies unless another model accounts for it.
    failure: Surprise | None = None
    #: The limit that has left it unknown, if one has.
    stop: str = ""


def list_outcomes(report: Report) -> tuple[PropertyOutcome, ...]:
    """Return the outcome of each property of a model, including the extra properties of its guarantees."""
    job = report.job
    own_files = list_own_files(job)
    failing = {unmet.property for unmet in report.surprises}
    uncovered = {result.name for result in list_unmentioned(job, report.results)} - failing

    outcomes = []
    for result in list_all_results(report):
        place = Place.from_span(result.prop.span)
        if place.file not in own_files:  # it is generated, or a standard component declares it
            place = Place(os.path.realpath(job.files[-1].source.name), 0)
        outcome = PropertyOutcome(result.name, place)
        if result.verdict is Verdict.UNKNOWN:
            is_limited = cause_of(result.note) in RESUMABLE
            outcome = outcome._replace(stop=result.note if is_limited else "")
        elif result.name not in uncovered:
            outcome = outcome._replace(is_accounted_for=True)
        elif not result.follows_from:  # otherwise the line for its cause covers it too
            outcome = outcome._replace(failure=demand_holding(job, result))
        outcomes.append(outcome)
    return tuple(outcomes)


def refuse_uncovered(
    outcomes: Sequence[tuple[Job, PropertyOutcome]], reporting: Job
) -> Surprise | None:
    """Return the failure for one property, given its outcome in each model, if nothing accounts for it.

    The failure becomes part of the report of the `reporting` model. It asks for a line in the last model that
    violates the property, since one such line accounts for the others too.
    """
    if any(outcome.is_accounted_for for _, outcome in outcomes):
        return None
    violations = [(job, outcome.failure) for job, outcome in outcomes if outcome.failure]
    if not violations:
        return None

    job, failure = violations[-1]
    found = f"{failure.found} in the model `{job.name}`, and no model expects that"
    advice = f"to accept this, add `{failure.accepted_by}` to the model `{job.name}`"
    if job is not reporting:
        # The reporting model has its own result for this property, which is no evidence of the failure.
        failure = replace(failure, property="")
        advice += f"; `dsmc check {job.path.as_posix()} -m {job.name}` shows the result"

    stopped = [(other, outcome.stop) for other, outcome in outcomes if outcome.stop]
    if stopped:
        other, stop = stopped[0]
        found += f"; it is unknown in the model `{other.name}`: {stop}"
    return replace(
        failure,
        expected=f"{failure.expected} in some model",
        found=found,
        unknown=bool(stopped),
        span=job.span,
        advice=advice,
    )
