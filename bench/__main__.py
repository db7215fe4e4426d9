"""`python -m bench NAME [OPTIONS]` runs a benchmark. Without a name, it lists them."""

from __future__ import annotations

import importlib
import shlex
import subprocess
import sys
from collections.abc import Sequence
from typing import NamedTuple


class Benchmark(NamedTuple):
    """A module below `bench` with a function `main`, which reads its options from `sys.argv`."""

    module: str
    summary: str
    #: Its options in a run of `all`, or None if such a run leaves it out.
    options: str | None = ""

    @property
    def folder(self) -> str:
        """The folder of `bench/` that holds it."""
        return self.module.partition(".")[0]


BENCHMARKS = {
    "start": Benchmark("designs.start", "time the small designs of the README"),
    "field": Benchmark("designs.field", "time untuned first drafts for publicly reported bugs"),
    "reach": Benchmark("designs.reach", "find the sizes that textbook designs reach in a minute"),
    "ladder": Benchmark("designs.ladder.main", "time well-known protocols at realistic sizes"),
    "wide": Benchmark("designs.wide.main", "time designs with real amounts and timestamps"),
    "invariants": Benchmark("designs.invariants", "time proofs by learnt invariants"),
    "peers": Benchmark(
        "peers.main", "compare with SPIN, Rumur and TLC on full state spaces", "--limit 60"
    ),
    "liveness": Benchmark(
        "peers.liveness", "compare the cost of liveness with SPIN's", "--limit 60 --runs 3"
    ),
    "baseline": Benchmark(
        "mechanisms.baseline.main", "fail if a model loses a verdict or needs much more work"
    ),
    "small_baseline": Benchmark(
        "mechanisms.baseline.small", "record what three small checks import and generate", None
    ),
    "verdicts": Benchmark(
        "mechanisms.verdicts", "fail if a verdict of another version of dsmc is lost", None
    ),
    "charges": Benchmark("mechanisms.charges", "compare counted work with CPU time"),
    "ablation": Benchmark("mechanisms.ablation", "turn off each reduction on the ladder"),
    "retries": Benchmark("mechanisms.retries", "turn off each reduction of retries and restarts"),
    "side_work": Benchmark("mechanisms.side_work", "turn off each mechanism beside the search"),
    "lineage": Benchmark("mechanisms.lineage", "compare lineage-driven and random fault injection"),
    "cluster": Benchmark("mechanisms.cluster", "measure the distributed search (needs Ray)", None),
    "watch": Benchmark("mechanisms.watch", "compare a save under --watch with a plain check"),
    "histories": Benchmark("real_systems.histories.main", "time the checks of long histories"),
    "logs": Benchmark("real_systems.logs", "time the checks of long logs"),
    "drive_bugs": Benchmark("real_systems.drive_bugs", "count the bugs that dsmc drive finds"),
    "postgres": Benchmark("real_systems.postgres", "run the Hermitage schedules on PostgreSQL"),
}

#: Every section of bench/RESULTS.md, so that its figures can be compared with each other.
RELEASE = (
    "start",
    "field",
    "reach",
    "ladder --budget 150 --only '^(protocol|larger|production)'",
    "ladder --budget 60 --only '^spin (raft TERMS=2|paxos PROPOSERS=2|abd N=[34] CLIENTS=2)'",
    "peers --limit 20",
)
ALL = tuple(
    f"{name} {benchmark.options}".strip()
    for name, benchmark in BENCHMARKS.items()
    if benchmark.options is not None
)
SETS = {"release": RELEASE, "all": ALL}

_USAGE = """\
python -m bench NAME [OPTIONS]  run one benchmark; NAME --help lists its options
python -m bench release         measure all of bench/RESULTS.md (about 50 minutes)
python -m bench all             run every benchmark that has no * (several hours)"""


def render_list() -> str:
    """Return the usage, and a line for each benchmark under the name of its folder."""
    lines = [_USAGE]
    folder = ""
    for name, benchmark in BENCHMARKS.items():
        if benchmark.folder != folder:
            folder = benchmark.folder
            lines += ["", f"{folder}/"]
        mark = "*" if benchmark.options is None else " "
        lines.append(f"{mark} {name:16}{benchmark.summary}")
    return "\n".join(lines)


def run_set(commands: Sequence[str]) -> list[str]:
    """Run every command, and return those that failed.

    Each gets a process of its own, because the peak memory of a measured process starts at its parent's.
    """
    failed = []
    for command in commands:
        print(f"== python -m bench {command}", flush=True)
        process = subprocess.run(
            [sys.executable, "-m", "bench", *shlex.split(command)], check=False
        )
        if process.returncode:
            failed.append(command)
    return failed


def main() -> None:
    """Run what the command line names, and exit with its status."""
    name, *options = sys.argv[1:] or ["--help"]
    if name in ("-h", "--help"):
        print(render_list())
    elif name in BENCHMARKS:
        module = importlib.import_module(f"bench.{BENCHMARKS[name].module}")
        sys.argv = [f"python -m bench {name}", *options]
        sys.exit(module.main())
    elif name not in SETS:
        sys.exit(f"there is no benchmark `{name}`; `python -m bench` lists them")
    elif options:
        sys.exit(f"`{name}` takes no options")
    elif failed := run_set(SETS[name]):
        sys.exit("\n".join(f"failed: python -m bench {command}" for command in failed))


if __name__ == "__main__":
    main()
