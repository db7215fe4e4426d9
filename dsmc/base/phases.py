"""What each thread is working on, for the progress line."""

from __future__ import annotations

import threading
from collections.abc import Iterator
from contextlib import contextmanager


class _Local(threading.local):
    def __init__(self) -> None:
        self.names: list[str] = []


_local = _Local()


@contextmanager
def phase(name: str) -> Iterator[None]:
    """Name the work of a block."""
    _local.names.append(name)
    try:
        yield
    finally:
        _local.names.pop()


def get_phases() -> list[str]:
    """Return this thread's phases, outermost first. The list stays current, and any thread may read it."""
    return _local.names
