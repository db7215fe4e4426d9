"""Measure the ladder. Fail on a wrong verdict, or if a required protocol is not decided."""

from __future__ import annotations

import argparse
import math
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.designs.ladder import measure, tables
from bench.designs.ladder.cases import (
    Case,
    list_spin_cases,
    list_throughput_cases,
    list_verdict_cases,
)
from bench.machine import Others, heading
from bench.options import page_parser
from bench.page import MAIN_PAGE, locate_page, put
from bench.peers.measuring import is_there
from bench.peers.tools import Verdict
from bench.processes import prepare


class Ladder:
    """One run of the benchmark. After each row it updates `output`, or else that row's own page."""

    def __init__(self, output: Path | None, budget: float, origin: str) -> None:
        self.budget = budget
        self._main_page, self._own_page = output or MAIN_PAGE, output or locate_page("ladder")
        self._limits = (
            f"limits per run: {budget:.0f} s ({origin}) and {measure.MEMORY_MIB >> 10} GiB"
        )
        self._others = Others()
        self._results: list[measure.Result] = []
        print(self._limits, flush=True)

    def decide(self, cases: Sequence[Case], prepared: Path) -> Iterator[str]:
        """Check each case, and yield the failures."""
        results = self._results
        for case in cases:
            results.append(self._check(case, prepared))
            section = [r for r in results if r.case.is_headline == case.is_headline]
            if case.is_headline:
                put(self._main_page, tables.render_verdicts(self._describe(), section))
            else:
                put(self._own_page, tables.render_further_verdicts(self._describe(), section))
            yield from tables.find_failures(results[-1], self.budget)

    def try_flags(self, prepared: Path) -> Iterator[str]:
        """Repeat the long checks with hand-picked flags, and yield the failures."""
        runs = []
        for default in self._results:
            case, best = default.case, default.seconds
            if (
                best <= 5
                or not default.outcome.is_decided
                or not case.name.startswith(("protocol", "design"))
            ):
                continue
            runs.append([default])
            for flags in measure.HAND_PICKED:
                result = measure.run_dsmc(case, prepared, best, flags)
                runs[-1].append(result)
                best = min(best, result.seconds)
                if result.outcome in (measure.Outcome.WRONG, measure.Outcome.FAILED):
                    yield f"{case.name} {flags}: {result.outcome}"
            put(self._own_page, tables.render_flags(self._describe(), runs))

    def compare(self, cases: Sequence[Case], prepared: Path) -> Iterator[str]:
        """Check each case with both tools, and yield the failures."""
        pairs = []
        for case in cases:
            ours, spin = self._check(case, prepared), measure.run_spin(case, self.budget)
            print(f"{case.name:48} SPIN: {spin.verdict.value}, {spin.whole:.2f} s", flush=True)
            pairs.append((ours, spin))
            put(self._main_page, tables.render_spin(self._describe(), pairs))
            yield from tables.find_failures(ours, self.budget)
            if spin.verdict not in (Verdict.HOLDS, Verdict.CUT_OFF):
                yield f"{case.name}: SPIN: {spin.verdict.value}"

    def measure_throughput(self, cases: Sequence[Case], states: int) -> None:
        """Search core Paxos and each case without reductions."""
        searches = {}
        for case in (measure.CORE_PAXOS, *cases):
            s = searches[case.name] = measure.search_unreduced(case, states, self.budget / 2)
            print(f"{case.name:48} {s.transitions:,} transitions, {s.seconds:.2f} s", flush=True)
            put(self._own_page, tables.render_throughput(self._describe(), searches))

    def _check(self, case: Case, prepared: Path) -> measure.Result:
        result = measure.run_dsmc(case, prepared, self.budget)
        print(f"{case.name:48} dsmc: {result.outcome}, {result.seconds:.2f} s", flush=True)
        return result

    def _describe(self) -> list[str]:
        return [*heading(None), self._limits, f"one run of each; {self._others}"]


def main() -> None:
    """Measure the selected rows."""
    args = _parse_arguments()
    has_spin = is_there("SPIN", "spin", "gcc")
    groups = (
        list_verdict_cases(quick=args.quick),
        list_spin_cases(quick=args.quick) if has_spin else iter(()),
        list_throughput_cases() if is_there("throughput", "cc") else iter(()),
    )
    decided, compared, searched = ([c for c in g if args.only.search(c.name)] for g in groups)
    names = [case.name for case in (*decided, *compared, *searched)]
    if not names:
        sys.exit("no row matches the selection")
    if args.list:
        print(*names, sep="\n")
        return
    if args.budget or args.quick or not has_spin:
        ladder = Ladder(args.output, args.budget or 60, "not calibrated")
    else:
        origin = f"twice SPIN's time for {measure.CALIBRATION}"
        print(f"measuring the budget: {origin}", flush=True)
        ladder = Ladder(args.output, measure.measure_budget(), origin)
    with TemporaryDirectory(prefix="bench-") as folder:
        if decided or compared:
            prepare(Path(folder), 600)
        failures = [*ladder.decide(decided, Path(folder)), *ladder.compare(compared, Path(folder))]
        if args.only.search("flags"):
            failures += ladder.try_flags(Path(folder))
    if searched:  # last, because it grows this process and a child inherits its peak memory
        ladder.measure_throughput(searched, 50_000 if args.quick else 3_000_000)
    sys.exit("\n".join(failures) or 0)


def _parse_arguments() -> argparse.Namespace:
    parser = page_parser(
        "ladder",
        "Measure role-level protocols at realistic sizes.",
        "Row names begin with protocol, design, study, larger, production, bug, style, liveness, "
        "untuned, core, spin or throughput, as in --only 'protocol (raft|paxos)'. If --only also "
        "matches the word flags, long checks are repeated with hand-picked flags. The groups protocol, "
        "larger, production and spin go to bench/RESULTS.md, and the rest to out/ladder.md.",
    )
    parser.set_defaults(output=None)
    add = parser.add_argument
    add("--budget", type=float, metavar="SECONDS", help="use this budget instead of timing SPIN")
    add("--quick", action="store_true", help="run small sizes only, with a budget of 60 seconds")
    add("--list", action="store_true", help="print the names of the selected rows and exit")
    args = parser.parse_args()
    if args.budget is not None and not 0 < args.budget < math.inf:
        parser.error("--budget must be a positive number of seconds")
    return args
