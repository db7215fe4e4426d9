"""`python -m bench field`: measure how long a default check takes on specs that nobody has tuned."""

from __future__ import annotations

import math
import shutil
import statistics
import sys
from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench.designs.ladder.measure import MEMORY_MIB
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import MAIN_PAGE, digits, locate_page, put, render_section, table
from bench.processes import CHECK, prepare, reported

DRAFTS = sorted(Path(__file__).parent.glob("field/*.dsm"))
#: The time limit of a check in seconds, and the further time that it gets to write its report.
_LIMIT = 60
_GRACE = 30
_NOTES = """\
* The drafts in `bench/designs/field/` model publicly reported bugs and their fixes. A language model wrote
  them from the manual alone. dsmc was improved with them in view, so a new draft may take longer.
* A draft is *decided* if none of its properties is unknown. The median counts an undecided draft as slower
  than any other."""


class Result(NamedTuple):
    """The check of one draft, with the names of the properties that do not hold."""

    draft: str
    seconds: float
    violated: Sequence[str] = ()
    unknown: Sequence[str] = ()

    @property
    def is_wrong(self) -> bool:
        """Whether a fix violates a property, or all properties hold in spite of a bug."""
        if self.draft.endswith("_fixed"):
            return bool(self.violated)
        return not self.violated and not self.unknown

    def describe_verdict(self) -> str:
        """Return a text such as `agreement violated; no_deadlock unknown`."""
        parts = []
        if self.violated:
            parts.append(f"{', '.join(self.violated)} violated")
        if self.unknown:
            parts.append(f"{', '.join(self.unknown)} unknown")
        return "; ".join(parts) or "holds"


def check_draft(path: Path, prepared: Path) -> Result:
    """Check a draft in a new process. The cache `prepared` holds only what all specs share."""
    limits = ["--max-time", str(_LIMIT), "--max-memory", f"{MEMORY_MIB}M"]
    with TemporaryDirectory(prefix="bench-") as folder:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        process, report = reported([*CHECK, str(path), *limits, "--json"], cache, _LIMIT + _GRACE)
    if report is None:
        sys.exit(f"{path.name} gave no report:\n{process.text}")

    properties = report["properties"]
    violated = [prop["name"] for prop in properties if prop["verdict"] == "violated"]
    unknown = [prop["name"] for prop in properties if prop["verdict"] == "unknown"]
    return Result(path.stem, process.seconds, violated, unknown)


def summarise(results: Sequence[Result]) -> str:
    """Say how many drafts are decided, and give the median and the longest time where they exist."""
    decided = [result for result in results if not result.unknown]
    sentences = [f"dsmc decides {len(decided)} of {len(results)} drafts."]

    undecided = [result for result in results if result.unknown]
    if undecided:
        with_bug = [result for result in undecided if result.violated]
        sentences.append(f"It finds a violation in {len(with_bug)} of the other {len(undecided)}.")

    times = [math.inf if result.unknown else result.seconds for result in results]
    median = statistics.median(times)
    if math.isfinite(median):
        sentences.append(f"The median time is {digits(median)} s.")
    if decided:
        longest = max(result.seconds for result in decided)
        sentences.append(f"The slowest decided draft takes {digits(longest)} s.")
    return " ".join(sentences)


def render_summary(results: Sequence[Result], method: Sequence[str]) -> str:
    """Render the section of the main page. `method` lists the command, the machine and the limits."""
    return render_section("First drafts", method, [summarise(results)], _NOTES)


def render_results(results: Sequence[Result], method: Sequence[str]) -> str:
    """Render a row for each draft."""
    rows = [[result.draft, result.describe_verdict(), digits(result.seconds)] for result in results]
    body = table(["draft", "verdict", "seconds"], rows, texts=2)
    return render_section("Each first draft", method, body, _NOTES)


def main() -> None:
    """Measure the selected drafts, update the results pages, and fail on a wrong verdict."""
    parser = page_parser("field", "Measure default checks of untuned first drafts.")
    parser.set_defaults(output=None)
    args = parser.parse_args()
    drafts = [path for path in DRAFTS if args.only.search(path.stem)]
    if not drafts:
        sys.exit("no row matches the selection")

    background_load = Others()
    results = []
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(Path(folder), _LIMIT)
        for path in drafts:
            result = check_draft(path, Path(folder))
            print(f"{path.stem}: {result.describe_verdict()}, {result.seconds:.1f} s", flush=True)
            results.append(result)

    limits = f"limits per run: {_LIMIT} s and {MEMORY_MIB >> 10} GiB"
    method = [*heading(None), limits, f"one run of each; {background_load}"]
    put(args.output or MAIN_PAGE, render_summary(results, method))
    put(args.output or locate_page("field"), render_results(results, method))

    wrong = [result.draft for result in results if result.is_wrong]
    if wrong:
        sys.exit(f"wrong verdicts: {', '.join(wrong)}")
