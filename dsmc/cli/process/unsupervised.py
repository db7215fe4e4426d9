"""Runs a command on Windows, where there is no supervisor and the main thread has a small stack.

The command runs in a thread with a large stack. The main thread passes Ctrl-C on to it, which also
reaches native code. A second Ctrl-C ends the process, for work that does not poll.
"""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress

from dsmc.base.interpreter import call_on_large_stack
from dsmc.base.limits import make_interrupter
from dsmc.cli.options import LIMIT

#: A repeated Ctrl-C within these seconds leaves the command time to report what it knows.
_GRACE = 1.0


def run_unsupervised(command: Callable[[], int]) -> int:
    """Run a command, and return its exit code. Call this in the main thread."""
    interrupt: Callable[[KeyboardInterrupt], None] | None = None
    first_signal: float | None = None

    def run() -> int:
        nonlocal interrupt
        interrupt = make_interrupter()
        return command()

    def handle_signal(*_: object) -> None:
        nonlocal first_signal
        if interrupt is None:
            raise KeyboardInterrupt
        if first_signal is None:
            first_signal = time.monotonic()
            interrupt(KeyboardInterrupt())
        elif time.monotonic() > first_signal + _GRACE:
            with suppress(OSError):  # the command's thread may hold the stream's lock
                os.write(sys.stderr.fileno(), b"interrupted\n")
            os._exit(LIMIT)

    if signal.getsignal(signal.SIGINT) is not signal.default_int_handler:
        return call_on_large_stack(command)
    signal.signal(signal.SIGINT, handle_signal)
    try:
        return call_on_large_stack(run)
    finally:
        signal.signal(signal.SIGINT, signal.default_int_handler)
