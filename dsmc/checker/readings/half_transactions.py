"""Decides whether the rows at rest can keep an uncommitted transaction that no run commits as it is.

A transaction's *shape* is its session, its number there, the place of its `begin`, and the keys that it has
written. Random runs give most of the shapes that are committed. If those explain all rows, the reading
holds. Otherwise a second search either finds a further committed shape, or shows that there is none.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import count, islice

from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.base.frozen import replace
from dsmc.checker.results import Result
from dsmc.checker.review.walks import walk_by_action
from dsmc.engine.outcome import Verdict
from dsmc.frontend.project import Job
from dsmc.frontend.syntax.parser import Parsed
from dsmc.frontend.typecheck.instance import Instance, cache_per_instance
from dsmc.frontend.variants import derive
from dsmc.histories.observing.completeness import LearntShapes
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.ir.history import KNOWN_SHAPES, LEARNT_SHAPES, WHOLE, Promise
from dsmc.ir.width import list_wide_choices

_SAMPLED_STATES = 2000
_serial_numbers = count()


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
    shapes = set(_recall_shapes(job, with_rows))
    while True:
        unexplained_rows = check(_state_with_shapes(with_rows, shapes))
        if unexplained_rows.verdict is not Verdict.VIOLATED:
            return unexplained_rows
        new_commit = check(replace(without_rows, words=(KNOWN_SHAPES, *sorted(shapes))))
        if new_commit.verdict is Verdict.HOLDS:
            return unexplained_rows
        if new_commit.verdict is Verdict.UNKNOWN:
            return new_commit
        shape = (
            new_commit.describe_violation()
        )  # the diagnosis of this run is the shape of its commit
        if not shape or shape in shapes:
            note = "a run that commits could not be replayed"
            return Result(new_commit.prop, Verdict.UNKNOWN, note=note)
        shapes.add(shape)


def state_with_sampled_shapes(job: Job, with_rows: Promise) -> Promise:
    """Return the first question of `find_half_transaction`, which can share another search.

    If it holds, so does the reading, since real runs commit these shapes. A violation decides nothing.
    """
    return _state_with_shapes(with_rows, _recall_shapes(job, with_rows))


def _state_with_shapes(with_rows: Promise, shapes: Iterable[str]) -> Promise:
    """Return the guarantee that transactions of these shapes explain the rows at rest."""
    return replace(with_rows, words=(WHOLE, *sorted(shapes)))


def _recall_shapes(job: Job, promise: Promise) -> frozenset[str]:
    """Sample the shapes once for all searches of a model."""
    samples = _get_samples(job.files, job.instance)
    if promise not in samples:
        samples[promise] = frozenset(_sample_shapes(job, promise))
    return samples[promise]


@cache_per_instance
def _get_samples(_files: tuple[Parsed, ...], _instance: Instance) -> dict[Promise, frozenset[str]]:
    """Return the table of a model's sampled shapes, which the caller fills."""
    return {}


def _sample_shapes(job: Job, promise: Promise) -> set[str]:
    """Return the shapes of the transactions that some random runs commit."""
    # All searches of a process share equal observers, so this one is made unlike any other.
    learner = replace(promise, words=(LEARNT_SHAPES, str(next(_serial_numbers))))
    system = derive(job, properties=[promise.property], guarantees=[learner]).system
    if list_wide_choices(system):
        return set()  # a walk would enumerate them, so the searches find all shapes
    observer = next(observer for observer in system.observers if observer.promise == learner)
    numbering = numbered(observer)
    walks = walk_by_action(PythonMachine(system), range(len(system.actions)))
    for _ in islice(walks, _SAMPLED_STATES):
        pass  # the observer notes each commit

    checker, _ = unwrap_endings(numbering.remembers, numbering.remembers.initial)
    assert isinstance(checker, LearntShapes)
    return set(checker.seen)
