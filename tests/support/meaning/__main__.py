"""Compares files or generated specs with the reference interpreter. It exits with 1 on a difference."""

# ruff: noqa: T201

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from tests.support.fuzz.trial import prepare_process
from tests.support.meaning.compare import MAX_STATES, compare
from tests.support.meaning.sample import Sample

COMMAND = "python -m tests.support.meaning"


def main(arguments=None):
    parser = argparse.ArgumentParser(COMMAND, description=__doc__)
    parser.add_argument("files", nargs="+", type=Path)
    parser.add_argument("--model")
    parser.add_argument("-D", dest="constants", action="append", default=[], metavar="NAME=VALUE")
    parser.add_argument("--states", type=int, default=MAX_STATES)
    options = parser.parse_args(arguments)
    failures = 0
    for path in options.files:
        outcome = compare(Sample(path, options.model, tuple(options.constants)), options.states)
        print(f"{path}: {outcome}", flush=True)
        failures += bool(outcome.differences)
    return int(bool(failures))


if __name__ == "__main__":
    prepare_process()
    sys.exit(main())
