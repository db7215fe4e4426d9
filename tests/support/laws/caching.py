"""The law that a cache never changes a result.

A few commands share a cache, while the spec, its model and the options change between them. Each must
report what it reports with an empty cache. Each runs in a process of its own, because an entry may hold
something that only its writer understands.
"""

from __future__ import annotations

import json
import os
import re
import subprocess
import sys
import tempfile
from typing import NamedTuple

from tests.support.laws.law import AGREES, Law, differ

COMMANDS = (
    "check",
    "test",
    "check --first",
    "check --keep-going",
    "check --no-strict",
    "test --no-strict",
    "test --max-states {half}",
    "check --max-states {enough}",  # for the verdicts, but perhaps not for the reviews
)
#: It stops at another place in each run, so it only fills the cache.
TIMED_OUT = "test --max-time 0.3"
#: What is put before the spec: nothing, a line that moves the others, and a change of the system.
EDITS = ("", "# A new comment.\n", "var added_by_an_edit: bool = false\n")
FIRST_VIOLATION = "explore until first violation"
#: The keys of a report that describe the work of a run, and not its result.
_ABOUT_THE_WORK = ("statistics", "attempts", "time_spent", "smaller_instances")
_MOST_SECONDS = 120
_SEQUENCE_LENGTH = 4


class Step(NamedTuple):
    """A command, and the version of the spec that it checks."""

    command: str
    edit: str = ""
    #: The lines of its model. A spec that has a model keeps that.
    model: tuple[str, ...] = ()


class Answer(NamedTuple):
    """What a command says about the one model of a spec."""

    exit_code: int
    report: dict


def _run_step(subject, step, cache):
    model = "" if subject.job.name else f"\nmodel main {{ {'; '.join(step.model)} }}\n"
    path = subject.write(step.edit + subject.text + model)
    states = subject.ordinary_report.statistics.states
    limited = step.command.format(half=states // 2 + 1, enough=states + 1)
    arguments = [*limited.split(), path.name, "--json", "--threads", "1"]
    ran = subprocess.run(
        [sys.executable, "-m", "dsmc", *arguments],
        cwd=path.parent,
        env=os.environ | {"DSMC_CACHE": cache},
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
    if "error" in fresh.report:
        return differ("no report", f"{history}: {fresh.report}")
    if cached.exit_code != fresh.exit_code:
        kind = f"exit code {cached.exit_code} instead of {fresh.exit_code}"
        return differ(kind, f"{history}: {cached.report}")
    for key, expected in fresh.report.items():
        if cached.report.get(key) != expected:
            return differ(f"other {key}", f"{history}: {cached.report.get(key)}, not {expected}")
    return AGREES


def compare_sequence(subject, steps):
    """Yield for each step after the first whether the earlier ones leave its answer as it is."""
    _ = subject.ordinary_report  # it writes the spec too, so it must come before any edit
    shared_cache = tempfile.mkdtemp(dir=subject.folder)
    fresh = {steps[0]: _run_step(subject, steps[0], shared_cache)}

    for position, step in enumerate(steps[1:], start=1):
        if step not in fresh:
            fresh[step] = _run_step(subject, step, tempfile.mkdtemp(dir=subject.folder))
        cached = _run_step(subject, step, shared_cache)
        yield _compare_answers(fresh[step], cached, f"{step} after {steps[:position]}")


def _draw_expectations(subject, rng):
    """Return true `expect` lines, so that the model passes unless a property stays undecided."""
    lines = []
    for result in subject.ordinary_report.results:
        can_be_named = re.fullmatch(r"\w+", result.name) and "_line_" not in result.name
        if can_be_named and result.word != "unknown" and rng.random() < 0.8:
            has_length = result.word == "violated" and result.steps and rng.random() < 0.2
            length = f" in {result.steps} steps" if has_length else ""
            lines.append(f"expect {result.name} {result.word}{length}")
    return tuple(lines)


def _toggle(lines, line):
    if line in lines:
        return tuple(other for other in lines if other != line)
    return (*lines, line)


def _draw_next(subject, step, rng):
    """Change one thing, because a step that differs in more is unlikely to find anything in the cache."""
    variants = (
        step._replace(command=rng.choice(COMMANDS)),
        step._replace(edit=rng.choice(EDITS)),
        step._replace(model=_toggle(step.model, FIRST_VIOLATION)),
        step._replace(model=_toggle(step.model, "expect all hold")),
        step._replace(model=_draw_expectations(subject, rng)),
    )
    valid = [
        variant
        for variant in variants
        if not ("--keep-going" in variant.command and FIRST_VIOLATION in variant.model)
    ]
    return rng.choice(valid)


def reuse_cache(subject, rng):
    """Compare a short sequence, since each step costs two processes."""
    steps = [Step(rng.choice(COMMANDS), model=_draw_expectations(subject, rng))]
    while len(steps) < _SEQUENCE_LENGTH:
        steps.append(_draw_next(subject, steps[-1], rng))
    if rng.random() < 0.1:
        steps[0] = steps[0]._replace(command=TIMED_OUT)
    yield from compare_sequence(subject, steps)


LAWS = (
    Law(
        "cache",
        "After other commands and edits, a command reports what it does with an empty cache.",
        reuse_cache,
        rate=0.03,
    ),
)
