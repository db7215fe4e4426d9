"""`python -m bench.growth`: compare the default with fixed options, on designs that grow."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from bench.growth.comparison import ALLOWANCE, MOST_FACTOR, OPTIONS, Comparison, compare_options
from bench.growth.timing import Timing, time_check
from bench.peers.asked import page_parser
from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table
from dsmc import Mistakes, load

DESIGNS = sorted(Path(__file__).parent.glob("*.dsm"))

_COLUMNS = ("model", "result", "best option", "its seconds", "default's seconds")
_NOTES = f"""\
* Each model adds one node, operation or fault to its design's `base`, or sets the size of its values.
* Times are CPU seconds of one run on one thread, with start-up and the C compiler.
* The options are {", ".join(f"`{option}`" for option in OPTIONS)}.
  Each is cut off once it cannot be the best, or with `--cliffs-only` once it cannot show a cliff.
  None is tried if the default takes at most {ALLOWANCE:g} seconds.
* A row is a *cliff* if the default takes over {MOST_FACTOR} times as long as an option
  plus {ALLOWANCE:g} seconds, or if only an option decides it.
  It is *undecided* if no check did so before it was cut off."""


class Row(NamedTuple):
    """A model of a design. Its name is empty if the design declares none."""

    design: Path
    model: str

    @property
    def name(self) -> str:
        """The text that `--only` matches."""
        return f"{self.design.stem} {self.model}".strip()

    def time_with(self, flags: Sequence[str], limit: float) -> Timing:
        """Check the model with some flags, for at most `limit` CPU seconds."""
        selection = ["--model", self.model] if self.model else []
        return time_check(self.design, [*selection, *flags], limit)


def render_row(name: str, comparison: Comparison) -> list[str]:
    """Return the cells of a model's row."""
    if comparison.is_wrong:
        result = "**wrong**"
    elif comparison.is_cliff:
        result = "**cliff**"
    else:
        result = "ok" if comparison.default.is_decided else "undecided"

    if option := comparison.best_option:
        best = [f"`{option}`", str(comparison.options[option])]
    elif comparison.options:
        longest = max(timing.seconds for timing in comparison.options.values())
        best = ["none", f"over {longest:.1f}"]
    else:
        best = ["not tried", ""]
    return [name, result, *best, str(comparison.default)]


def main() -> int:
    """Measure the selected models and write the table. Return 1 if a check went wrong."""
    parser = page_parser("bench.growth", "Compare the default with fixed options as designs grow.")
    add = parser.add_argument
    add("designs", nargs="*", type=Path, help="other specs, whose models get a table of their own")
    add("--limit", type=int, default=60, help="CPU seconds per check")
    add("--cliffs-only", action="store_true", help="cut an option off once it cannot show a cliff")
    args = parser.parse_args()
    try:
        rows = [Row(design, job.name) for design in args.designs or DESIGNS for job in load(design)]
    except (Mistakes, OSError) as error:
        parser.error(str(error))
    rows = [row for row in rows if args.only.search(row.name)]
    if not rows or args.limit < 1:
        parser.error("expected a selection with a row, and a positive limit")

    conditions = list(heading(None))
    others = Others()
    cells = []
    is_any_wrong = False
    for row in rows:
        comparison = compare_options(row.time_with, args.limit, cliffs_only=args.cliffs_only)
        is_any_wrong |= comparison.is_wrong
        cells.append(render_row(row.name, comparison))
        print("  ".join(cells[-1]), flush=True)

    title = "Growth of other designs" if args.designs else "Growth of textbook designs"
    body = table(_COLUMNS, cells, texts=3)
    put(args.output, render_section(title, [*conditions, str(others)], body, _NOTES))
    return 1 if is_any_wrong else 0


if __name__ == "__main__":
    sys.exit(main())
