"""Which `expect` line speaks for the second property of a guarantee.

A guarantee such as `all_or_compensated` becomes two properties: one with its own name, and a *part*, such
as `all_or_compensated_at_rest`. A line that names the guarantee pins only the first, and demands that the
part holds wherever that does.

A saga is the exception, because its whole promise to end lies in the part. There,
`expect all_or_compensated holds` and `expect all_or_compensated tolerates …` *cover* the part, unless
another line names it.

These functions need the types. Do not call them for a check that was stopped before it had those, since they
would check the types again, without a limit.
"""

from __future__ import annotations

from typing import NamedTuple

from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import find_history, list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.typecheck.models import ExpectProperty, ExpectTolerance


class GuaranteePart(NamedTuple):
    """The second property of a guarantee, and the name of the first."""

    name: str
    guarantee: str
    is_of_saga: bool


def list_guarantee_parts(job: Job) -> list[GuaranteePart]:
    """Return the part of each guarantee that has two properties."""
    program = unchosen(job)
    parts = []
    for promise in program.promises:
        is_saga = find_history(program, promise).is_saga
        for name in list_properties(program, promise):
            if name != promise.property:
                parts.append(GuaranteePart(name, promise.property, is_saga))
    return parts


def list_implied_parts(job: Job) -> list[GuaranteePart]:
    """Return the parts that no line names, although a line expects their guarantee to hold or tolerate."""
    lines = [e for e in job.expectations if isinstance(e, ExpectProperty | ExpectTolerance)]
    passing = {e.name for e in lines if isinstance(e, ExpectTolerance) or e.outcome == "holds"}
    if not passing:
        return []
    named = {line.name for line in lines}
    parts = list_guarantee_parts(job)
    return [part for part in parts if part.guarantee in passing and part.name not in named]


def map_covered_parts(job: Job) -> dict[str, str]:
    """Map each part that the lines about its guarantee cover to the name of that guarantee."""
    parts = list_implied_parts(job)
    return {part.name: part.guarantee for part in parts if part.is_of_saga}
