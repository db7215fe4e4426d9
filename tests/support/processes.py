"""Other processes, and waiting for them."""

from __future__ import annotations

import os
import signal
import time
from collections.abc import Callable
from pathlib import Path

import psutil


def heed_interrupts() -> None:
    """Before a process begins: where tests run in the background, their children would ignore Ctrl-C."""
    signal.signal(signal.SIGINT, signal.SIG_DFL)


def lives(process: int | str) -> bool:
    """Is there such a process, which has not ended?"""
    try:
        state = Path(f"/proc/{process}/stat").read_text().rpartition(")")[2].split()[0]
    except OSError:
        return False
    return state != "Z"


def find_worker(process: int) -> int:
    """Return the worker of a supervising process, or the process itself until it has one."""
    return next((child.pid for child in psutil.Process(process).children()), process)


def worked(process: int) -> float:
    """How many seconds of a processor it has used: on a busy machine these take their time."""
    fields = Path(f"/proc/{find_worker(process)}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def holds(process: int) -> int:
    """How many megabytes of memory it has."""
    pages = int(Path(f"/proc/{find_worker(process)}/statm").read_text().split()[1])
    return pages * os.sysconf("SC_PAGE_SIZE") >> 20


def until(true: Callable[[], bool], seconds: float = 60) -> None:
    """Wait until something is true."""
    end = time.perf_counter() + seconds
    while not true():
        assert time.perf_counter() < end
        time.sleep(0.01)
