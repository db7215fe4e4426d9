"""`python -m bench.charges`: list the phases whose counted work is far from their CPU time."""

from __future__ import annotations

import multiprocessing
from concurrent.futures.process import BrokenProcessPool, ProcessPoolExecutor

from bench.baseline.rows import PROOFS, list_rows
from bench.charges import LEAST_COST, MOST_FACTOR, Profile, profile_check
from bench.ladder.cases import Case
from bench.peers.asked import page_parser
from bench.peers.machine import heading
from bench.peers.page import put, render_section, table

_COLUMNS = ("model", "mispriced phases", "work", "CPU seconds of attempts", "other CPU seconds")
_NOTES = f"""\
* A phase consists of the attempts with one technique. It is *mispriced* if its work or its CPU seconds
  exceed {LEAST_COST:g}, and the two differ by more than {MOST_FACTOR:g} times.
* *other* is translation, explanations and the reviews that do not search. Their budgets have other units.
* Each check has default options and one thread. The time of an external C compiler is not included."""


def render_row(name: str, profile: Profile) -> list[str]:
    """Return the cells of a model's row."""
    mispriced = [
        f"{phase.name}: {phase.work:.1f} units in {phase.cpu_seconds:.1f} s"
        for phase in profile.phases
        if phase.is_mispriced
    ]
    work = sum(phase.work for phase in profile.phases)
    seconds = sum(phase.cpu_seconds for phase in profile.phases)
    figures = [f"{figure:.1f}" for figure in (work, seconds, profile.other_seconds)]
    return [name, "; ".join(mispriced) or "none", *figures]


def _measure_row(case: Case, seconds: int) -> list[str]:
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        future = pool.submit(profile_check, case, seconds)
        if isinstance(future.exception(), BrokenProcessPool | KeyboardInterrupt):
            return [case.name, "no report within the limit", "", "", ""]
        return render_row(case.name, future.result())


def main() -> None:
    """Measure the selected checks of the baseline, and write the table."""
    parser = page_parser("bench.charges", "Compare counted work with CPU time.")
    parser.add_argument("--limit", type=int, default=120, help="CPU seconds per check")
    args = parser.parse_args()
    cases = [case for case in list_rows() if case not in PROOFS and args.only.search(case.name)]
    if not cases or args.limit < 1:
        parser.error("expected a selection with a row, and a positive limit")

    rows = []
    for case in cases:
        rows.append(_measure_row(case, args.limit))
        print("  ".join(rows[-1]), flush=True)
    body = table(_COLUMNS, rows, texts=2)
    put(args.output, render_section("Work and CPU time", list(heading(None)), body, _NOTES))


if __name__ == "__main__":
    main()
