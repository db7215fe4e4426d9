"""`python -m bench.planted`: count the planted faults that generated specs and the audit catch."""

from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator

from bench.peers.asked import page_parser
from bench.peers.machine import heading
from bench.peers.page import put, render_section, table
from bench.planted.faults import FAULTS, Edit
from bench.planted.planting import plant
from tests.support.fuzz.trial import Failure, find_failure, prepare_process, run_trial

_NOTES = """The faults are in `bench/planted/faults.py`: those that earlier releases had, and side
conditions removed from the reductions. No hand-written test takes part. To save time, each spec is first
checked with all faults that are still uncaught. A fault is caught only if the spec then fails with that fault
alone, and passes without it. *Specs* counts those up to the first catch."""


def find_catches(names: Iterable[str], seeds: Iterable[int]) -> Iterator[tuple[str, int, str]]:
    """Yield each fault that is caught, with the number of specs that it took and the kind of failure."""
    uncaught = list(names)
    for count, seed in enumerate(seeds, 1):
        with plant(_list_edits(uncaught)):
            failure = run_trial(seed).failure
        if failure is None:
            continue
        if real := find_failure(failure.text, failure.way):
            print(f"seed {seed} fails without a planted fault: {real.message}", flush=True)
            continue
        for name, kind in list(_isolate(failure, uncaught)):
            uncaught.remove(name)
            yield name, count, kind
        if not uncaught:
            return


def _isolate(failure: Failure, names: list[str]) -> Iterator[tuple[str, str]]:
    """Bisect for the faults that make a spec fail alone."""
    with plant(_list_edits(names)):
        again = find_failure(failure.text, failure.way)
    if again and len(names) == 1:
        yield names[0], again.kind
    elif again:
        yield from _isolate(failure, names[::2])
        yield from _isolate(failure, names[1::2])


def _list_edits(names: list[str]) -> list[Edit]:
    return [edit for name in names for edit in FAULTS[name]]


def main() -> None:
    parser = page_parser("bench.planted", "Count the planted faults that generated specs catch.")
    parser.add_argument("--seed", type=int, default=0, help="of the first spec")
    parser.add_argument("--specs", type=int, default=3_000, help="give up after this many specs")
    args = parser.parse_args()
    prepare_process()
    rows = {
        name: [name, "missed", f"> {args.specs:,}"] for name in FAULTS if args.only.search(name)
    }
    if not rows:
        sys.exit("no row matches the selection")
    for name, count, kind in find_catches(rows, range(args.seed, args.seed + args.specs)):
        rows[name] = [name, kind, f"{count:,}"]
        print("  ".join(rows[name]), flush=True)
    total = f"{sum(row[1] != 'missed' for row in rows.values())} of {len(rows)} faults were caught."
    body = [total, "", *table(("Fault", "Caught by", "Specs"), list(rows.values()), texts=2)]
    put(args.output, render_section("Planted faults", list(heading(None)), body, _NOTES))
    print(total)


if __name__ == "__main__":
    main()
