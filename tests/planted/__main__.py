"""`python -m tests.planted`: count the planted faults that generated specs and the audit catch."""

# ruff: noqa: T201
from __future__ import annotations

import sys
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import NamedTuple

from bench.machine import heading
from bench.options import page_parser
from bench.page import put, render_section, table
from tests.planted.edits import Edit, Skip
from tests.planted.faults import SAMPLE
from tests.planted.planting import plant
from tests.support.fuzz.trial import Failure, find_failure, prepare_process, run_trial

_NOTES = """The faults are in `tests/planted/faults.py`: those that earlier releases had, and side
conditions removed from the reductions. *Caught by* is the comparison or audit that failed on a generated
spec; no named test takes part in it. *Specs* counts those up to the first catch. To save time, each
spec is first checked with all faults that are still uncaught. A fault is caught only if the spec then fails
with that fault alone, and passes without it.

The specs are generated without knowledge of the fault, so this table indicates how many unknown faults a
run of this length would find."""


class Catch(NamedTuple):
    """The kind of failure by which a fault was caught, and the number of specs that it took."""

    kind: str
    specs: int


def find_catches(names: Iterable[str], seeds: Iterable[int]) -> Iterator[tuple[str, Catch]]:
    """Yield each fault that a generated spec catches."""
    uncaught = list(names)
    for count, seed in enumerate(seeds, 1):
        if count % 100 == 0:
            print(f"spec {count:,}: {len(uncaught)} faults are uncaught", flush=True)
        with plant(_list_edits(uncaught)):
            failure = run_trial(seed).failure
        if failure is None:
            continue
        if real := find_failure(failure.text, failure.way):
            print(f"seed {seed} fails without a planted fault: {real.message}", flush=True)
            continue
        for name, kind in list(_isolate(failure, uncaught)):
            uncaught.remove(name)
            yield name, Catch(kind, count)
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


def _list_edits(names: list[str]) -> list[Edit | Skip]:
    return [edit for name in names for edit in SAMPLE[name].edits]


def render_results(
    names: Sequence[str], catches: Mapping[str, Catch], specs: int, method: Sequence[str]
) -> str:
    """Render the section of the page. `method` lists the command and the machine."""
    rows = []
    for name in names:
        if catch := catches.get(name):
            rows.append([name, catch.kind, f"{catch.specs:,}"])
        else:
            rows.append([name, "missed", f"> {specs:,}"])
    total = f"{specs:,} generated specs caught {len(catches)} of {len(names)} faults."
    body = [total, "", *table(("Fault", "Caught by", "Specs"), rows, texts=2)]
    return render_section("Faults that generated specs catch", method, body, _NOTES)


def main() -> None:
    parser = page_parser("tests.planted", "Count the planted faults that generated specs catch.")
    parser.set_defaults(output=Path(__file__).with_name("RESULTS.md"))
    parser.add_argument("--seed", type=int, default=0, help="of the first spec")
    parser.add_argument("--specs", type=int, default=3_000, help="give up after this many specs")
    args = parser.parse_args()
    prepare_process()
    names = [name for name in SAMPLE if args.only.search(name)]
    if not names:
        sys.exit("no row matches the selection")
    catches = {}
    for name, catch in find_catches(names, range(args.seed, args.seed + args.specs)):
        catches[name] = catch
        print(f"{name}  {catch.kind}  {catch.specs:,}", flush=True)
    put(args.output, render_results(names, catches, args.specs, list(heading(None))))
    print(f"{len(catches)} of {len(names)} faults were caught.")


if __name__ == "__main__":
    main()
