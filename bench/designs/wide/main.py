"""`python -m bench wide`: time the models with wide ranges, and fail on a wrong verdict."""

from __future__ import annotations

import shutil
import sys
from collections.abc import Sequence
from pathlib import Path
from statistics import median
from tempfile import TemporaryDirectory
from typing import NamedTuple

from bench import ROOT
from bench.designs.ladder.measure import Outcome, describe_verdicts, read_outcome
from bench.designs.wide import engines, handles
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import locate_page, put, render_section, table
from bench.processes import CHECK, prepare, reported

TOY_PAGE = ROOT / "bench/designs/RESULTS.md"
_SHIPPED = ("approval_threshold", "commit_wait_ms", "refund_rounding")
#: The file with the models of each design.
FILES = {path.stem: path for path in (*Path(__file__).parent.glob("*.dsm"), *handles.SERVICES)}
FILES |= {name: ROOT / "models" / f"{name}.dsm" for name in _SHIPPED}
#: The models of real width. Each file also has scaled-down ones, which are not measured.
MODELS = ("bug", "fixed")
_COLUMNS = ("Design", "Model", "Verdict", "Symbolic states", "Pruned branches", "Seconds")
_NOTES = """{decided} of {count} models are decided. The median time of all is {median:.1f} s.
A model with a violation counts as decided only if its other expectations are met too.

Each row is one `dsmc check` process with default options, from text to verdict. A dash means that the
reported search is not symbolic. The designs are in `bench/designs/wide/`, except for three in `specs/`.
They are simplified models of the sources that they cite, and their expected verdicts are model-labelled."""


class Row(NamedTuple):
    """The result of one model. The counts are None unless the reported search is symbolic."""

    design: str
    model: str
    outcome: Outcome
    verdict: str
    seconds: float
    states: int | None = None
    pruned: int | None = None

    def list_cells(self) -> list[str]:
        """Return the row as text, in the order of the table's columns."""
        verdict = self.verdict
        if self.outcome is Outcome.WRONG:
            verdict += f" ({self.outcome})"
        counts = ("-" if count is None else f"{count:,}" for count in (self.states, self.pruned))
        return [self.design, self.model, verdict, *counts, f"{self.seconds:.1f}"]


def measure(design: str, model: str, prepared: Path, limit: float) -> Row:
    """Check one model in a new process. The cache `prepared` holds only what all specs share."""
    command = [*CHECK, str(FILES[design]), "--model", model, "--max-time", f"{limit:g}", "--json"]
    with TemporaryDirectory(prefix="bench-") as folder:
        cache = shutil.copytree(prepared, Path(folder, "cache"))
        ran, report = reported(command, cache, limit + engines.GRACE)
    if report is None or "properties" not in report:
        return Row(design, model, Outcome.FAILED, "no report", ran.seconds)
    symbolic = report.get("symbolic", {})
    return Row(
        design,
        model,
        read_outcome(report),
        describe_verdicts(report),
        ran.seconds,
        states=symbolic.get("states"),
        pruned=symbolic.get("pruned"),
    )


def render(rows: Sequence[Row], method: Sequence[str]) -> str:
    """Render the section of the results page."""
    notes = _NOTES.format(
        decided=sum(row.outcome.is_decided for row in rows),
        count=len(rows),
        median=median(row.seconds for row in rows),
    )
    body = table(_COLUMNS, [row.list_cells() for row in rows], texts=3)
    return render_section("Wide ranges", method, body, notes)


def main() -> None:
    """Measure the selected models and write their tables."""
    parser = page_parser("wide", "Time the models with real amounts and timestamps.")
    parser.add_argument("--limit", type=float, default=60, help="time limit per model, in seconds")
    parser.set_defaults(output=None)
    args = parser.parse_args()
    # The manual quotes only the comparison with toy values, so only that table is committed.
    toy_page = args.output or TOY_PAGE
    other_page = args.output or locate_page("wide")
    cases = [(design, model) for design in sorted(FILES) for model in MODELS]
    selected = [case for case in cases if args.only.search(" ".join(case))]
    raced = [case for case in engines.CASES if args.only.search(f"engines {case.name}")]
    services = [spec for spec in handles.SERVICES if args.only.search(f"toy {spec.stem}")]
    mechanisms = [one for one in handles.MECHANISMS if args.only.search(f"without {one.name}")]
    if not (selected or raced or services or mechanisms):
        sys.exit("no row matches the selection")
    others, rows, comparisons, toys, ablations = Others(), [], [], [], []
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(Path(folder), 600)
        for design, model in selected:
            rows.append(measure(design, model, Path(folder), args.limit))
            print(*rows[-1].list_cells(), sep="  ", flush=True)
        for case in raced:
            comparisons.append(engines.compare(case, Path(folder), args.limit))
            print(*comparisons[-1].list_cells(), sep="  ", flush=True)
        for spec in services:
            toys.append(handles.compare_with_toy(spec, Path(folder), args.limit))
            print(*toys[-1], sep="  ", flush=True)
    for mechanism in mechanisms:
        ablations.append(handles.ablate(mechanism, args.limit))
        print(*ablations[-1], sep="  ", flush=True)
    method = [*heading(None), f"limit per model: {args.limit:g} s", str(others)]
    if rows:
        put(other_page, render(rows, method))
    if comparisons:
        put(other_page, engines.render(comparisons, method))
    if toys:
        put(toy_page, handles.render_toys(toys, method))
    if ablations:
        put(other_page, handles.render_mechanisms(ablations, method))
    failed = [row for row in rows if row.outcome in (Outcome.WRONG, Outcome.FAILED)]
    sys.exit("\n".join(f"{row.design} {row.model}: {row.outcome}" for row in failed) or 0)
