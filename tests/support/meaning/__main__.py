"""Compares files or generated specs with the reference interpreter. It exits with 1 on a difference."""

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

from dsmc.base.executor import WorkerLost, open_executor
from tests.support.fuzz.trial import prepare_process
from tests.support.meaning.compare import MAX_STATES, compare
from tests.support.meaning.laws import LAWS, apply_laws
from tests.support.meaning.sample import Sample, open_text
from tests.support.meaning.trial import run_trial, shrink_failure

COMMAND = "python -m tests.support.meaning"
_DEFAULT_SECONDS = 300


def parse_arguments(arguments):
    parser = argparse.ArgumentParser(COMMAND, description=__doc__)
    add = parser.add_argument
    add("files", nargs="*", type=Path, help="compare these instead of generated specs")
    add("--model", help="the model of the files (default: the first)")
    add("-D", dest="constants", action="append", default=[], metavar="NAME=VALUE")
    add("--states", type=int, default=MAX_STATES, help="the most states of a file")
    add("--seed", type=int, default=secrets.randbelow(10**9), help="of the first spec")
    add("--specs", type=int, help="stop after this many specs")
    add("--seconds", type=float, help=f"time budget ({_DEFAULT_SECONDS} without --specs)")
    add("--laws", type=int, help="how many laws to apply (default: 1, but 0 for files)")
    add("--only-laws", action="store_true", help="do not run the interpreter on generated specs")
    add("--processes", type=int, default=os.cpu_count())
    add("--shrink", type=float, default=20, help="seconds for each kind of difference")
    add("--out", type=Path, default=Path("out/meaning"), help="folder for specs that differ")
    return parser.parse_args(arguments)


def main(arguments=None):
    options = parse_arguments(arguments)
    failures = sum(compare_file(path, options) for path in options.files)
    return int(bool(failures if options.files else compare_generated(options)))


def compare_file(path, options):
    """Return the number of differences. The laws rewrite the text, so it can import no other file."""
    text, constants = path.read_text(encoding="utf-8"), tuple(options.constants)
    with open_text(text, options.model, constants) as saved:
        has_attachments = len(list(saved.path.parent.iterdir())) > 1
        sample = saved if has_attachments else Sample(path, options.model, constants)
        outcomes = [(path, compare(sample, options.states))]
    applied = islice(apply_laws(text, LAWS, options.seed, options.states), options.laws)
    outcomes += [(law.name, outcome) for law, outcome in applied] if options.laws else []
    for name, outcome in outcomes:
        print(f"{name}: {outcome}", flush=True)
    return sum(len(outcome.differences) for _, outcome in outcomes)


def compare_generated(options):
    """Return the number of specs that differ."""
    budget = options.seconds or (_DEFAULT_SECONDS if options.specs is None else float("inf"))
    began, trials, lost = time.monotonic(), [], 0
    seeds = takewhile(lambda _: time.monotonic() - began < budget, count(options.seed))
    laws = 1 if options.laws is None else options.laws
    run = functools.partial(run_trial, laws=laws, interprets=not options.only_laws)
    print(f"seeds from {options.seed}", flush=True)
    with suppress(KeyboardInterrupt), open_executor(options.processes) as executor:
        results = executor.map(run, islice(seeds, options.specs))
        for seed, trial in enumerate(results, options.seed):
            if isinstance(trial, WorkerLost):
                lost += 1
                print(f"seed {seed}: {trial.reason}", flush=True)
                continue
            trials.append(trial)
            if trial.failures:
                print(f"seed {seed}: {trial.failures[0][1].kind}", flush=True)
    print(summarise(trials))
    failed = [trial for trial in trials if trial.failures]
    save_failures(failed, options.out, options.shrink)
    print(f"specs that differ: {len(failed) + lost}")
    return len(failed) + lost


def summarise(trials):
    counts = sum((trial.counts for trial in trials), Counter())
    average = sum(trial.seconds for trial in trials) / max(1, len(trials))
    lines = [f"{len(trials):,} specs, {average:.2f} CPU seconds each"]
    for way in sorted({way for way, _ in counts}):
        entries = sorted((word, n) for (its, word), n in counts.items() if its == way)
        lines.append(f"{way}: {', '.join(f'{word} {n}' for word, n in entries)}")
    return "\n".join(textwrap.fill(line, 110, subsequent_indent="  ") for line in lines)


def save_failures(trials, folder, seconds):
    """Write each spec that differs to a file, and shrink the first of each kind."""
    kinds = set()
    for trial in trials:
        (way, difference), text = trial.failures[0], trial.text
        if seconds and difference.kind not in kinds:
            kinds.add(difference.kind)
            text, difference = shrink_failure(trial, way, difference.kind, seconds)
        path = folder / f"{trial.seed}.dsm"
        command = f"{COMMAND} {path} --seed {trial.seed} --laws {len(LAWS)}"
        folder.mkdir(parents=True, exist_ok=True)
        notes = textwrap.indent(f"{command}\n{difference}", "# ")
        path.write_text(f"{text}{notes}\n", encoding="utf-8")
        print(f"{difference.kind}:\n  {command}", flush=True)


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
