"""Applies the laws to files, or to the corpus and generated specs. It exits with 1 if one fails.

A file gets every law. Any other spec gets a seeded choice of them, by their rates. A short run
seldom draws them all, so after its time is up it applies the missing ones to further generated specs.
"""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import functools
import os
import re
import secrets
import sys
import textwrap
import time
from contextlib import suppress
from dataclasses import replace
from itertools import chain, count, islice, takewhile, zip_longest
from pathlib import Path
from random import Random

from dsmc.base.executor import WorkerLost, open_executor
from tests.support.fuzz.shrink import shrink
from tests.support.fuzz.trial import prepare_process
from tests.support.laws import corpus
from tests.support.laws.table import LAWS
from tests.support.laws.tally import Tally
from tests.support.laws.trial import run_trial, try_task

COMMAND = "python -m tests.support.laws"
_DEFAULT_SECONDS = 300
#: A law that still has no comparison after this many further specs fails the run.
#: Some laws need a shape that only one spec in 100 has.
MOST_FURTHER_SPECS = 2000


def parse_arguments(arguments):
    parser = argparse.ArgumentParser(COMMAND, description=__doc__)
    add = parser.add_argument
    add("files", nargs="*", type=Path, help="instead of the corpus and generated specs")
    add("--list", action="store_true", help="print what each law claims, and stop")
    add("--law", action="append", choices=LAWS, help="apply only these, but to every spec")
    add("--corpus", default="", metavar="REGEX", help="only the files of the corpus that match")
    add("--no-corpus", dest="corpus", action="store_const", const=None)
    add("--seed", type=int, default=secrets.randbelow(10**9), help="of the first spec")
    add("--specs", type=int, help="how many specs to generate")
    add("--seconds", type=float, help=f"time budget ({_DEFAULT_SECONDS} without --specs)")
    add("--processes", type=int, default=os.cpu_count())
    add("--shrink", type=float, default=20, help="seconds for each kind of difference")
    add("--out", type=Path, default=Path("out/laws"), help="folder for specs that fail")
    return parser.parse_args(arguments)


def list_sources(options):
    """Return paths, or else names in the corpus alternating with seeds, so that a short run has both."""
    if options.files:
        return options.files
    pattern = options.corpus
    names = [] if pattern is None else [n for n in corpus.list_files() if re.search(pattern, n)]
    Random(options.seed).shuffle(names)
    pairs = zip_longest(names, islice(count(options.seed), options.specs))
    return (source for source in chain.from_iterable(pairs) if source is not None)


def list_tasks(options, tally):
    """Yield each source with the names of its laws, or with None to draw them. Reads the growing tally."""
    is_finite = options.files or options.specs is not None
    budget = options.seconds or (float("inf") if is_finite else _DEFAULT_SECONDS)
    began = time.monotonic()
    sources = iter(list_sources(options))
    for source in takewhile(lambda _: time.monotonic() - began < budget, sources):
        yield source, options.law
    if is_finite or options.law:
        return

    seeds = (source for source in sources if isinstance(source, int))
    for seed in islice(seeds, MOST_FURTHER_SPECS):
        names = tally.list_undersampled()
        if not names:
            return
        yield seed, names


def main(arguments=None):
    options = parse_arguments(arguments)
    if options.list:
        for name, law in sorted(LAWS.items()):
            print(f"{name:22}{law.claim}")
        return 0

    failed, problems = [], []
    tally = Tally([LAWS[name] for name in options.law or LAWS])
    run = functools.partial(try_task, seed=options.seed)
    print(f"seed {options.seed}", flush=True)
    with suppress(KeyboardInterrupt), open_executor(options.processes) as executor:
        for trials in executor.map(run, list_tasks(options, tally)):
            if isinstance(trials, WorkerLost):
                problems.append(trials.reason)
                continue
            for trial in trials:
                tally.add(trial)
                for name, difference in trial.list_failures():
                    print(f"{trial.spec.name}: {name}: {difference}", flush=True)
                failed += [trial] if trial.list_failures() else []
    problems += [] if options.files else tally.list_shortfalls()
    print(tally, *problems, sep="\n", flush=True)
    save_failures(failed, options.out, options.shrink)
    print(f"specs that fail a law: {len(failed)}")
    return int(bool(failed or problems))


def save_failures(trials, out, seconds):
    """Write each failing spec to a folder with its imports, and shrink the first of each kind."""
    kinds = set()
    for trial in trials:
        (name, difference), spec = trial.list_failures()[0], trial.spec
        if seconds and name in LAWS and (name, difference.kind) not in kinds:
            kinds.add((name, difference.kind))
            fails = functools.partial(_fails_alike, trial)
            spec = replace(spec, text=shrink(spec.text, fails, seconds)[0])
        path = out / re.sub(r"\W+", "_", spec.name) / "spec.dsm"
        selection = f" --law {name}" if name in LAWS else ""
        command = f"{COMMAND} {path} --seed {trial.seed}{selection}"
        notes = textwrap.indent(f"{command}\n{difference}", "# ")
        path.parent.mkdir(parents=True, exist_ok=True)
        for file, text in {**spec.files, path.name: f"{spec.text}{notes}\n"}.items():
            path.with_name(file).write_text(text, encoding="utf-8")
        print(f"{name}: {difference.kind}:\n  {command}", flush=True)


def _fails_alike(trial, text):
    name, difference = trial.list_failures()[0]
    other = run_trial(replace(trial.spec, text=text), [LAWS[name]], trial.seed)
    return any((own, found.kind) == (name, difference.kind) for own, found in other.list_failures())


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
