"""The questions about excuses that the shared search can answer, as keys of a check's `Survey`."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from dsmc.base.frozen import Frozen, replace
from dsmc.checker.results import Result
from dsmc.checker.review.excuses.half_transactions import learn_shapes
from dsmc.checker.review.excuses.stuck_readings import needs_reading
from dsmc.engine.outcome import Verdict
from dsmc.frontend.compile import unchosen
from dsmc.frontend.guarantees import is_temporal, list_properties
from dsmc.frontend.project import Job
from dsmc.frontend.readings import StatedReading, find_readings
from dsmc.histories.declarations.model import Premise
from dsmc.ir.history import ProgressForm, Promise
from dsmc.ir.protocol import Program


class GetsStuck(Frozen):
    """Can a property get stuck, or keep turning false?"""

    name: str


class StaysBusy(Frozen):
    """Can a run stay busy forever, by work alone or by faults that keep a property false?"""

    name: str


class BreaksReading(Frozen):
    """Does a run violate a stricter reading, or get stuck for it?"""

    promise: Promise
    premise: Premise

    @staticmethod
    def from_reading(stated: StatedReading) -> BreaksReading:
        """Return the question for a reading. Several guarantees may share it."""
        return BreaksReading(stated.promise, stated.reading.premise)


def list_stuck_candidates(results: Sequence[Result]) -> list[str]:
    """Return the properties that hold at rest, and are yet to be examined for stuck states."""
    return [result.name for result in results if needs_reading(result)]


def list_shared_readings(
    job: Job, results: Sequence[Result], *, is_exact: bool
) -> dict[BreaksReading, Promise]:
    """Return the stricter forms of the holding guarantees that one shared state graph can decide.

    These only add an observer to the spec, while others need different faults or a search for cycles. Each
    gets a unique name. Unless the search `is_exact`, it has runs that the spec does not have.
    """
    program = unchosen(job)
    readings: dict[BreaksReading, Promise] = {}
    for question in dict.fromkeys(_list_questions(program, results)):
        promise = question.promise
        is_about_cycles = promise.progress is ProgressForm.ALWAYS_EVENTUALLY
        if question.premise is Premise.HEALING or is_about_cycles or is_temporal(program, promise):
            continue
        if question.premise is Premise.UNNAMED_KEYS:
            if not is_exact:
                continue  # it would learn the shapes of commits that cannot happen
            promise = learn_shapes(promise)
        readings[question] = replace(promise, property=f"{promise.property} {len(readings)}")
    return readings


def _list_questions(program: Program, results: Sequence[Result]) -> Iterator[BreaksReading]:
    """Yield a question for each stricter reading of each guarantee whose properties all hold."""
    holding = {result.name for result in results if result.verdict is Verdict.HOLDS}
    for promise in program.promises:
        if holding.issuperset(list_properties(program, promise)):
            yield from map(BreaksReading.from_reading, find_readings(program, promise))
