"""`python -m bench.growth.reach`: find the sizes up to which textbook designs are verified in a minute."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterable
from functools import partial
from pathlib import Path
from typing import NamedTuple

from bench.growth.timing import Timing, time_check
from bench.peers.asked import page_parser
from bench.peers.machine import Others, heading
from bench.peers.page import MAIN_PAGE, put, render_section, table

_COLUMNS = ("design", "what grows", "largest size", "CPU seconds", "next size")
_NOTES = """\
* One constant of the model `base` in `bench/growth` is raised by one at a time. The others keep their values.
* The saga's orders share only their fault budgets, so dsmc checks them one at a time. They grow in fives.
* A size counts if a default check on one thread verifies every property within {limit} CPU seconds.
* At most {sizes} sizes are tried for each row. Where the next size is *not tried*, dsmc may reach further."""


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
        path = Path(__file__).with_name(f"{self.design}.dsm")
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
    parser = page_parser("bench.growth.reach", "Find the largest sizes that are verified in time.")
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


if __name__ == "__main__":
    sys.exit(main())
