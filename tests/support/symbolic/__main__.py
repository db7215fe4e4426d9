"""Compares the engines on generated specs. It exits with 1 if they differ, or if it skips too many."""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import os
import secrets
import sys
import time
from collections import Counter
from contextlib import suppress
from functools import partial
from itertools import count, islice, takewhile
from pathlib import Path

from dsmc.base.executor import WorkerLost, open_executor
from tests.support.fuzz.shrink import shrink
from tests.support.fuzz.trial import prepare_process
from tests.support.symbolic.trial import MAX_SKIPPED, Trial, run_trial

COMMAND = "python -m tests.support.symbolic"
_DEFAULT_SECONDS = 60
#: With fewer specs, the share of skipped ones says little.
_ENOUGH_SPECS = 50


def parse_arguments(arguments):
    parser = argparse.ArgumentParser(COMMAND, description=__doc__)
    add = parser.add_argument
    add("--seconds", type=float, help=f"time budget ({_DEFAULT_SECONDS} without --specs)")
    add("--seed", type=int, default=secrets.randbelow(10**9), help="of the first spec")
    add("--specs", type=int, help="stop after this many specs")
    add("--processes", type=int, default=os.cpu_count())
    add("--shrink", type=float, default=10, help="seconds for each kind of failure")
    add("--out", type=Path, default=Path("out/symbolic"), help="folder for failing specs")
    add("--file", type=Path, help="compare this spec only, with the settings of the seed")
    add("--in-c", action="store_true", help="test the symbolic search in C, not that in Python")
    return parser.parse_args(arguments)


def main(arguments=None):
    options = parse_arguments(arguments)
    if options.file:
        text = options.file.read_text(encoding="utf-8")
        trial = run_trial(options.seed, text, in_c=options.in_c)
        print(trial.message or trial.skipped or "no difference")
        return int(bool(trial.kind or trial.skipped))
    trials = run_trials(options)
    skipped = Counter(trial.skipped for trial in trials.values() if trial.skipped)
    failed = {seed: trial for seed, trial in trials.items() if trial.kind}
    seconds = sum(trial.seconds for trial in trials.values())
    print(f"{len(trials):,} specs in {seconds:.0f} CPU seconds; skipped: {dict(skipped)}")
    save_failures(failed, options.out, options.shrink, in_c=options.in_c)
    print(f"failures: {len(failed)}")
    skips_too_many = skipped.total() > MAX_SKIPPED * max(len(trials), _ENOUGH_SPECS)
    if skips_too_many:
        print(f"more than {MAX_SKIPPED:.0%} of the specs were skipped")
    return int(bool(failed) or skips_too_many)


def run_trials(options):
    """Return the trial of each seed."""
    budget = options.seconds or (_DEFAULT_SECONDS if options.specs is None else float("inf"))
    began, trials = time.monotonic(), {}
    seeds = takewhile(lambda _: time.monotonic() - began < budget, count(options.seed))
    print(f"seeds from {options.seed}", flush=True)
    with suppress(KeyboardInterrupt), open_executor(options.processes) as executor:
        results = executor.map(partial(run_trial, in_c=options.in_c), islice(seeds, options.specs))
        for seed, result in enumerate(results, options.seed):
            is_lost = isinstance(result, WorkerLost)
            trial = trials[seed] = Trial("", "lost worker", result.reason) if is_lost else result
            if trial.kind:
                print(f"seed {seed}: {trial.message}", flush=True)
    return trials


def save_failures(trials, folder, seconds, *, in_c):
    """Write each failing spec to a file, and shrink the first of each kind."""
    kinds, run = set(), partial(run_trial, in_c=in_c)
    for seed, (text, kind, *_) in trials.items():
        if not text:
            continue
        path, smallest = folder / f"{seed}.dsm", text
        if kind not in kinds:
            smallest, _ = shrink(text, lambda t, s=seed, k=kind: run(s, t).kind == k, seconds)
        kinds.add(kind)
        command = f"{COMMAND} --seed {seed} --file {path}{' --in-c' * in_c}"
        folder.mkdir(parents=True, exist_ok=True)
        path.write_text(f"# {kind}\n# {command}\n{smallest}", encoding="utf-8")
        print(f"{kind}:\n  {command}", flush=True)


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
