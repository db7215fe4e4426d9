"""Ends processes together with the process that started them, even if that one is killed."""

from __future__ import annotations

import _thread
import os
import signal


def kill_on_close(reader: int, target: int) -> bool:
    """Have the kernel kill a process, or the group `-target`, when a pipe loses its last writer.

    Nobody may write to the pipe, and some process must keep `reader` open. Returns False on systems
    other than Linux, which cannot do this.
    """
    import fcntl

    if not hasattr(fcntl, "F_SETSIG"):
        return False
    fcntl.fcntl(reader, fcntl.F_SETOWN, target)
    fcntl.fcntl(reader, fcntl.F_SETSIG, signal.SIGKILL)
    fcntl.fcntl(reader, fcntl.F_SETFL, os.O_ASYNC)
    return True


def die_on_close(reader: int) -> None:
    """Have this process killed when a pipe loses its last writer, on any POSIX system.

    Where the kernel cannot do it, a thread waits for the pipe. That thread takes no signals and holds
    no lock, so the process may still fork. For the same reason, `threading` is not told about it.
    """
    if kill_on_close(reader, os.getpid()):
        return

    def wait() -> None:
        os.read(reader, 1)
        os.kill(os.getpid(), signal.SIGKILL)

    mask = signal.pthread_sigmask(signal.SIG_BLOCK, signal.valid_signals())
    try:
        _thread.start_new_thread(wait, ())
    finally:
        signal.pthread_sigmask(signal.SIG_SETMASK, mask)
