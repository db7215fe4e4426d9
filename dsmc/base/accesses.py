"""Tells a listener which files a check reads and writes, for `dsmc check --watch`.

Each access is announced before it happens, so the listener also knows of one that was cut short.
"""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple


class Read(NamedTuple):
    """A source file on which the result depends. It need not exist."""

    path: Path


class Write(NamedTuple):
    """A file that gets this content."""

    path: Path
    data: bytes


class Temporary(NamedTuple):
    """A file or folder that the process removes again, unless it is killed."""

    path: Path


Access = Read | Write | Temporary
_listener: Callable[[Access], None] | None = None


def listen(listener: Callable[[Access], None]) -> None:
    """Call a function for each access from now on, in the thread that makes it."""
    global _listener  # noqa: PLW0603 - one per process
    _listener = listener


def announce(access: Access) -> None:
    """Tell the listener, if there is one."""
    if _listener is not None:
        _listener(access)
