"""The law that a cache never changes a result.

One command fills an empty cache, and a second one must then report what it reports without that. Each
runs in a process of its own, because an entry may hold something that only its writer understands.
"""

from __future__ import annotations

import itertools
import json
import os
import shutil
import subprocess
import sys
from functools import partial
from typing import NamedTuple

from tests.support.laws.law import AGREES, Law, differ, skip

COMMANDS = (
    "check",
    "test",
    "check --strict",
    "test --strict",
    "test --strict --max-states {half}",
    "check --strict --max-states {enough}",  # for the verdicts, but perhaps not for the reviews
)
#: It stops at another place in each run, so it only fills the cache.
TIMED_OUT = "test --strict --max-time 0.3"
ALL_PAIRS = tuple(itertools.product((*COMMANDS, TIMED_OUT), COMMANDS))
#: The keys of a report that describe the work of a run, and not its result.
_ABOUT_THE_WORK = ("statistics", "attempts", "time_spent", "smaller_instances")
_MOST_SECONDS = 120


class Answer(NamedTuple):
    """What a command says about the one model of a spec."""

    exit_code: int
    report: dict


def _run_command(path, states, command, cache):
    limited = command.format(half=states // 2 + 1, enough=states + 1)
    arguments = [*limited.split(), path.name, "--json", "--threads", "1"]
    ran = subprocess.run(
        [sys.executable, "-m", "dsmc", *arguments],
        cwd=path.parent,
        env=os.environ | {"DSMC_CACHE": str(cache)},
        capture_output=True,
        encoding="utf-8",
        timeout=_MOST_SECONDS,
        check=False,
    )
    reports = json.loads(ran.stdout or "[]")
    report = reports[0] if isinstance(reports, list) and reports else {"error": ran.stderr}
    results = {key: value for key, value in report.items() if key not in _ABOUT_THE_WORK}
    return Answer(ran.returncode, results)


def _compare_answers(fresh, cached, history):
    if cached.exit_code != fresh.exit_code:
        kind = f"exit code {cached.exit_code} instead of {fresh.exit_code}"
        return differ(kind, f"{history}: {cached.report}")
    for key, expected in fresh.report.items():
        if cached.report.get(key) != expected:
            return differ(f"other {key}", f"{history}: {cached.report.get(key)}, not {expected}")
    return AGREES


def compare_pairs(subject, pairs):
    """Yield for each pair of commands whether the first leaves the answer of the second as it is."""
    states = subject.ordinary_report.statistics.states
    model = "" if subject.job.name else "\nmodel main {}\n"
    run = partial(_run_command, subject.write(subject.text + model), states)
    commands = dict.fromkeys(itertools.chain.from_iterable(pairs))
    caches = {command: subject.folder / f"after {command}" for command in commands}
    fresh = {command: run(command, caches[command]) for command in commands}

    for first, second in pairs:
        if "error" in fresh[second].report:
            yield differ("no report", f"`{second}`: {fresh[second].report}")
            continue
        if not caches[first].exists():
            yield skip("nothing was cached")
            continue
        used = shutil.copytree(caches[first], subject.folder / "used")
        cached = run(second, used)
        shutil.rmtree(used)
        yield _compare_answers(fresh[second], cached, f"`{second}` after `{first}`")


def reuse_cache(subject, rng):
    """Two commands are drawn, because each costs a process. They follow each other in every order."""
    first, second = rng.choice(ALL_PAIRS)
    orders = itertools.product((first, second), repeat=2)
    yield from compare_pairs(subject, [pair for pair in dict.fromkeys(orders) if pair in ALL_PAIRS])


LAWS = (
    Law(
        "cache",
        "A command that follows another reports what it does with an empty cache.",
        reuse_cache,
        rate=0.03,
    ),
)
