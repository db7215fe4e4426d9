"""Chooses the lines and the nodes that a picture shows, by their distance from the violation."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from math import inf

from dsmc.traces.record.data import NEAR, UNRELATED, Change, Message, Step, TraceData
from dsmc.traces.record.phrases import Code, Equation, Phrase, equate, fill, list_parts
from dsmc.traces.record.terms import Shown, Term

#: A picture explains what is not near the violation only until it has so many lines.
_ROOM = 10


def choose_decisions(trace: TraceData, marked: Collection[int] | None) -> dict[int, list[str]]:
    """Return the conditions and sources to state at each step that has any.

    Those near the violation are all stated, but an equal line only at its first and last step. As far as
    there is room, other code is stated where it is nearest. A `marked` step has all its conditions,
    and None marks every step.
    """
    lines = sorted((d, step.number, line) for step in trace.explained for line, d in step.distances)
    if any(one.decision for one in trace.culprits):  # then the faulty line is known
        lines = [(d, n, one) for d, n, one in lines if d < NEAR or one in trace.steps[n].branches]
    last = {line: number for distance, number, line in lines if distance <= NEAR}
    is_sliced = trace.execution and trace.execution.accesses
    first, outlines = dict[str, int](), set[object]()
    for distance, number, line in lines:
        is_related = distance < (UNRELATED if is_sliced else inf)
        is_new = _find_outline(line) not in outlines
        if distance <= NEAR or (is_related and is_new and len(first) < _ROOM):
            first.setdefault(line, number)
            outlines.add(_find_outline(line))
    chosen = defaultdict[int, list[str]](list)
    for step in trace.explained:
        always = step.branches if marked is None or step.number in marked else ()
        for line in (*step.branches, *step.sources):
            if line in always or step.number in (first.get(line), last.get(line)):
                chosen[step.number].append(line)
    return dict(chosen)


def _find_outline(line: str) -> object:
    """Return a line without its values."""
    return tuple(part for part in list_parts(line) if not isinstance(part, Shown | Equation | Term))


def find_last_tests(trace: TraceData) -> set[int]:
    """Return for each condition near the violation the last handler or `if` of a thread that tests it."""
    steps = (step for step in trace.explained if step.is_branch or step.received)
    near = ((line, step) for step in steps for line, d in step.distances if d <= NEAR)
    last = {_find_outline(line): step.number for line, step in near if line in step.branches}
    return set(last.values())


def find_bystanders(trace: TraceData, kept: Collection[int]) -> set[int]:
    """Return the steps of the nodes that the violation does not depend on, and those that only answer them.

    The error may be that a node does nothing. So one that gets a message or has state of the property
    is a bystander only beside a node of its role that matters.
    """
    steps = [step for step in trace.explained if step.lane is not None]
    unrelated = {s.number for s in steps if s.distance >= UNRELATED and not s.fault} - {*kept}
    needed = {step.lane for step in steps if step.number not in unrelated}
    if not needed or trace.verdict != "violated":
        return set()
    roles = {one.role for lane, one in enumerate(trace.lanes) if lane in needed}
    messages = [m for m in trace.messages if trace.lanes[m.receiver].role]
    involved = {m.receiver for m in messages} | {one.owner for one in trace.relevant}
    needed |= involved & {lane for lane, one in enumerate(trace.lanes) if one.role not in roles}
    answers = {}
    for m in messages:
        is_missing = m.fate != "received" and m.number not in trace.unrelated
        if is_missing or m.ended == m.sent or m.copy_of is not None:
            needed |= {m.source, m.receiver}
        elif m.ended in unrelated and _only_answers(trace, m):
            answers[m.ended] = m.source
    messages = [m for m in messages if m.ended not in answers]
    while senders := {m.source for m in messages if m.receiver in needed} - needed:
        needed |= senders
    actors = ((step.number, {step.lane, answers.get(step.number, step.lane)}) for step in steps)
    return {number for number, lanes in actors if not lanes <= needed}


def _only_answers(trace: TraceData, request: Message) -> bool:
    step = trace.steps[request.ended or 0]
    receivers = {trace.message(n).receiver for n in step.sent}
    return receivers == {request.source} and not (step.thread or step.changes)


def add_arithmetic_lines(step: Step, decisions: Sequence[str]) -> list[str]:
    """Return the decisions of a step between its wide picks and its calculations. A pick that is also one of
    its changes is left to those, and a calculation that a decision has is not repeated.
    """
    picks = [_describe_pick(one) for one in step.picks if one not in step.changes]
    stated = [_list_facts(text) for text in decisions]
    calculations = [
        one
        for one in step.calculations
        if not ((facts := _list_facts(one)) and any(facts <= own for own in stated))
    ]
    return [*picks, *decisions, *calculations]


def _list_facts(line: str) -> set[str]:
    """Return the code that a line quotes, and the values that it gives."""
    return {Phrase(part) for part in list_parts(line) if isinstance(part, Code | Shown | Term)}


def _describe_pick(pick: Change) -> str:
    iteration = fill(" (with {})", pick.iteration) if pick.iteration else ""
    return Phrase("picks ", equate(pick.name, pick.now), iteration)
