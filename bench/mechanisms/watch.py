"""What `dsmc check --watch` saves, and whether the watcher grows.

`python -m bench watch [SPEC...]`. For each spec, a plain check and a save take turns. The time of a
save runs until the watcher says that the check has finished. Neither uses cached results, as after a
real edit. The benchmark fails if their verdicts differ, or if the watcher grows over many saves.
"""

from __future__ import annotations

import argparse
import os
import re
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path
from statistics import geometric_mean, median
from typing import NamedTuple

from bench import ROOT
from tests.support.watching import Watcher

SPECS = [
    ROOT / "specs" / f"{name}.dsm"
    for name in ("tcommit", "forgetful_voter", "forgetful_commit", "acid_manager")
]
#: The saves after which the watcher has its steady size, and the growth allowed from then on.
WARM_UP, MAX_GROWTH = 10, 1 << 20
VERDICT = re.compile(r"(?m)^  (\S+) {2,}(holds|violated|unknown|reach\w+|unreachable)\b")


class Times(NamedTuple):
    """Seconds on the clock, and CPU seconds of all the processes involved."""

    wall: float
    cpu: float


def read_clocks(cpu: tuple[float, ...]) -> Times:
    return Times(time.perf_counter(), sum(cpu[:4]))


def time_plain_check(args: list[str]) -> tuple[Times, str]:
    before = read_clocks(os.times())
    command = [sys.executable, "-m", "dsmc", "check", *args]
    done = subprocess.run(command, cwd=ROOT, capture_output=True, encoding="utf-8", check=False)
    after = read_clocks(os.times())
    return Times(after.wall - before.wall, after.cpu - before.cpu), done.stdout


def time_save(watcher: Watcher, spec: Path) -> tuple[Times, str]:
    before = read_clocks(watcher.process.cpu_times())
    spec.write_bytes(spec.read_bytes())
    output = watcher.read_check()
    after = read_clocks(watcher.process.cpu_times())
    return Times(after.wall - before.wall, after.cpu - before.cpu), output


def compare(original: Path, folder: Path, rounds: int, threads: int) -> Times:
    """Print the median times for a spec, and return the ratios of a save to a plain check."""
    spec = shutil.copytree(original.parent, folder, dirs_exist_ok=True) / original.name
    spec.chmod(0o644)
    args = [str(spec), "--no-cache", "--threads", str(threads)]
    plain, saves = [], []
    with Watcher(ROOT, *args) as watcher:
        watcher.read_check()
        for _ in range(rounds):
            plain.append(time_plain_check(args))
            saves.append(time_save(watcher, spec))
    if len({tuple(VERDICT.findall(output)) for _, output in plain + saves}) > 1:
        sys.exit(f"{original}: the verdicts differ")
    old, new = (
        Times(median(t.wall for t, _ in runs), median(t.cpu for t, _ in runs))
        for runs in (plain, saves)
    )
    print(f"{original.stem:32}" + "".join(f"{seconds:11.2f}" for seconds in (*old, *new)))
    return Times(new.wall / old.wall, new.cpu / old.cpu)


def measure_growth(spec: Path, saves: int) -> None:
    """Save different specs, every fourth with an error, and compare the watcher's resources."""

    def save(number: int) -> None:
        error = "var" * (number % 4 == 3)
        spec.write_text(f"var x: bool = false\ninvariant p{number} {{ x }}\n{error}", "utf-8")

    save(0)
    usage = []
    with Watcher(spec.parent, spec, "--out", "out") as watcher:
        watcher.read_check()
        for number in range(1, WARM_UP + saves + 1):
            save(number)
            watcher.read_check()
            if number in (WARM_UP, WARM_UP + saves):
                usage.append((watcher.process.memory_info().rss, watcher.process.num_fds()))
    (size, files), (last_size, last_files) = usage
    print(f"the watcher over {saves} saves: {size / 2**20:.1f} to {last_size / 2**20:.1f} MiB,")
    print(f"{files} to {last_files} open files")
    if last_size - size > MAX_GROWTH or last_files > files:
        sys.exit("the watcher grows")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("specs", nargs="*", type=Path, default=SPECS)
    parser.add_argument("--rounds", type=int, default=5)
    parser.add_argument("--saves", type=int, default=200)
    parser.add_argument("--threads", type=int, default=2)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory() as name:
        home = Path(name)
        os.environ.pop("PYTHONDONTWRITEBYTECODE", None)
        os.environ.update(DSMC_CACHE=str(home / "cache"), DSMC_PROGRESS="0")
        subprocess.run([sys.executable, "-m", "dsmc", "cache", "--prepare"], cwd=ROOT, check=True)
        columns = ("plain wall", "plain CPU", "save wall", "save CPU")
        print(f"{'median seconds':32}" + "".join(f"{column:>11}" for column in columns))
        ratios = [
            compare(spec, home / str(number), options.rounds, options.threads)
            for number, spec in enumerate(options.specs)
        ]
        wall, cpu = map(geometric_mean, zip(*ratios, strict=True))
        print(f"a save over a plain check, geometric mean: wall {wall:.2f}, CPU {cpu:.2f}")
        if options.saves:
            measure_growth(home / "growth.dsm", options.saves)
