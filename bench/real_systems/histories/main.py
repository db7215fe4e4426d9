"""`python -m bench histories`: measure, write the table, and fail if something took too long."""

from __future__ import annotations

import sys

from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import put
from bench.real_systems.histories import events, violations
from bench.real_systems.histories.cases import CASES
from bench.real_systems.histories.scaling import SCALING, measure, render_growth
from bench.real_systems.histories.table import Row, render


def main() -> None:
    """Measure what was asked for; the table is there from the first row on."""
    wanted = page_parser("histories", "Measure how long histories take.").parse_args()
    others, rows = Others(), list[Row]()
    # First, while this process is small: a child's peak memory starts at its parent's.
    growth = [measure(name) for name in filter(wanted.only.search, SCALING)]
    if growth:
        put(wanted.output, render_growth([*heading(None), f"one run of each; {others}"], growth))
    of_events = [events.measure(name) for name in filter(wanted.only.search, events.WORKLOADS)]
    if of_events:
        about = [*heading(None), f"one run of each; {others}"]
        put(wanted.output, events.render_growth(about, of_events))
    growth += of_events
    names = filter(wanted.only.search, violations.WORKLOADS)
    violated = [violations.measure(name, size) for name in names for size in violations.SIZES]
    if violated:
        about = [*heading(None), f"one run of each; {others}"]
        put(wanted.output, violations.render(about, violated))
    for name in filter(wanted.only.search, CASES):
        for row in CASES[name](name):
            print(row, flush=True)
            rows.append(row)
        put(wanted.output, render([*heading(None), f"one run of each; {others}"], rows))
    if not rows and not growth and not violated:
        sys.exit("there is no such history")
    print(f"written: {wanted.output}")
    sys.exit(any(row.is_late for row in rows) or any(row.is_excessive for row in growth))
