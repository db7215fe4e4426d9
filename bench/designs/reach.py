"""`python -m bench reach`: find the sizes up to which textbook designs are verified in a minute.

Each check is timed by its CPU seconds, so the machine need not be idle.
"""

from __future__ import annotations

import enum
import math
import sys
from collections.abc import Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import MAIN_PAGE, put, render_section, table
from bench.processes import run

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


FOLDER = Path(__file__).with_name("reach")
_COLUMNS = ("design", "what grows", "largest size", "CPU seconds", "next size")
_NOTES = """\
* Each row raises one constant of the model `base` in `bench/designs/reach/`, for at most {sizes} sizes.
  A size counts if a check on one thread verifies every property within {limit} CPU seconds.
* The saga's orders share only their fault budgets, so dsmc checks them one at a time. They grow in fives."""


class Dimension(NamedTuple):
    """A constant of a design, what it counts, and its value in the model `base`."""

    design: str
    constant: str
    counts: str
    first: int
    step: int = 1

    def list_sizes(self, count: int) -> list[int]:
        """Return `count` sizes to try: the first, and then the multiples of the step above it."""
        below = self.first - self.first % self.step
        return [self.first, *(below + self.step * index for index in range(1, count))]

    def time_size(self, size: int, limit: float) -> Timing:
        """Check the design with this value of the constant."""
        path = FOLDER / f"{self.design}.dsm"
        return time_check(path, ["--model", "base", "-D", f"{self.constant}={size}"], limit)


DIMENSIONS = (
    Dimension("causal", "N", "processes", first=3),
    Dimension("causal", "SENDS", "messages of each process", first=1),
    Dimension("twopc", "SHARDS", "shards", first=2),
    Dimension("twopc", "COORDINATORS", "transactions", first=1),
    Dimension("saga", "ORDERS", "independent orders", first=1, step=5),
    Dimension("quorum", "N", "replicas", first=3),
    Dimension("quorum", "READERS", "readers", first=1),
)


def climb(time_size: Callable[[int], Timing], sizes: Iterable[int]) -> dict[int, Timing]:
    """Time one size after another, up to and including the first that is not decided."""
    timings = {}
    for size in sizes:
        timings[size] = time_size(size)
        if not timings[size].is_decided:
            break
    return timings


def render_reach(timings: dict[int, Timing]) -> list[str]:
    """Return the cells for the largest decided size, its time, and the fate of the next."""
    last = timings[max(timings)]
    next_size = "not tried" if last.is_decided else str(last)
    largest = max((size for size, timing in timings.items() if timing.is_decided), default=None)
    if largest is None:
        return ["none", "", next_size]
    return [str(largest), str(timings[largest]), next_size]


def main() -> int:
    """Grow each selected dimension and write the table. Return 1 if a check went wrong."""
    parser = page_parser("reach", "Find the largest sizes that are verified in time.")
    parser.add_argument("--limit", type=int, default=60, help="CPU seconds per check")
    parser.add_argument("--sizes", type=int, default=12, help="the most sizes to try in a row")
    parser.set_defaults(output=MAIN_PAGE)
    args = parser.parse_args()
    dimensions = [
        dimension
        for dimension in DIMENSIONS
        if args.only.search(f"{dimension.design} {dimension.counts}")
    ]
    if not dimensions or min(args.limit, args.sizes) < 1:
        parser.error("expected a selection with a row, and positive limits")

    conditions = list(heading(None))
    others = Others()
    cells = []
    is_any_wrong = False
    for dimension in dimensions:
        sizes = dimension.list_sizes(args.sizes)
        timings = climb(partial(dimension.time_size, limit=args.limit), sizes)
        is_any_wrong |= any(timing.is_wrong for timing in timings.values())
        cells.append([dimension.design, dimension.counts, *render_reach(timings)])
        print("  ".join(cells[-1]), flush=True)

    body = table(_COLUMNS, cells, texts=2)
    notes = _NOTES.format(limit=args.limit, sizes=args.sizes)
    title = "Sizes that textbook designs reach"
    put(args.output, render_section(title, [*conditions, str(others)], body, notes))
    return 1 if is_any_wrong else 0
