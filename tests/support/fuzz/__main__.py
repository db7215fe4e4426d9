"""The command behind `make fuzz`. It exits with 1 if any comparison fails."""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import functools
import os
import secrets
import sys
import textwrap
import time
from collections import Counter
from contextlib import suppress
from itertools import count, islice, takewhile
from pathlib import Path

from dsmc.base.diagnostics import Mistakes
from dsmc.base.diagnostics.render import render_all
from dsmc.base.executor import WorkerLost, open_executor
from tests.support.fuzz.compare import Comparison, Way
from tests.support.fuzz.coverage import REDUCTIONS, list_constructs
from tests.support.fuzz.results import Disagreement
from tests.support.fuzz.shrink import shrink
from tests.support.fuzz.trial import find_failure, prepare_process, run_trial
from tests.support.generator.shapes import SHAPES
from tests.support.skips import NotCompared

COMMAND = "python -m tests.support.fuzz"
_DEFAULT_SECONDS = 300


def parse_arguments(arguments):
    parser = argparse.ArgumentParser(COMMAND, description="Compare verdicts on generated specs.")
    parser.add_argument(
        "--seconds", type=float, help=f"time budget ({_DEFAULT_SECONDS} without --specs)"
    )
    parser.add_argument(
        "--seed", type=int, default=secrets.randbelow(10**9), help="of the first spec"
    )
    parser.add_argument("--specs", type=int, help="stop after this many specs")
    parser.add_argument("--shape", action="append", choices=SHAPES, help="generate only these")
    parser.add_argument("--processes", type=int, default=os.cpu_count())
    parser.add_argument("--shrink", type=float, default=60, help="seconds for each kind of failure")
    parser.add_argument(
        "--out", type=Path, default=Path("out/fuzz"), help="folder for failing specs"
    )
    parser.add_argument(
        "--file", type=argparse.FileType(encoding="utf-8"), help="compare this spec only"
    )
    parser.add_argument("--way", type=Way.parse, help="the only comparison to make")
    return parser.parse_args(arguments)


def main(arguments=None):
    options = parse_arguments(arguments)
    if options.file:
        with options.file as file:
            return compare_file(file.read(), options.way or Way("reduced"))
    budget = options.seconds or (_DEFAULT_SECONDS if options.specs is None else float("inf"))
    began, trials, lost = time.monotonic(), [], 0
    seeds = takewhile(lambda _: time.monotonic() - began < budget, count(options.seed))
    run = functools.partial(run_trial, shapes=options.shape, way=options.way)
    print(f"seeds from {options.seed}", flush=True)
    with suppress(KeyboardInterrupt), open_executor(options.processes) as executor:
        results = executor.map(run, islice(seeds, options.specs))
        for seed, trial in enumerate(results, options.seed):
            if isinstance(trial, WorkerLost):
                lost += 1
                print(
                    f"seed {seed}: {trial.reason}\n  {COMMAND} --seed {seed} --specs 1", flush=True
                )
                continue
            trials.append(trial)
            if trial.failure:
                print(f"seed {seed}: {trial.failure.message}", flush=True)
    print(summarise(trials, time.monotonic() - began))
    failed = [trial for trial in trials if trial.failure]
    save_failures(failed, options.out, options.shrink)
    print(f"failures: {len(failed) + lost}")
    return int(bool(failed or lost))


def compare_file(text, way):
    try:
        Comparison(text).compare(way)
    except Mistakes as mistakes:
        print(render_all(mistakes.diagnostics))
        return 2
    except NotCompared as error:
        print(f"not compared: {error}")
        return 3
    except Disagreement as error:
        if error.__cause__:
            raise
        print(error)
        return 1
    print("no disagreement")
    return 0


def summarise(trials, seconds):
    counts = sum((trial.counts for trial in trials), Counter())
    counts.update({("reductions", name): 0 for name in REDUCTIONS})
    average = sum(trial.seconds for trial in trials) / max(1, len(trials))
    lines = [f"{len(trials):,} specs in {seconds:.0f} s, {average:.2f} CPU seconds each"]
    for heading in ("shapes", "comparisons", "verdicts", "reductions", "rejected drafts"):
        entries = sorted((entry, n) for (its, entry), n in counts.items() if its == heading)
        lines.append(f"{heading}: {', '.join(f'{entry} {n}' for entry, n in entries)}")
    constructs = list_constructs()
    missing = sorted(name for name in constructs if not counts["constructs", name])
    covered = f"constructs and faults: {len(constructs) - len(missing)} of {len(constructs)}"
    lines.append(covered + f"; not generated: {', '.join(missing)}" * bool(missing))
    return "\n".join(textwrap.fill(line, 110, subsequent_indent="  ") for line in lines)


def save_failures(trials, folder, seconds):
    """Write each failing spec to a file, and shrink the first of each kind."""
    kinds = set()
    for trial in trials:
        failure, path = trial.failure, folder / f"{trial.seed}.dsm"
        text, is_minimal = failure.text, False
        if failure.kind not in kinds:
            text, is_minimal = shrink(text, functools.partial(_fails_alike, failure), seconds)
        kinds.add(failure.kind)
        command = f"{COMMAND} --file {path} --way {failure.way}"
        folder.mkdir(parents=True, exist_ok=True)
        path.write_text(f"# {failure.kind}\n# {command}\n{text}", encoding="utf-8")
        print(f"{failure.kind}{' (not fully shrunk)' * (not is_minimal)}:\n  {command}", flush=True)


def _fails_alike(failure, text):
    other = find_failure(text, failure.way)
    return other is not None and other.kind == failure.kind


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
