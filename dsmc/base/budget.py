"""A counted limit on the work of the front end, for input that expands exponentially.

A *step* is making or visiting one node of a tree or type. Unlike a time limit, the count is the same
in every run. `frontend.sizes` reports a budget that is used up.
"""

from __future__ import annotations

import math
import threading
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager

from dsmc.base.limits import due, overtime, poll

#: The budget of each phase, and what a character of source adds, so that a spec is never too large
#: only for being long.
BASE_STEPS = 500_000
STEPS_PER_CHARACTER = 10
#: The steps for evaluating one operation of a constant, and for making one element of a set. They
#: are cheaper than a node, which every later pass visits again.
OPERATION = 1 / 8
ELEMENT = 1 / 16
#: The base in a `hurry`, which lasts less than the slack of a time limit.
_HURRIED_STEPS = 20_000

#: The threads that have a budget. Hot code tests it to save the call of `spend`.
counting: set[int] = set()


class BudgetError(Exception):
    """The steps of `count_steps` are used up."""


class _Local(threading.local):
    is_hurried = False
    #: The steps that are left, in a list because that is faster to update.
    left: list[float] | None = None
    #: Whether they belong to a phase, whose count must not depend on what is cached.
    is_exact = False


_local = _Local()


def spend(steps: float = 1) -> None:
    """Count steps, if this thread has a budget, and poll. Call it before the work that it counts."""
    if counting and (left := _local.left) is not None:
        left[0] -= steps
        if left[0] < 0:
            raise BudgetError
    if due:
        poll()


def is_counting() -> bool:
    """Return whether this thread is inside `count_steps`."""
    return _local.is_exact


def get_steps_left() -> float:
    """Return what remains of this thread's budget, which is infinite outside `count_steps`."""
    left = _local.left
    return left[0] if left is not None and _local.is_exact else math.inf


def find_budget(characters: int) -> int:
    """Return the steps of one phase for source of this length."""
    base = _HURRIED_STEPS if _local.is_hurried else BASE_STEPS
    return base + STEPS_PER_CHARACTER * characters


def count_steps(steps: int) -> AbstractContextManager[None]:
    """Make `spend` raise once the block has used these steps.

    An enclosing budget is charged at the end of the block, and fails at its next `spend`.
    """
    return _count(steps, is_exact=True)


def limit_optional_steps(steps: int) -> AbstractContextManager[None]:
    """Like `count_steps`, for work that may be left for later, and so may profit from cached results."""
    return _count(steps, is_exact=False)


@contextmanager
def _count(steps: int, *, is_exact: bool) -> Iterator[None]:
    outer, was_exact = _local.left, _local.is_exact
    inner = [float(steps)]
    try:
        _local.left, _local.is_exact = inner, is_exact
        counting.add(threading.get_ident())
        yield
    finally:
        _local.left, _local.is_exact = outer, was_exact
        if outer is None:
            counting.discard(threading.get_ident())
        else:
            outer[0] -= steps - max(inner[0], 0)


@contextmanager
def hurry() -> Iterator[None]:
    """Allow work that has to be done after a time limit, but make its budgets small."""
    before = _local.is_hurried
    _local.is_hurried = True
    try:
        with overtime():
            yield
    finally:
        _local.is_hurried = before
