"""`python -m bench ablation`: which reductions some protocol of the ladder needs.

Every row is checked once with default options. Each reduction is then disabled alone on the rows where it
took effect, cheapest first, until one of them takes `FACTOR` times as long or is left undecided.
"""

from __future__ import annotations

import multiprocessing
import os
import pkgutil
import re
import sys
import threading
import time
from collections.abc import Callable, Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from concurrent.futures.process import BrokenProcessPool
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any
from unittest.mock import patch

from bench.designs.ladder.cases import SHIPPED, Case, list_verdict_cases
from bench.machine import heading
from bench.options import page_parser
from bench.page import put, render_section, table
from dsmc import Options, load
from dsmc.base.frozen import replace
from dsmc.checker.api import check
from dsmc.reduce.plan import SWITCHES, Reductions
from dsmc.search.temporal import shortcuts

FACTOR = 1.5
#: The CPU seconds after which a row counts as undecided with all reductions.
_LIMIT = 120
#: Rows in addition to the ladder's, whose liveness rows need no search for fair cycles.
_CYCLIC = (
    Case(
        "fair cycles partition_handler",
        SHIPPED / "partition_handler_ends.dsm",
        body="const N = 5; faults { partition at most 2 heals }; expect all hold",
        selected="all_write somebody_writes",
    ),
    Case(
        "fair cycles ewd840",
        SHIPPED / "ewd840.dsm",
        body="const N = 8; expect all hold",
        selected="liveness",
    ),
    Case(
        "fair cycles paxos",  # the expected count keeps the search unreduced
        SHIPPED / "paxos.dsm",
        body="faults { restart Acceptor at most 1 between steps }; expect all hold; expect states 76715",
    ),
)
#: The reductions that have no switch: the function that finds each, and one that finds nothing.
FINDERS: dict[str, tuple[str, Callable[..., Any]]] = {
    "decisions": ("dsmc.reduce.protocol.dead._extend_by_decisions", lambda *given: given[-1]),
    "notifications": ("dsmc.reduce.protocol.rewrite.find_notifications", lambda *_: []),
    "replies": ("dsmc.reduce.protocol.replies.Calls.find_requests", lambda *_: None),
    "unordered": ("dsmc.checker.plan.unordered.collects_from_queues", lambda *_: False),
}
_NOTES = f"""\
* Each row of the ladder is checked once with default options, on one thread. Each reduction is then
  disabled alone on the rows where it took effect, cheapest first, with {FACTOR} times their
  CPU time as the limit.
* *took effect on* and *tried on* count rows. *needed by* is the first row that exceeds the limit or is left
  undecided. If no row needs a reduction, the ladder may lack a kind of spec: see the
  [rule for removing one](../docs/design/reductions.md#removing-a-reduction).
* *acyclic* and *pending_subgraph* are [shortcuts](../docs/design/search.md#avoiding-the-full-graph) that
  prove a liveness property without its full graph. The first rules out cycles, and the second builds only the
  states that could be part of a violation."""


@dataclass(frozen=True)
class Run:
    """A check that decided all that its model expects."""

    case: Case
    seconds: float
    states: int
    applied: frozenset[str]


def main() -> None:
    """Write the table, and fail if disabling a reduction changes a verdict."""
    parser = page_parser("ablation", "Disable one reduction at a time.")
    parser.add_argument("--reductions", default="", metavar="REGEX", help="disable only these")
    wanted = parser.parse_args()
    cases = [c for c in (*list_verdict_cases(quick=False), *_CYCLIC) if wanted.only.search(c.name)]
    every = (*SWITCHES, *FINDERS, *(shortcut.name for shortcut in shortcuts.SHORTCUTS))
    names = [name for name in every if re.search(wanted.reductions, name)]
    if not (cases and names):
        sys.exit("no row matches the selection")
    runs = [run for case in cases if (run := measure(case, "", _LIMIT))]
    rows = [ablate(name, runs, measure) for name in names]
    head = ["reduction", "needed by", "took effect on", "tried on"]
    method = [*heading(None), f"rows decided: {len(runs)} of {len(cases)}"]
    lines = table(head, rows, texts=2)
    put(wanted.output, render_section("Each reduction left out", method, lines, _NOTES))
    print(f"wrote {wanted.output}")


def ablate(
    name: str, runs: Sequence[Run], repeat: Callable[[Case, str, float], Run | None]
) -> list[str]:
    """Return the row of a reduction. `repeat` checks a case without it, within some CPU seconds."""
    affected = sorted((run for run in runs if name in run.applied), key=lambda run: run.seconds)
    title, count = SWITCHES[name].title if name in SWITCHES else name, str(len(affected))
    for tried, run in enumerate(affected, 1):
        if repeat(run.case, name, FACTOR * run.seconds) is None:
            return [title, run.case.name, count, str(tried)]
    return [title, "none", count, count]


def measure(case: Case, disabled: str, limit: float) -> Run | None:
    """Check in a new process, because a process keeps compiled code and the states of observers."""
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        try:
            run = pool.submit(_check, case, disabled, limit).result()
        except BrokenProcessPool:
            run = None
    result = f"{run.seconds:.1f} s, {run.states:,} states" if run else f"undecided in {limit:.1f} s"
    print(f"{case.name:48} without {disabled or 'nothing'}: {result}", flush=True)
    return run


def _check(case: Case, disabled: str, limit: float) -> Run | None:
    applied: set[str] = set()
    for name, (target, find_nothing) in FINDERS.items():
        finder = find_nothing if name == disabled else _observe(name, applied)
        patch(target, finder).start()
    observed = [_observe_shortcut(shortcut, applied) for shortcut in shortcuts.SHORTCUTS]
    patch.object(shortcuts, "SHORTCUTS", observed).start()
    with TemporaryDirectory(prefix="bench-") as folder:
        (job,) = (job for job in load(case.write(Path(folder))) if job.name == case.model)
    reductions = Reductions().without({disabled} & SWITCHES.keys())
    options = Options(tuple(case.selected.split()), threads=1, reductions=reductions)
    threading.Thread(target=_exit_after, args=(limit,), daemon=True).start()
    with shortcuts.disable(disabled):
        report = check(job, options)
    if any(not surprise.unknown for surprise in report.surprises):
        sys.exit(f"{case.name}: wrong verdict without {disabled or 'nothing'}")
    # Liveness as quiescence runs a nested check, whose attempts do not list it. The report does.
    searches = (report.statistics, *(entry.statistics for entry in report.attempts))
    applied.update(*(statistics.applied for statistics in searches if statistics))
    run = Run(case, _measure_cpu(), report.statistics.states, frozenset(applied))
    return None if report.surprises or run.seconds > limit else run


def _observe(name: str, applied: set[str]) -> Callable[..., Any]:
    """Return a finder that records whether it finds anything."""
    target, find_nothing = FINDERS[name]
    find = pkgutil.resolve_name(target)

    def observed(*given: Any) -> Any:
        found = find(*given)
        found = list(found) if isinstance(found, Iterator) else found
        if found != find_nothing(*given):
            applied.add(name)
        return found

    return observed


def _observe_shortcut(shortcut: shortcuts.Shortcut, applied: set[str]) -> shortcuts.Shortcut:
    """Return a shortcut of liveness checking that records whether it proves anything."""

    def prove(*given: Any) -> int | None:
        steps = shortcut.prove(*given)
        if steps is not None:
            applied.add(shortcut.name)
        return steps

    return replace(shortcut, prove=prove)


def _measure_cpu() -> float:
    """Return the CPU seconds of this process and of the compilers that it has run."""
    return sum(os.times()[:4])


def _exit_after(seconds: float) -> None:
    """End the process. A time limit of the check would depend on the load."""
    while _measure_cpu() < seconds:
        time.sleep(0.1)
    os._exit(0)
