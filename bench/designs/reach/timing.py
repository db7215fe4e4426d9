"""Times one `dsmc check` by its CPU seconds, so that the machine need not be idle."""

from __future__ import annotations

import enum
import math
import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from bench.peers.processes import run

#: A check that hangs without using the CPU is ended after this multiple of its limit.
_WALL_FACTOR = 100
#: The kernel's account of a process that it has killed may be this many seconds short of the limit.
_SLACK = 0.2


class Ending(enum.Enum):
    """How a check ended."""

    DECIDED = "decided"
    UNEXPECTED = "unexpected verdict"
    UNKNOWN = "unknown"
    CUT_OFF = "cut off"
    ERROR = "error"


_ENDINGS_BY_EXIT_CODE = {0: Ending.DECIDED, 1: Ending.UNEXPECTED, 3: Ending.UNKNOWN}


class Timing(NamedTuple):
    """The ending of a check, and its CPU seconds with those of the C compiler."""

    ending: Ending
    seconds: float

    @property
    def is_decided(self) -> bool:
        """Whether the check met all expectations within its limit."""
        return self.ending is Ending.DECIDED

    @property
    def is_wrong(self) -> bool:
        """Whether the design or dsmc has a defect."""
        return self.ending in (Ending.UNEXPECTED, Ending.ERROR)

    def __str__(self) -> str:
        if self.is_decided:
            return f"{self.seconds:.1f}"
        return f"{self.ending.value} after {self.seconds:.1f}"


def time_check(design: Path, arguments: Sequence[str], limit: float) -> Timing:
    """Check a design on one thread, and kill it after `limit` CPU seconds.

    The check gets no `--max-time`, which counts wall time and would change its plan.
    """
    check = [sys.executable, "-m", "dsmc", "check", str(design), "--threads", "1", "--no-cache"]
    shell = ["sh", "-c", f'ulimit -t {math.ceil(limit)} && exec "$@" 2>&1', "sh"]
    process = run([*shell, *check, *arguments], Path.cwd(), _WALL_FACTOR * math.ceil(limit))

    ending = _ENDINGS_BY_EXIT_CODE.get(process.code, Ending.ERROR)
    was_killed = ending is not Ending.DECIDED and process.worked > math.ceil(limit) - _SLACK
    if was_killed or (ending is Ending.DECIDED and process.worked > limit):
        return Timing(Ending.CUT_OFF, limit)

    timing = Timing(ending, process.worked)
    if timing.is_wrong:
        print(process.text, file=sys.stderr)
    return timing
