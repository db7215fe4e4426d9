"""`python -m bench retries`: the states that each reduction saves under retries and restarts."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path
from typing import NamedTuple
from unittest.mock import patch

from bench import ROOT
from bench.machine import heading
from bench.options import page_parser
from bench.page import put, render_section, table
from dsmc import Options, Overrides, Verdict, load
from dsmc.checker.api import check
from dsmc.reduce.plan import Reductions

_DESIGNS = ROOT / "tests/data/retries"
_NOTES = """The figures are the states of the search that proves the property. All other reductions are on
in both columns, from the first state, except partial-order reduction."""


class Row(NamedTuple):
    """A mechanism, and a check that needs it. Replacing a `function` by the `stub` turns it off."""

    title: str
    design: Path
    prop: str
    function: str
    stub: Callable[..., object]
    constants: tuple[str, ...] = ()


ROWS = (
    Row(
        "dead messages under retries",
        design=_DESIGNS / "upload.dsm",
        constants=("CHUNKS=6",),
        prop="uploaded",
        function="dsmc.reduce.dying.find_discardable",
        stub=lambda _: {},
    ),
    Row(
        "subsystems under fairness",
        design=_DESIGNS / "upload.dsm",
        constants=("CHUNKS=3", "CLIENTS=4"),
        prop="uploaded",
        function="dsmc.reduce.subsystems.focus_on_one",
        stub=lambda *_: None,
    ),
    Row(
        "replies to earlier stages",
        design=Path(__file__).parent / "reductions/workflow.dsm",
        prop="finished",
        function="dsmc.reduce.protocol.predicates._add_stage_order",
        stub=lambda feature: feature,
    ),
    Row(
        "dead requests to a server that restarts",
        design=_DESIGNS / "catch_up.dsm",
        prop="caught_up",
        function="dsmc.reduce.protocol.dead._attribute_to_crash",
        stub=lambda delivery: delivery,
    ),
    Row(
        "local steps of threads that restart",
        design=_DESIGNS / "pool.dsm",
        prop="bounded",
        function="dsmc.reduce.protocol.local.Privacy._belongs_to_node",
        stub=lambda *_: False,
    ),
)


def count_states(row: Row) -> int:
    """Return the number of states that prove the property of a row."""
    (job,) = load(row.design, Overrides(row.constants))
    reductions = Reductions(after=0, partial_order=False)
    options = Options((row.prop,), threads=1, hunt=False, reductions=reductions)
    report = check(job, options, on_smaller=None)
    if any(result.verdict is not Verdict.HOLDS for result in report.results):
        raise SystemExit(f"{row.design}: `{row.prop}` was not proved")
    return report.statistics.states


def measure(row: Row) -> tuple[int, int]:
    """Return the states with the mechanism of a row, and without it."""
    reduced = count_states(row)
    with patch(row.function, row.stub):
        return reduced, count_states(row)


def main() -> None:
    """Write the table."""
    parser = page_parser("retries", "Turn off one reduction of retries at a time.")
    wanted = parser.parse_args()
    lines = []
    for row in ROWS:
        if wanted.only.search(row.title):
            design = " ".join((row.design.stem, *row.constants))
            lines.append([row.title, design, *(f"{states:,}" for states in measure(row))])
    body = table(["mechanism", "design", "states", "without it"], lines, texts=2)
    put(wanted.output, render_section("Retries and restarts", list(heading(None)), body, _NOTES))
    print(f"wrote {wanted.output}")
