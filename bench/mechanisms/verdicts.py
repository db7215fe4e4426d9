"""`python -m bench verdicts OTHER [PATH ...]`: fail if a verdict of another version is lost.

It checks the shipped specs and models, the benchmarks and any further paths, with default reductions on
one thread. The other version runs only where this one leaves a property unknown. If it decides that
property, this version gets a second try with more time.
"""

from __future__ import annotations

import json
import math
import os
import subprocess
import sys
from collections import Counter
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TypeAlias

from bench import ROOT
from bench.designs.ladder.cases import Case, list_verdict_cases
from bench.machine import heading
from bench.mechanisms.baseline.records import TOLERANCE
from bench.options import page_parser
from bench.page import put, render_section, table
from bench.peers.workloads import workloads
from dsmc import Mistakes, load

DECIDED, LOST, OPEN = "decided", "lost", "unknown, and no better in the other version"
_NOTES = f"""\
* A model is *lost* if the other version decides a property within the limit, and this one does not
  within {TOLERANCE} times the limit. The table lists every model that was not decided at the first try."""

#: Checks a case within some CPU seconds. Returns the verdicts, if any, and the seconds used.
Decide: TypeAlias = Callable[[Case, int], tuple[dict[str, str] | None, float]]


def list_cases(paths: Sequence[Path]) -> Iterator[Case]:
    """Yield every model in some files and folders, and the instances that the benchmarks define."""
    files = (
        f for path in paths for f in ([path] if path.is_file() else sorted(path.rglob("*.dsm")))
    )
    for file in files:
        with suppress(Mistakes):  # a library, or a spec that needs constants
            name = os.path.relpath(file, ROOT)
            yield from (Case(f"{name} {job.name}", file, job.name) for job in load(file))
    yield from (case for case in list_verdict_cases(quick=False) if case.body or case.selected)
    for one in workloads():
        constants = (f"{one.system.constant}={one.size.value}", *one.system.dsmc_fixed)
        yield Case(f"peers {one.name}", one.system.spec, body=_define(constants))


def _define(constants: Sequence[str]) -> str:
    return "; ".join(f"const {constant}" for constant in constants)


def compare(case: Case, ours: Decide, other: Decide, limit: int) -> tuple[str, list[float]]:
    """Return the outcome of a case, and the CPU seconds of each check that it took."""
    found, seconds = ours(case, limit)
    if found is not None and "unknown" not in found.values():
        return DECIDED, [seconds]
    before, other_seconds = other(case, limit)
    spent = [seconds, other_seconds]

    def is_lost() -> bool:
        decided = (name for name, verdict in (before or {}).items() if verdict != "unknown")
        return any(found is None or found.get(name) == "unknown" for name in decided)

    if is_lost():
        found, spent[0] = ours(case, math.ceil(TOLERANCE * limit))
    is_decided = found is not None and "unknown" not in found.values()
    return LOST if is_lost() else DECIDED if is_decided else OPEN, spent


@contextmanager
def start_worker(tree: Path) -> Iterator[Decide]:
    """Run the dsmc of a source tree."""
    command = [sys.executable, "-P", str(Path(__file__).with_name("verdict_worker.py"))]
    environment = {**os.environ, "PYTHONPATH": str(tree.resolve())}
    pipe = subprocess.PIPE
    with (
        TemporaryDirectory(prefix="bench-") as folder,
        subprocess.Popen(command, env=environment, stdin=pipe, stdout=pipe, text=True) as worker,
    ):

        def decide(case: Case, seconds: int) -> tuple[dict[str, str] | None, float]:
            assert worker.stdin
            assert worker.stdout
            path = case.write(Path(folder)) if case.body else case.spec
            request = [str(path), case.model, case.selected.split(), seconds]
            print(json.dumps(request), file=worker.stdin, flush=True)
            verdicts, used = json.loads(worker.stdout.readline())
            return verdicts, used

        yield decide


def main() -> None:
    """Compare the selected models."""
    parser = page_parser("verdicts", "Fail if a verdict of another version is lost.")
    add = parser.add_argument
    add("other", type=Path, help="the source tree of the other version")
    add("paths", type=Path, nargs="*", help="further specs, or folders of them")
    add("--limit", type=int, default=30, help="CPU seconds per check")
    args = parser.parse_args()
    own = [ROOT / folder for folder in ("specs", "models", "bench")]
    cases = [case for case in list_cases([*own, *args.paths]) if args.only.search(case.name)]
    if not (args.other / "dsmc").is_dir() or not cases or args.limit < 1:
        parser.error("expected a source tree, a selection with a model, and a positive limit")
    counts, rows = Counter[str](), []
    with start_worker(ROOT) as ours, start_worker(args.other) as other:
        for case in cases:
            outcome, seconds = compare(case, ours, other, args.limit)
            counts[outcome] += 1
            row = [case.name, outcome, *(f"{used:.1f}" for used in seconds)]
            print(*row, sep="  ", flush=True)
            rows += [row] * (len(seconds) > 1)
    summary = "; ".join(f"{name}: {counts[name]}" for name in (DECIDED, OPEN, LOST))
    method = [*heading(None), f"limit: {args.limit} CPU seconds", summary]
    lines = table(["model", "outcome", "CPU seconds", "in the other version"], rows, texts=2)
    put(args.output, render_section("Verdicts of another version", method, lines, _NOTES))
    print(summary)
    sys.exit(bool(counts[LOST]))
