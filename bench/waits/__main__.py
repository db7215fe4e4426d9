"""`python -m bench.waits`: measure checks whose counterexamples wait for a day, counted in seconds."""

from __future__ import annotations

import shutil
import sys
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench.peers.asked import page_parser
from bench.peers.dsmc_check import CHECK, prepare
from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table
from bench.peers.processes import run
from bench.peers.workloads import ROOT

#: The specs, each with a constant `T` for the ticks of its counterexample.
FILES = {path.stem: path for path in sorted(Path(__file__).parent.glob("*.dsm"))}
DAY = 86_400
#: The CPU seconds that `sleep` may take for a day, with `--out`.
GOAL = 10.0
#: A day has four times the ticks of the shorter wait. The rest of this factor allows for noise.
_MOST_GROWTH = 5.0
_LIMIT = 900
_COLUMNS = (
    "Spec",
    "A day, printed",
    "6 hours, with `--out`",
    "A day, with `--out`",
    "Growth",
    "Peak MiB",
)
_NOTES = f"""Each figure is the CPU seconds of one `dsmc check` process, from text to report, with one tick
for each second. `--out` writes the five default formats, of which all but the SVG list every tick. *Growth*
is the ratio of the two columns before it, for four times the ticks. The benchmark fails if it exceeds
{_MOST_GROWTH:g}, or if `sleep` takes more than {GOAL:g} s.

The specs are in `bench/waits/`: one `sleep`; a `lease` with two timers and delayed messages; two drifting
`clocks`; and a `lasso` that waits in its stem and in its cycle."""


class Cost(NamedTuple):
    """The CPU seconds and the peak memory of a check."""

    seconds: float
    peak: int


class Row(NamedTuple):
    """The costs of one spec: for a day without files, and for a quarter and a whole day with them."""

    name: str
    printed: Cost
    quarter: Cost
    day: Cost

    @property
    def growth(self) -> float:
        """The factor by which four times the ticks cost more."""
        return self.day.seconds / self.quarter.seconds

    def list_cells(self) -> list[str]:
        """Return the row as text, in the order of the table's columns."""
        figures = (self.printed.seconds, self.quarter.seconds, self.day.seconds, self.growth)
        return [self.name, *(f"{figure:.1f}" for figure in figures), f"{self.day.peak >> 20:,}"]

    def list_failures(self) -> list[str]:
        """Return the goals that it misses."""
        failures = [f"{self.name}: the cost grows too fast"] * (self.growth > _MOST_GROWTH)
        is_slow = self.name == "sleep" and self.day.seconds > GOAL
        return failures + [f"sleep: a day takes more than {GOAL:g} s"] * is_slow


def measure(name: str, ticks: int, prepared: Path, *, writes: bool) -> Cost:
    """Check a spec in a new process. The cache `prepared` holds only what all specs share."""
    with TemporaryDirectory(prefix="bench-") as folder:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        command = [*CHECK, str(FILES[name]), "-D", f"T={ticks}", "--threads", "1"]
        command += ["--out", str(Path(folder, "out"))] * writes
        ran = run(command, ROOT, _LIMIT, DSMC_CACHE=str(cache))
    if ran.code != 1 or (ran.number(r"violated in (\d+) steps") or 0) < ticks:
        sys.exit(f"{name} has no counterexample of {ticks} ticks:\n{ran.text}")
    return Cost(ran.worked, ran.peak)


def main() -> None:
    """Measure the selected specs and update the results page."""
    args = page_parser("bench.waits", "Measure checks with long waits.").parse_args()
    others, rows = Others(), []
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(prepared := Path(folder), _LIMIT)
        for name in filter(args.only.search, FILES):
            printed = measure(name, DAY, prepared, writes=False)
            written = (measure(name, ticks, prepared, writes=True) for ticks in (DAY // 4, DAY))
            rows.append(Row(name, printed, *written))
            print(*rows[-1].list_cells(), sep="  ", flush=True)
    if not rows:
        sys.exit("no row matches the selection")
    body = table(_COLUMNS, [row.list_cells() for row in rows], texts=1)
    put(args.output, render_section("Long waits", [*heading(None), str(others)], body, _NOTES))
    sys.exit("\n".join(failure for row in rows for failure in row.list_failures()) or 0)


if __name__ == "__main__":
    main()
