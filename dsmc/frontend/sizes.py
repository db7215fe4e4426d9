"""Rejects a spec on which a phase of the front end exceeds its budget (`base.budget`)."""

from __future__ import annotations

import traceback
from collections.abc import Iterable, Iterator
from contextlib import contextmanager

from dsmc.base import budget
from dsmc.base.diagnostics import Diagnostic, Mistakes
from dsmc.base.frozen import Node
from dsmc.base.source import NOWHERE, Source, Span

TOO_LARGE = "D419"
#: Lowering gets this many budgets: crashes and `enabled` copy ordinary steps many times.
LOWERING_FACTOR = 4
_HELP = "look for a huge range or count, or for definitions that each use the previous one twice"


@contextmanager
def limit_size(phase: str, sources: Iterable[Source], factor: int = 1) -> Iterator[None]:
    """Raise `Mistakes` if the block exceeds the budget. A phase within another shares its budget."""
    if budget.is_counting():
        yield
        return
    steps = factor * budget.find_budget(sum(len(source.text) for source in set(sources)))
    try:
        with budget.count_steps(steps):
            yield
    except budget.BudgetError as error:
        span = _locate(error)
        error.__traceback__ = None  # frees the abandoned trees
        message = f"the spec is too large: {phase} takes more than {steps:,} steps"
        problem = Diagnostic(TOO_LARGE, message, span, "the limit was reached here", _HELP)
        raise Mistakes((problem,)) from None


def _locate(error: BaseException) -> Span:
    """Return the place of the innermost node at work. Any pass may raise, so none has to track it."""
    frames = [frame for frame, _ in traceback.walk_tb(error.__traceback__)]
    values = (value for frame in reversed(frames) for value in frame.f_locals.values())
    spans = (value.span for value in values if isinstance(value, Node))
    return next((span for span in spans if span.source.name), NOWHERE)
