"""Decides whether the rows at rest can keep an uncommitted transaction that no run commits as it is.

A transaction's *shape* is its session, its number there, the place of its `begin`, and the keys that it has
written. Random runs give most of the shapes that are committed. If those explain all rows, the reading
holds. Otherwise a second search either finds a further committed shape, or shows that there is none.
"""

from __future__ import annotations

from collections.abc import Callable
from itertools import islice

from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.base.frozen import replace
from dsmc.base.transaction_shape import Shape
from dsmc.checker.results import Result
from dsmc.checker.review.walks import walk_by_action
from dsmc.engine.machine import State
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.frontend.variants import derive
from dsmc.histories.observing.completeness import find_shape, get_committed_shapes
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.ir.history import COMMITTED_SHAPES, INITIAL, KNOWN_SHAPES, WHOLE, Promise
from dsmc.ir.system import Observer, System
from dsmc.ir.width import list_wide_choices
from dsmc.traces.wording.diagnosis.observed import observe

_SAMPLED_STATES = 2000


def find_half_transaction(
    job: Job, with_rows: Promise, check: Callable[[Promise], Result]
) -> Result:
    """Search for a run whose final rows keep a part of a transaction that was never committed.

    `atomicity` allows an unfinished transaction to take effect. That is suspicious if no run commits one with
    the same keys and place (its *shape*). So two searches alternate: one for rows that no known shape
    explains, and one for a commit of a new shape, which may explain them after all.
    """
    without_rows = Promise(with_rows.property, with_rows.guarantee, with_rows.history).at(
        with_rows.span
    )
    shapes = _recall_shapes(job, with_rows)
    while True:
        unexplained_rows = check(_state_with_shapes(with_rows, shapes))
        if unexplained_rows.verdict is not Verdict.VIOLATED:
            return unexplained_rows
        commits_known = replace(without_rows, words=(KNOWN_SHAPES,), shapes=shapes)
        new_commit = check(commits_known)
        if new_commit.verdict is Verdict.HOLDS:
            return unexplained_rows
        if new_commit.verdict is Verdict.UNKNOWN:
            return new_commit
        shape = _find_new_shape(new_commit, commits_known)
        if shape is None or shape in shapes:
            note = "a run that commits could not be replayed"
            return Result(new_commit.prop, Verdict.UNKNOWN, note=note)
        shapes |= {shape}


def _find_new_shape(violated: Result, commits_known: Promise) -> Shape | None:
    """Replay a run that commits an unknown shape, and return that shape. Return None without such a run."""
    execution = violated.trace.execution if violated.trace else None
    if execution is None:
        return None
    observer = _find_observer(execution.system, commits_known)
    story = [execution.first_events, *(step.events for step in execution.steps)]
    observation = observe(observer, story)
    if observation.violating is None:
        return None
    _, before_commit = unwrap_endings(numbered(observer).remembers, observation.memory)
    return find_shape(before_commit, observation.violating)


def _find_observer(system: System, promise: Promise) -> Observer:
    return next(observer for observer in system.observers if observer.promise == promise)


def state_with_sampled_shapes(job: Job, with_rows: Promise) -> Promise:
    """Return the first question of `find_half_transaction`, which can share another search.

    If it holds, so does the reading, since real runs commit these shapes. A violation decides nothing.
    """
    return _state_with_shapes(with_rows, _recall_shapes(job, with_rows))


def _state_with_shapes(with_rows: Promise, shapes: frozenset[Shape]) -> Promise:
    """Return the guarantee that transactions of these shapes explain the rows at rest."""
    return replace(with_rows, words=(WHOLE,), shapes=shapes)


def _recall_shapes(job: Job, promise: Promise) -> frozenset[Shape]:
    """Sample the shapes once for all searches of a model."""
    samples = _get_samples(job.files, job.instance)
    if promise not in samples:
        samples[promise] = frozenset(_sample_shapes(job, promise))
    return samples[promise]


@cache_per_instance
def _get_samples(
    _files: tuple[Parsed, ...], _instance: Instance
) -> dict[Promise, frozenset[Shape]]:
    """Return the table of a model's sampled shapes, which the caller fills."""
    return {}


def _sample_shapes(job: Job, promise: Promise) -> set[Shape]:
    """Return the shapes of the transactions that some random runs commit.

    They are read from the states after the steps, so a commit counts only if its step is completed.
    """
    recorder = replace(promise, words=(COMMITTED_SHAPES,))
    system = derive(job, properties=[promise.property], guarantees=[recorder]).system
    if list_wide_choices(system):
        return set()  # a walk would enumerate them, so the searches find all shapes

    machine = PythonMachine(system)
    reached: set[State] = set()
    walks = walk_by_action(machine, range(len(system.actions)), on_successors=reached.update)
    visited = list(islice(walks, _SAMPLED_STATES))
    reached.update(visited)

    observer = _find_observer(system, recorder)
    numbering = numbered(observer)
    # The observer of a history that no code records has no variable.
    numbers = {machine.decode(state).get(observer.variable, INITIAL) for state in reached}
    shapes: set[Shape] = set()
    for number in numbers:
        _, recorded = unwrap_endings(numbering.remembers, numbering.get_state(number))
        shapes |= get_committed_shapes(recorded)
    return shapes
