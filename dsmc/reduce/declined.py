"""Collects the reasons why reductions do not apply, for `--explain-reductions`.

An analysis calls `decline` where it gives up. That never affects its result.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from dsmc.base.frozen import Frozen
from dsmc.base.source import NOWHERE, Span


class Declined(Frozen):
    """Why the reduction of a switch was not applied, and the place in the spec that prevented it."""

    switch: str
    reason: str
    file: str
    line: int


_COLLECTED: ContextVar[list[Declined] | None] = ContextVar("declined", default=None)


def decline(switch: str, reason: str, span: Span = NOWHERE) -> None:
    """Record a reason, if they are being collected."""
    if (found := _COLLECTED.get()) is not None:
        found.append(Declined(switch, reason, span.source.name, span.line))


@contextmanager
def collect_declined() -> Iterator[list[Declined]]:
    """Collect the reasons that are recorded within the block."""
    found: list[Declined] = []
    token = _COLLECTED.set(found)
    try:
        yield found
    finally:
        _COLLECTED.reset(token)
