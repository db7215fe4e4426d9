"""Which parts of a run matter to a reader: the state that the property depends on, and the steps
to fold.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import pairwise

from dsmc.base.frozen import replace
from dsmc.frontend.syntax import ast
from dsmc.frontend.syntax.spans import list_syntax
from dsmc.ir import system as y
from dsmc.ir.access import looked_at
from dsmc.ir.names import written
from dsmc.traces.explanation.slicing import Slice, has_effects, list_conditions, list_node_keys
from dsmc.traces.record.changes import HIDDEN, Values
from dsmc.traces.record.data import STATE, AnyTrace, Change, Step, Tag, TraceData
from dsmc.traces.record.locations import describe_location
from dsmc.traces.record.phrases import Name, Phrase, list_terms
from dsmc.traces.record.timers import is_tick

#: The properties that the last step decides.
_DECIDED_BY_STEP = (y.Invariant, y.Transition, y.Reachable, y.Assertion, y.NoError)


def find_relevant(
    system: y.System, prop: y.Property, states: Sequence[Values]
) -> tuple[Change, ...]:
    """The initial and final value of each variable that the property reads, node by node."""
    if not states:
        return ()
    read = looked_at(list_conditions(system, prop), system.functions_by_name)
    variables = (v for v in system.variables if v.name in read and v.storage not in HIDDEN)
    return tuple(
        describe_location(v, keys, states[0], states[-1])
        for v in variables
        for keys in list_node_keys(v)
    )


def find_decisive(prop: y.Property, length: int) -> int | None:
    """The step that decides the property; None if it is decided by what never happens."""
    return length if isinstance(prop, _DECIDED_BY_STEP) and length else None


def mark_relevance(trace: AnyTrace, prop: y.Property) -> AnyTrace:
    """Return the trace with the steps, changes, reads and messages marked that matter or do not."""
    if trace.execution is None:
        return trace
    run = trace.execution
    if not isinstance(prop, y.Scenario | y.NoError | y.Fires):
        cone = Slice(trace, prop)
        trace = trace.with_steps(map(cone.extend, reversed(trace.explained)))
        run = replace(run, accesses=tuple(cone.accesses))
        trace = replace(trace, unrelated=cone.list_unrelated(), execution=run)
    arrivals = {tag.step: tag for tag in _list_arrivals(trace, run.system, prop)}
    is_last_named = trace.stays and not trace.witness  # by the heading
    kept = {*arrivals, trace.length} if is_last_named else set(arrivals)
    steps = {}
    for step in trace.explained[1:]:
        origin = run.steps[step.number - 1].action.origin
        is_silent = step.number not in kept and _is_silent(origin, step)
        steps[step.number] = replace(step, silent=is_silent or step.is_merged)
    for step in trace.explained[1:-1]:
        following = trace.steps[step.number + 1]
        is_boundary = step.number == trace.loop or step.lane != following.lane
        is_boundary |= following.is_routine
        pair = (step, following)
        are_ticks = all(is_tick(run.steps[one.number - 1]) and not has_effects(one) for one in pair)
        if are_ticks and not is_boundary:
            steps[step.number] = replace(step, silent=True, is_merged=True)
    return replace(trace.with_steps(steps.values()), tags=(*trace.tags, *arrivals.values()))


def _list_named_labels(system: y.System, prop: y.Property) -> set[str]:
    """Return the labels that a property names in `.at( )`."""
    labels = set()
    for condition in list_conditions(system, prop):
        for node in list_syntax(condition.span):
            match node:
                case ast.Call(ast.Member(name=ast.Ident("at")), (label,)):
                    labels.add(label.span.text)
    return labels


def _list_arrivals(trace: TraceData, system: y.System, prop: y.Property) -> Iterator[Tag]:
    """Yield a label for each step that brings a thread to a point that the property names."""
    labels = _list_named_labels(system, prop)
    counters = y.Purpose.COUNTER.select(system.variables).values() if labels else ()
    for step, (before, after) in zip(trace.steps[1:], pairwise(trace.states), strict=False):
        for counter in (v for v in counters if before[v.name] != after[v.name]):
            for keys in list_node_keys(counter):
                move = describe_location(counter, keys, before, after)
                if reached := labels & (_count_labels(move.now) - _count_labels(move.was)).keys():
                    yield Tag(step.number, move.owner, Phrase("at ", Name(min(reached))), STATE)


def _count_labels(points: str) -> Counter[str]:
    """Count the threads at each label, in the value of a node's program counter."""
    return Counter(written(term.head) for term in list_terms(points))


def _is_silent(origin: y.Origin, step: Step) -> bool:
    """Is the step only the bookkeeping of a thread, or outside the slice?"""
    is_statement = step.thread is not None and origin.kind is y.Kind.STEP and not origin.labels
    if step.abstract is not None and (step.abstract.actions or not is_statement):
        return False
    reads = (is_statement and step.reads) or any(one.owner is None for one in step.reads)
    writes = any(one.was and one not in step.incidental for one in step.changes)
    if has_effects(step) or reads or writes:
        return False
    is_incidental = bool(step.incidental) and len(step.incidental) == len(step.changes)
    return is_statement or (is_incidental and origin.kind is not y.Kind.RECOVERY)
