"""Connects the language server to its editor, and ends it when the editor closes either pipe."""

from __future__ import annotations

import io
import os
import select
import sys
import threading
from collections.abc import Callable
from typing import Any, NoReturn

from dsmc.cli.lsp.server import Server


def serve(server: Server) -> NoReturn:
    """Answer requests on standard input and output, and exit with the code that the protocol prescribes."""

    def get_exit_code() -> int:
        return 0 if server.is_shut_down else 1

    def exit_at_once() -> NoReturn:
        # An orderly exit would wait for the thread that reads the input. There is nothing to save.
        os._exit(get_exit_code())

    number = sys.stdout.fileno()
    if hasattr(select, "poll"):  # Windows shows a closed pipe only at the next write
        threading.Thread(target=_watch_output, args=(number, exit_at_once), daemon=True).start()
    requests = _Input(io.FileIO(sys.stdin.fileno(), closefd=False))
    with io.BufferedWriter(_Output(number, exit_at_once)) as answers:
        server.start_io(requests, answers)
    sys.exit(get_exit_code())


def _watch_output(number: int, on_close: Callable[[], NoReturn]) -> None:
    """Call `on_close` once a file descriptor has lost its reader, even if nothing is written to it."""
    closed = select.POLLERR | select.POLLHUP
    poller = select.poll()
    poller.register(number, closed)
    if any(events & closed for _, events in poller.poll()):
        on_close()


class _Input(io.BufferedReader):
    """Drops a message that the end of the input cuts off, for which pygls would log a traceback."""

    def read(self, size: int | None = -1, /) -> bytes:
        """Return `size` bytes, or none."""
        data = super().read(size)
        return data if len(data) >= (size or 0) else b""


class _Output(io.FileIO):
    """Hides a failed write from pygls, which would report it by writing again."""

    def __init__(self, number: int, on_failure: Callable[[], NoReturn]) -> None:
        super().__init__(number, "w", closefd=False)  # pygls closes this object at `exit`
        self._on_failure = on_failure

    def write(self, data: Any, /) -> int:
        """Write the data, or call `on_failure`."""
        try:
            return super().write(data)
        except OSError:
            self._on_failure()
