"""Decides whether the rows at rest can keep an uncommitted transaction that no run commits as it is.

A transaction's *shape* is its session, its number there, the place of its `begin`, and the keys that it has
written. Random runs give most of the shapes that are committed. If those explain all rows, there is no
excuse. Otherwise a second search either finds a further committed shape, or shows that there is none.
"""

from __future__ import annotations

from collections.abc import Collection
from itertools import count, islice

from dsmc.backends.python.machine import PythonMachine, numbered
from dsmc.base.frozen import replace
from dsmc.checker.review.excuses.search import Answer, ReadingSearch
from dsmc.checker.review.walks import walk_by_action
from dsmc.frontend.project import Job
from dsmc.frontend.variants import JobVariant, derive
from dsmc.histories.observing.completeness import LearntShapes
from dsmc.histories.observing.endings import unwrap_endings
from dsmc.ir.history import KNOWN_SHAPES, LEARNT_SHAPES, WHOLE, Promise
from dsmc.ir.width import list_wide_choices

_SAMPLED_STATES = 2000
_serial_numbers = count()


def find_half_transaction(
    job: Job, with_rows: Promise, search: ReadingSearch, *, is_full: bool
) -> Answer:
    """Search for a run whose final rows keep a part of a transaction that was never committed.

    `atomicity` allows an unfinished transaction to take effect. That is suspicious if no run commits one with
    the same keys and place (its *shape*). So two searches alternate: one for rows that no known shape
    explains, and one for a commit of a new shape, which may explain them after all.
    """
    without_rows = Promise(with_rows.property, with_rows.guarantee, with_rows.history).at(
        with_rows.span
    )
    shapes = _sample_shapes(job, with_rows)
    while True:
        unexplained_rows = search.decide(
            _derive_with_shapes(job, with_rows, WHOLE, shapes), is_full=is_full
        )
        if not unexplained_rows.is_violated:
            return unexplained_rows
        new_commit = search.decide(
            _derive_with_shapes(job, without_rows, KNOWN_SHAPES, shapes), is_full=is_full
        )
        if not new_commit.is_violated:
            return new_commit if new_commit.doubt else unexplained_rows
        shape = new_commit.clause  # the diagnosis of this run is the shape of its commit
        if not shape or shape in shapes:
            return Answer(doubt="a run that commits could not be replayed")
        shapes.add(shape)


def learn_shapes(with_rows: Promise) -> Promise:
    """Return a form of the guarantee whose observer collects the shapes of the commits that it sees.

    It serves a search that visits all states first, and only then judges the rows.
    """
    # All searches of a process share equal observers, so this one is made unlike any other.
    return replace(with_rows, words=(LEARNT_SHAPES, str(next(_serial_numbers))))


def _derive_with_shapes(
    job: Job, promise: Promise, form: str, shapes: Collection[str]
) -> JobVariant:
    """Return the job with one form of the guarantee, selected by `form`, that is given the known `shapes`."""
    stated = replace(promise, words=(form, *sorted(shapes)))
    return derive(job, properties=[promise.property], guarantees=[stated])


def _sample_shapes(job: Job, promise: Promise) -> set[str]:
    """Return the shapes of the transactions that some random runs commit."""
    learner = learn_shapes(promise)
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
