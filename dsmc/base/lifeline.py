"""Ends processes together with the process that started them, even if that one is killed."""

from __future__ import annotations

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
