"""Finds the race or the failure of a component that causes a violation, and tests it by replay."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from itertools import product, starmap, takewhile

from dsmc.backends.python.machine import TracedStep
from dsmc.base.frozen import replace
from dsmc.ir import system as y
from dsmc.ir.show import show
from dsmc.traces.explanation.replays import Outcome, Replays
from dsmc.traces.minimal.budget import Spent
from dsmc.traces.record.accesses import Location
from dsmc.traces.record.code import begins_with, list_words
from dsmc.traces.record.components import list_failures
from dsmc.traces.record.data import AnyTrace, Culprit, Step, TraceData
from dsmc.traces.record.names import split_qualified
from dsmc.traces.record.phrases import Code, Part, StepRef, fill, quote, select
from dsmc.traces.record.threads import find_thread

#: The steps of a race are at most so far apart.
_REACH = 60


def find_culprits(trace: TraceData, replays: Replays) -> tuple[Culprit, ...]:
    """Return the failures that the violation needs and, unless a message is missed, its race.

    That may be a race with work that is still pending, if only one such step averts the violation.
    """
    found = {}
    with suppress(Spent):
        for n in () if _has_faults(trace) else list_failures(trace):
            outcome = replays.run(n, range(n + 1, trace.length + 1))
            if outcome is not None and (not replays.is_about_end or replays.ends_well(outcome)):
                found[n] = Culprit(
                    n, fill("without the failure in {}, {}", StepRef(n), replays.claim)
                )
        if not trace.missed and (race := _find_race(trace, replays)):
            early, late = race
            sentence = _describe_race(StepRef(late), early, replays)
            found[early] = Culprit(late, sentence, early)
        elif not (trace.missed or replays.is_about_end or _has_faults(trace)) and trace.length:
            tested = (_test_pending(trace, replays, s) for s in replays.list_pending(trace.length))
            if len(pending := list(filter(None, tested))) == 1:
                found.setdefault(pending[0].step, pending[0])
    return tuple(found.values())


def _describe_race(late: Part, early: int, replays: Replays) -> str:
    return fill("if {} had come before {}, {}", late, StepRef(early), replays.claim)


def _find_race(trace: TraceData, replays: Replays) -> tuple[int, int] | None:
    """Return two conflicting steps whose other order averts the violation.

    Most exchanges merely derail a run. One counts if all other steps still follow, or else if the late
    step was overdue: enabled all along since before the early one. The longest wait is preferred.
    """
    pairs = list(_list_conflicts(trace))
    if trace.turning_point and trace.decisive:  # a race is settled at that step
        pairs = [(a, b) for a, b in pairs if a.number <= trace.decisive <= b.number]
    since = {n: _find_enabling(replays, n) for n in {late.number for _, late in pairs}}
    pairs.sort(key=lambda p: (since[p[1].number] - p[1].number, p[1].number - p[0].number))
    overdue = []
    for early, late in pairs:
        is_overdue = since[late.number] < early.number
        is_receipt = any(trace.message(n).sent < late.number for n in late.received)
        is_voluntary = not is_receipt and (late.thread is None or late.starts_thread)
        is_prepared = trace.steps[since[late.number]].lane == late.lane  # by its own node
        if is_voluntary and not (is_overdue and is_prepared):
            continue
        if (outcome := _try_swap(trace, replays, early, late)) is None:
            continue
        if not outcome.skipped and replays.ends_well(outcome):
            return early.number, late.number
        if outcome.skipped and is_overdue:
            overdue.append(((early.number, late.number), outcome))
    races = (race for race, outcome in overdue if replays.ends_well(outcome))
    return None if _has_faults(trace) else next(races, None)


def _test_pending(trace: TraceData, replays: Replays, pending: TracedStep) -> Culprit | None:
    """Return the last step before which some unfinished work of a node averts the violation.

    The node must have begun the work in the run. A timeout must leave all other steps enabled.
    """
    assert trace.execution is not None
    origin, thread = pending.action.origin, find_thread(trace.execution.system, pending)
    since = next((n for n in range(trace.length, 0, -1) if not replays.is_enabled(pending, n)), 0)
    begun = trace.steps[since]
    if begun.lane is None or not _is_on_node(trace, pending, begun.lane) or origin.starts:
        return None
    if thread and (thread != begun.thread or _is_same_thread(begun, trace.steps[-1])):
        return None
    if any(one.text in origin.starts_at for tag in trace.tags for one in select(tag.text, Code)):
        return None  # leaving a point that the property names would only erase the evidence
    for n in range(trace.length, since, -1):
        outcome = replays.run(n, (pending, *range(n, trace.length + 1)))
        if outcome and outcome.is_harmless and (thread or not outcome.skipped):
            if replays.erases_witness(pending, n) or not replays.ends_well(outcome):
                return None
            node = trace.lanes[begun.lane].name
            work = fill("{} at {} (enabled since {})", quote(origin.title), node, StepRef(since))
            return Culprit(n, _describe_race(work, n, replays), pending=work)
    return None


def mark_interrupted(trace: AnyTrace, replays: Replays) -> AnyTrace:
    """Return the trace with the statements that the threads of a crashing node were about to run, and
    the writes that a crash inside a step erases.
    """
    assert trace.execution is not None
    steps = [
        replace(s, erases=_list_erased(trace, s)) if s.is_interrupted else s for s in trace.steps
    ]
    with suppress(Spent):
        for step in (one for one in trace.steps[1:] if one.crashed and not one.is_interrupted):
            begun = {one.thread for one in steps[: step.number] if one.lane in step.crashed}
            statements = (
                _quote_statement(one.action.origin)
                for one in replays.list_pending(step.number)
                if find_thread(trace.execution.system, one) in begun - {None}
                if _is_on_node(trace, one, step.crashed[0]) and not one.action.origin.starts
            )
            steps[step.number] = replace(step, prevents=tuple(dict.fromkeys(statements)))
    return replace(trace, steps=tuple(steps))


def _list_erased(trace: TraceData, step: Step) -> tuple[str, ...]:
    """Return the volatile variables outside components that a step assigns before its node goes down."""
    assert trace.execution is not None
    variables = {one.name: one for one in trace.execution.system.variables}
    accesses = trace.execution.accesses[step.number : step.number + 1]
    written = [
        variables.get(a.target.variable)
        for one in accesses
        for a in one
        if a.target and a.target.keys
    ]
    before = takewhile(
        lambda v: (v.purpose, v.subject) != (y.Purpose.STATUS, "up"), filter(None, written)
    )
    lost = (v for v in before if v.storage is y.Storage.VOLATILE and not v.is_hidden)
    names = (v.short_name for v in lost if v.purpose is y.Purpose.DECLARED)
    return tuple(dict.fromkeys(name for name in names if not split_qualified(name)[0]))


def _quote_statement(origin: y.Origin) -> str:
    """Return the title of a statement, with its body if that is on the same line."""
    span = origin.span
    is_one_line = span.source.position(span.end)[0] == span.line
    return (
        span.text
        if is_one_line and begins_with(span.text, *list_words(origin.title))
        else origin.title
    )


def _is_on_node(trace: TraceData, step: TracedStep, lane: int) -> bool:
    node = step.action.origin.node
    return any(n == node and show(of, v) == trace.lanes[lane].name for n, v, of in step.labels)


def _has_faults(trace: TraceData) -> bool:
    """A declared fault is the likelier cause, and a search tests whether it is needed."""
    return any(step.fault for step in trace.steps)


def _find_enabling(replays: Replays, number: int) -> int:
    """Return the step since which another one has been enabled."""
    return next((n for n in range(number - 1, 0, -1) if not replays.is_enabled(number, n)), 0)


def _list_conflicts(trace: TraceData) -> Iterator[tuple[Step, Step]]:
    """Yield the pairs of steps of which the later writes what the earlier uses.

    They are not of one thread, and no fault lies between them.
    """
    assert trace.execution is not None
    variables = trace.execution.system.variables
    internal = (y.Storage.LOCAL, y.Storage.GHOST)
    names = {
        v.name for v in variables if v.purpose is y.Purpose.DECLARED and v.storage not in internal
    }
    writes: list[set[Location]] = []
    uses: list[set[Location]] = []
    for accesses in trace.execution.accesses:
        writes.append({a.target for a in accesses if a.target and a.target.variable in names})
        uses.append(writes[-1].union(*(a.sources for a in accesses)))
    failures = list_failures(trace)
    for late in trace.steps[1:]:
        if late.lane is None or late.silent or late.fault or late.number in failures:
            continue
        window = trace.steps[max(1, late.number - _REACH) : late.number]
        for early in takewhile(lambda step: not step.fault, reversed(window)):
            pairs = product(uses[early.number], writes[late.number])
            is_other = early.lane is not None and not _is_same_thread(early, late)
            if is_other and not early.silent and any(starmap(Location.overlaps, pairs)):
                yield early, late


def _is_same_thread(one: Step, other: Step) -> bool:
    return one.thread is not None and (one.lane, one.thread) == (other.lane, other.thread)


def _try_swap(trace: TraceData, replays: Replays, early: Step, late: Step) -> Outcome | None:
    """Replay the run with the late step, and those that lead to it, before the early one."""
    moved = [late]
    for step in reversed(trace.steps[early.number : late.number]):
        received = (trace.message(n) for one in moved for n in one.received)
        sends = any(m.sent == step.number for m in received)
        if sends or any(_is_same_thread(step, one) for one in moved):
            moved.insert(0, step)
    first = [step.number for step in moved]
    if early.number in first or not replays.is_enabled(first[0], early.number):
        return None
    rest = (n for n in range(early.number, trace.length + 1) if n not in first)
    outcome = replays.run(early.number, (*first, *rest))
    is_valid = outcome is not None and outcome.is_harmless and not {*first} & {*outcome.skipped}
    return outcome if is_valid else None
