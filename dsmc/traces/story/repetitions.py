"""Finds the rounds of a run that differ only in their numbers, so that all but two can be folded.

A round is a sequence of steps that the run takes several times in a row. Ticks between them do not count.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Hashable, Iterator, Sequence
from itertools import groupby, pairwise
from typing import NamedTuple

from dsmc.base.frozen import replace
from dsmc.ir import types as t
from dsmc.traces.record.data import Change, Step, TraceData
from dsmc.traces.record.phrases import Arguments, Equation, Part, Place, StepRef, list_parts, select
from dsmc.traces.record.terms import Form, Shown, Term, expand
from dsmc.traces.record.timers import is_tick, list_ticking
from dsmc.traces.selection.picture import find_marked
from dsmc.traces.wording import words

#: A fold hides at least so many rounds and steps, and a round has at most so many steps.
_FEWEST_ROUNDS = 3
_FEWEST_STEPS = 6
_LONGEST_ROUND = 60
#: A lasso with more steps draws each different one only once in its stem, and once in its cycle.
_MOST_DRAWN = 30


class Repetition(NamedTuple):
    """Successive `rounds` that are folded. Their `steps` include the ticks between them. `model` has the
    numbers of the steps of the round before them. Steps that repeat earlier ones in no fixed order have
    neither rounds nor a model.
    """

    rounds: int
    steps: range
    model: range = range(0)


def find_repetitions(trace: TraceData, kept: Collection[int] = ()) -> list[Repetition]:
    """Return the rounds to fold. The first and the last of their kind stay, and so does every round with a
    step that is `kept`, or that a mark or a sentence refers to.
    """
    if (run := trace.execution) is None:
        return []
    steps = [step for step in trace.explained[1:] if not is_tick(run.steps[step.number - 1])]
    most = max(Counter(step.action for step in steps).values(), default=0)
    if most < _FEWEST_ROUNDS + 2 and not is_crowded(trace):
        return []

    fixed = {*kept, *list_referenced(trace)}
    stem = [step for step in steps if step.number <= (trace.loop or 0)]
    rest = steps[len(stem) :]
    folds = [*_fold_rounds(trace, stem, fixed), *_fold_rounds(trace, rest, fixed)]
    if not is_crowded(trace):
        return folds

    # A crowded run also folds the steps that repeat in no fixed order.
    repeats = {step.number for step in trace.steps if step.is_routine}
    if trace.loop is not None:
        repeats.update(_list_repeats(trace, stem), _list_repeats(trace, rest))
    if not repeats:
        return folds
    repeats.update(*(fold.steps for fold in folds))
    return list(_fold_repeats(trace, repeats - fixed, fixed))


def _fold_rounds(trace: TraceData, steps: Sequence[Step], kept: set[int]) -> Iterator[Repetition]:
    """Yield the folds in the periodic parts of some steps."""
    shapes: dict[Hashable, int] = {}
    sequence = [shapes.setdefault(_find_shape(trace, step), len(shapes)) for step in steps]
    for bounds in _find_periods(sequence):
        rounds = [
            range(steps[start].number, steps[stop - 1].number + 1)
            for start, stop in pairwise(bounds)
        ]
        yield from (fold for fold in _split(rounds, kept) if len(fold.steps) >= _FEWEST_STEPS)


def is_crowded(trace: TraceData) -> bool:
    """Return whether a run has routine steps, or is a lasso with too many steps to draw them all."""
    is_long = trace.loop is not None and sum(not s.is_merged for s in trace.steps) > _MOST_DRAWN
    return is_long or len(trace.explained) < len(trace.recorded)


def _list_repeats(trace: TraceData, steps: Sequence[Step]) -> Iterator[int]:
    """Yield those of some steps that equal an earlier one in all but their timers."""
    assert trace.execution is not None
    timers = {timer.name for timer in list_ticking(trace.execution.system)}
    seen = set()
    for step in steps:
        changes = [c for c in step.changes if c.was != c.now]
        changes = [c for c in changes if not (c.place and c.place.variable in timers)]
        sent = ((m.receiver, m.label) for m in map(trace.message, step.sent))
        effects = (step.lane, step.action, step.title, *changes, *sent)
        if effects in seen:
            yield step.number
        seen.add(effects)


def _fold_repeats(trace: TraceData, repeats: set[int], kept: set[int]) -> Iterator[Repetition]:
    """Yield a fold for each series of repeated steps and ticks, within the stem or the cycle."""
    assert trace.execution is not None
    ticks = {n for n, step in enumerate(trace.execution.steps, 1) if is_tick(step)} - kept
    free = repeats | ticks
    loop = trace.loop or 0
    for _, group in groupby(range(trace.length + 1), lambda n: (n in free, n > loop)):
        if len(numbers := [n for n in group if n in repeats]) > 2:
            yield Repetition(0, range(numbers[0], numbers[-1] + 1))


def _find_periods(sequence: Sequence[int]) -> Iterator[range]:
    """Yield the bounds of the rounds of each repeating part. At each position, the longest part wins."""
    start = 0
    while start < len(sequence):
        best = range(start, start + 1)
        for length in range(1, min(_LONGEST_ROUND, len(sequence) - start) + 1):
            end = start + length
            if end < best[-1] and length % best.step == 0:
                continue  # several rounds at once would end at the same place
            while end < len(sequence) and sequence[end] == sequence[end - length]:
                end += 1
            bounds = range(start, end + 1, length)
            if len(bounds) - 1 >= _FEWEST_ROUNDS + 2 and bounds[-1] > best[-1]:
                best = bounds
        if len(best) > 1:
            yield best
        start = max(best[-1], start + 1)


def _split(rounds: Sequence[range], kept: Collection[int]) -> Iterator[Repetition]:
    """Yield the folds between the first and the last round. A round includes the ticks before it."""

    def is_free(n: int) -> bool:
        return not any(number in kept for number in range(rounds[n - 1].stop, rounds[n].stop))

    for is_folded, group in groupby(range(1, len(rounds) - 1), is_free):
        if is_folded and len(numbers := list(group)) >= _FEWEST_ROUNDS:
            steps = range(rounds[numbers[0]].start, rounds[numbers[-1]].stop)
            yield Repetition(len(numbers), steps, rounds[numbers[0] - 1])


def list_referenced(trace: TraceData) -> Iterator[int]:
    """Yield the steps that a mark, a sentence, a bar or a highlighted arrow needs."""
    yield from find_marked(trace)
    for step in trace.steps:
        is_fault = (step.fault and not step.lost) or step.crashed or step.restarted or step.cut
        changes_witness = any(change.was != change.now for change in step.cited)
        if is_fault or changes_witness or step.absences:
            yield step.number

    texts = [words.title(trace), *trace.reasons, *words.why(trace), *words.list_captioned(trace)]
    if trace.witness:
        texts.append(trace.witness.context)
    for text in texts:
        yield from (reference.number for reference in select(text, StepRef))

    yield from (tag.step or 0 for tag in trace.tags)
    for bar in trace.operations:
        yield from (bar.begun, bar.ended or 0)
    if trace.anomaly:
        for edge in trace.anomaly.dependencies:
            yield from edge.steps

    highlighted = {*trace.outstanding, *trace.chain}
    for message in trace.messages:
        if message.copy_of is not None:
            yield trace.message(message.copy_of).sent
        if message.copy_of is not None or message.number in highlighted:
            yield from (message.sent, message.ended or 0)


def _find_shape(trace: TraceData, step: Step) -> Hashable:
    """Return what is shown of a step, apart from its numbers and whether a division happens to round."""
    texts = [step.title, *step.branches, *step.said, *step.emits]
    for change in step.changes:
        texts += [change.name, change.was, change.now]
    texts += words.describe_abstract(step)
    sent = [(m.receiver, _mask_text(m.label)) for m in map(trace.message, step.sent)]
    actor = step.lane, step.action, step.thread
    return actor, step.wraps_or_caps, tuple(sent), tuple(map(_mask_text, texts))


def _mask_text(text: str) -> Hashable:
    return tuple(map(_mask, list_parts(text)))


def _mask(part: Part) -> Hashable:
    """Return a key that is equal for parts which differ only in their integers."""
    match part:
        case Shown() | Term():
            return _mask_term(expand(part))
        case Equation(value):
            return _mask(value)
        case Arguments(items):
            return tuple(_mask(one.value) for one in items)
        case Place(variable, _, node, keys):
            return variable, node, tuple(map(_mask, keys))
    return str(part)


def _mask_term(term: Term) -> Hashable:
    """A collection may grow or shrink by elements that differ only in their numbers."""
    if term.source and isinstance(term.source.type, t.Int):
        return None
    items = [(item.key and _mask_term(item.key), _mask_term(item.term)) for item in term.items]
    is_collection = term.form in (Form.SET, Form.SEQUENCE, Form.MAP)
    return frozenset(items) if is_collection else (term.head, *items)


def describe_repetition(fold: Repetition) -> tuple[str, str]:
    """Return how many rounds a fold hides, and then which steps."""
    steps = f"{len(fold.steps):,} steps: {fold.steps[0]} to {fold.steps[-1]}"
    if not fold.rounds:
        return "more steps like earlier ones", steps
    first, last = fold.model[0], fold.model[-1]
    model = f"step {first}" if first == last else f"steps {first} to {last}"
    return f"{fold.rounds:,} more rounds like {model}, apart from their numbers", steps


def list_net_changes(trace: TraceData, fold: Repetition, *, only_relevant: bool) -> list[Change]:
    """Return the first and the last value of each variable that the folded steps leave changed."""
    steps = trace.steps[fold.steps.start : fold.steps.stop]
    changes = [change for step in steps for change in step.changes if change.was]
    first = {(change.owner, change.name): change for change in reversed(changes)}
    last = {(change.owner, change.name): change for change in changes}
    net = {key: replace(change, was=first[key].was) for key, change in last.items()}

    if only_relevant:
        relevant: set[tuple[int | None, str]] = set()
        for step in steps if fold.rounds else trace.explained:
            in_slice = (change for change in step.changes if change not in step.incidental)
            relevant.update((change.owner, change.name) for change in in_slice)
        net = {key: change for key, change in net.items() if key in relevant}
    return [change for change in net.values() if change.was != change.now]
