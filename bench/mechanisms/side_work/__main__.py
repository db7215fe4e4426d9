"""`python -m bench.side_work`: measure what each mechanism beside a search gains, and fail if nothing."""

from __future__ import annotations

import sys
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.peers.asked import page_parser
from bench.peers.dsmc_check import prepare
from bench.peers.machine import Others, heading
from bench.peers.page import put, render_section, table
from bench.side_work import LEAST_GAIN, MECHANISMS, Mechanism, Run, has_gain, measure

_PREPARE_SECONDS = 600
_COLUMNS = (
    "mechanism",
    "model",
    "limit",
    "decided only with it",
    "decided only without it",
    "states with it",
    "states without it",
    "CPU seconds with it",
    "CPU seconds without it",
    "peak MiB with it",
    "peak MiB without it",
)
_NOTES = f"""\
* Each model is checked twice with default options, the second time without one
  [mechanism](../docs/design/search.md#side-work). The models were chosen because they need it, so
  the table does not show the average gain.
* The benchmark fails unless each mechanism decides more, or improves the time, the memory or the states
  within a time limit by a factor of {LEAST_GAIN}.
* If both cells of verdicts are empty, the two checks decided the same.
* A row with a limit of states runs on one thread, and only its CPU time depends on the load.
* The *lookahead* lets the search go on while it is paused for side work. It needs two idle cores, and
  shows in the states that are reached within the time limit.
* *states* counts the largest search. The CPU time includes start-up and compiling the model; only the
  runtime is cached."""


def describe_difference(run: Run, other: Run) -> str:
    """Return the verdicts of a run that another one lacks. Those of both say nothing about the mechanism."""
    return ", ".join(verdict for verdict in run.verdicts if verdict not in other.verdicts)


def render_row(mechanism: Mechanism, seconds: float, enabled: Run, disabled: Run) -> list[str]:
    """Return the cells of a mechanism's row."""
    runs = enabled, disabled
    return [
        mechanism.name,
        f"{mechanism.case.name}: {mechanism.case.describe_size()}".removesuffix(": "),
        f"{mechanism.states:,} states" if mechanism.states else f"{seconds:g} s",
        describe_difference(enabled, disabled),
        describe_difference(disabled, enabled),
        *(f"{run.states:,}" for run in runs),
        *(f"{run.cpu_seconds:.1f}" for run in runs),
        *(f"{run.peak_mib:,}" for run in runs),
    ]


def main() -> None:
    """Write the table, and fail on a wrong verdict or a row without a gain."""
    parser = page_parser("bench.side_work", "Disable one kind of side work at a time.")
    parser.add_argument("--limit", type=float, default=30, help="the time limit, in seconds")
    wanted = parser.parse_args()
    mechanisms = [one for one in MECHANISMS if wanted.only.search(one.name)]
    if not mechanisms:
        sys.exit("no row matches the selection")
    others, rows, needless = Others(), [], []
    with TemporaryDirectory(prefix="bench-") as folder:
        prepare(Path(folder), _PREPARE_SECONDS)
        for mechanism in mechanisms:
            run = partial(measure, mechanism, wanted.limit, Path(folder))
            enabled, disabled = run(is_enabled=True), run(is_enabled=False)
            if enabled.is_wrong or disabled.is_wrong:
                sys.exit(f"{mechanism.case.name}: wrong verdict")
            if not has_gain(enabled, disabled):
                needless.append(
                    f"{mechanism.name}: no gain; find a model that needs it, or delete it"
                )
            rows.append(render_row(mechanism, wanted.limit, enabled, disabled))
            print("  ".join(rows[-1]), flush=True)
    method = [*heading(None), f"one run of each; {others}"]
    put(wanted.output, render_section("Side work", method, table(_COLUMNS, rows, texts=5), _NOTES))
    print(f"wrote {wanted.output}")
    sys.exit("\n".join(needless) or 0)


if __name__ == "__main__":
    main()
