"""Looks up the runs of a private PostgreSQL in the component `Database`.

`python -m tests.servers.postgres` uses the first server on `PATH`, or else Debian's.
"""

import argparse
import json
import random
import sys
from collections import Counter
from pathlib import Path

from bench.real_systems.postgres import server
from tests.servers.database_model import explain_missing
from tests.servers.postgres_runs import Database
from tests.servers.sql_programs import AIMED, generate_program


def collect_runs(database, programs, seed, schedules, **settings):
    """Yield the distinct runs of each program."""
    for text in programs:
        runs = database.run_program(text, random.Random(f"{seed} {text}"), schedules, **settings)
        yield from {json.dumps(run): run for run in runs}.values()


def generate_programs(seed, count):
    rng = random.Random(seed)
    return [generate_program(rng) for _ in range(count)]


def list_features(run):
    """Return the operations and the kinds of answer in a run."""
    words = (event[-1] for event in run["events"])
    return {word.split()[0] for word in words if isinstance(word, str)}


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--programs", type=int, default=2000, help="the number of random programs")
    parser.add_argument("--schedules", type=int, default=4, help="for each random program")
    parser.add_argument("--aimed", type=int, default=60, help="schedules for each aimed program")
    parser.add_argument("--record", type=Path, help="write one run for each outcome to this file")
    options = parser.parse_args()
    with server() as folder, Database(folder) as database:
        programs = generate_programs(options.seed, options.programs)
        runs = [
            *collect_runs(database, AIMED.values(), options.seed, options.aimed),
            *collect_runs(database, programs, options.seed, options.schedules),
        ]
    if options.record:
        # The events of each client, in their own order.
        outcomes = {str(sorted(run["events"], key=lambda event: event[1])): run for run in runs}
        lines = (json.dumps(run, separators=(",", ":")) + "\n" for run in outcomes.values())
        options.record.write_text("".join(lines))
    missing = 0
    for explanation in filter(None, map(explain_missing, runs)):
        sys.stdout.write(f"The model lacks the last line of:\n{explanation}\n\n")
        missing += 1
    features = Counter(feature for run in runs for feature in list_features(run))
    counts = ", ".join(f"{feature} {count}" for feature, count in sorted(features.items()))
    total = f"PostgreSQL {database.version}: {len(runs)} runs, of which the model lacks {missing}"
    sys.stdout.write(f"Runs with each feature: {counts}\n{total}\n")
    return int(missing > 0)


if __name__ == "__main__":
    sys.exit(main())
