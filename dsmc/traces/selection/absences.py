"""Selects the writes that did not happen, among those in the dependence graph."""

from __future__ import annotations

from dsmc.frontend.syntax import ast
from dsmc.traces.explanation.branches import find_skipped
from dsmc.traces.explanation.steps import find_test
from dsmc.traces.record.code import is_inside
from dsmc.traces.record.data import Step, TraceData
from dsmc.traces.record.findings import Absence, Missed, Obstacle, Race, Unfinished
from dsmc.traces.record.graph import NEAR, UNRELATED


def select_absences(trace: TraceData) -> list[Absence]:
    """Return the absences that a replay has confirmed, and those that explain a missing arrow."""
    if trace.execution is None or trace.execution.graph is None or trace.verdict != "violated":
        return []
    distances = dict(trace.execution.graph.list_absences())

    selected = []
    for absence, distance in distances.items():
        if absence.obstacle is Obstacle.LATE and distance >= UNRELATED:
            continue  # it names no write, so the caption of its race says it all
        if is_confirmed(trace, absence):
            selected.append(absence)

    # The first unsent message, or else operation, shows where a crash interrupts its step.
    explained_crashes = {absence.step for absence in selected if absence.obstacle is Obstacle.CRASH}
    unsent = [absence for absence in distances if absence.unsent]
    prevented = [absence for absence in distances if absence.operation]
    for absence in (*unsent, *prevented):
        if absence.step not in explained_crashes:
            explained_crashes.add(absence.step)
            selected.append(absence)
    return selected


def find_deciding_skip(trace: TraceData) -> Step | None:
    """Return the last `if` of a thread that skips code on which the end of the run depends closely.

    If work is left undone at rest, that test is often the error, and nothing else shows it.
    """
    if trace.execution is None or not trace.is_about_end or trace.loop is not None:
        return None
    for step in reversed(trace.explained):
        test = find_test(trace, step)
        if not (isinstance(test, ast.IfStatement) and step.branches):
            continue
        holds = not trace.execution.steps[step.number - 1].action.origin.is_false_edge
        distance = dict(step.distances).get(step.branches[0], UNRELATED)
        if find_skipped(test, holds) and distance <= NEAR:
            return step
    return None


def is_confirmed(trace: TraceData, absence: Absence) -> bool:
    """Has a replay in which the write happens avoided the violation?"""
    for finding in trace.findings:
        match finding, absence.obstacle:
            case Missed(message, before), Obstacle.UNDELIVERED:
                if absence.message == message and absence.step == before:
                    return True
            case Race(late=late), Obstacle.LATE if absence.step == late:
                return True
            case Unfinished(code=code, lane=lane), Obstacle.UNREACHED:
                if absence.lane == lane and is_inside(absence.code, code.span):
                    return True
    return absence.alternative is not None
